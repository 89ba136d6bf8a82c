/* SPDX-License-Identifier: Apache-2.0
 *
 * Members that agree among themselves, as Kafka's clients do, on the scene's stage. What
 * a fellow says about itself is `wants`; when it leads, it gives everybody what that one
 * wants and the generation: "orders@2". */
#pragma once

#include "tests/unit/broker/core/group/scene.h"

struct fellow {
    const char *name;     /* its client id; set by the test */
    const char *instance; /* or NULL */
    const char *wants;    /* NULL: its name */
    struct bytes says;    /* instead of `wants`, if it is no text */
    struct bytes gives;   /* to everybody when it leads, instead of what they want */
    const char *knows;    /* protocols, the most wanted one first; NULL: "range" */
    const char *type;     /* NULL: "test" */
    int32_t session_ms;   /* 0: 10 s */
    int32_t rebalance_ms; /* 0: 60 s; -1: it sends 0 */
    bool old;             /* of a version that takes no id before it joins */
    bool skips;           /* of a version that knows skip_assignment */
    const char *group;
    char id[128];
    int32_t generation;
    bool leads;
    size_t others; /* members that it was told of as a leader */
    struct {
        char id[128], wants[64];
    } known[16];
};

/* A Kafka consumer that subscribes to "orders", and assigns partition 0 when it leads. */
struct fellow fellow_consumer(const char *name);
/* Joins an empty group and waits for its generation; it has not synced yet. */
void fellow_join_alone(struct scene *s, struct fellow *f, const char *group);
/* Sends the join of a member with the consumer protocol, which converts the group. */
struct call *scene_send_consumer_join(struct scene *s, const char *group);

/* One request; a newcomer gets only its id. */
struct call *fellow_send_join(struct scene *s, const struct fellow *f);
/* Join; who is only told its id joins again at once. The answer comes when it comes. */
struct call *fellow_join(struct scene *s, struct fellow *f, const char *group);
/* "generation 2 range: a leads b a" (the leader sees all), or a status. */
const char *fellow_hear(struct fellow *f, const struct call *joined);
struct call *fellow_sync(struct scene *s, const struct fellow *f);
struct call *fellow_beat(struct scene *s, const struct fellow *f);
struct call *fellow_leave(struct scene *s, const struct fellow *f);
struct call *fellow_commit(struct scene *s, const struct fellow *f, int32_t partition,
                           int64_t offset);

/* What the scene writes of an answer to one of these. */
void scene_classic_text(char text[static SCENE_TEXT], uint16_t api, const void *answer);
