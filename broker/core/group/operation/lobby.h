/* SPDX-License-Identifier: Apache-2.0
 *
 * The lobby of a classic group: who waits there for the others. Made when somebody comes
 * who must wait, gone when nobody is left in it. Soft state: if this broker stops
 * leading, all are sent away, come to the next one, and find the group as the log tells
 * it.
 *
 *     join --> expected: told its id, will be back    |  generation.c: all have come,
 *          --> joins: until the generation begins     |  or their time is over
 *     sync --> syncs: until the leader has decided    |  classic_sync.c
 *
 * Its verbs are called from within the group's line, so nothing changes in between. */
#pragma once

#include "broker/core/group/state/classic.h"
#include "broker/core/group/operation/operation.h"

struct lobby {
    char *group;
    struct map joins;       /* struct operation, parked, by member id */
    struct map syncs;       /* the same */
    struct map expected;    /* struct newcomer by id */
    bool gathering;         /* everybody shall join (again) */
    char *reason;           /* for that, if no record tells it; or NULL */
    bool first;             /* the group was empty when that began */
    bool called;            /* lobby_visit stands in the group's line */
    int64_t until_ms;       /* when it ends without those who have not come */
    int64_t latest_ms;      /* `first`: newcomers put it off, but not beyond this */
    int64_t sync_until_ms;  /* who has not asked for its share by then is out */
    size_t charged;         /* in MEMORY_MEMBERS */
    struct heap_node alarm; /* in coordinator.alarms: something is over then */
};

/* What a parked join waits with: its operation's work. */
struct joiner {
    struct protocols protocols;
    int64_t until_ms;  /* of somebody new: NEWCOMER_MS from now; else INT64_MAX */
    const char *cause; /* what it does, should that begin a rebalance */
    char *former_id;   /* of one that was away, until its record is there */
};

struct newcomer {
    char *id;
    int64_t until_ms;
};

enum {
    /* Somebody new that has waited so long has probably gone: clients of old versions
     * come back as somebody else. */
    NEWCOMER_MS = 300000,
};

struct lobby *lobby_find(const struct coordinator *c, const char *group); /* or NULL */
struct lobby *lobby_of(struct coordinator *c, const char *group);
static inline bool lobby_gathers(const struct lobby *l)
{
    return l != NULL && l->gathering;
}

void lobby_expect(struct coordinator *c, struct lobby *l, const char *id,
                  int64_t until_ms);
/* It has come, or will not; false if it was not expected. */
bool lobby_unexpect(struct lobby *l, const char *id);

/* Park it until the generation begins; everybody else shall join, too. The operation's
 * member id is its name. */
void lobby_join(struct coordinator *c, struct lobby *l, struct operation *op);
void lobby_sync(struct coordinator *c, struct lobby *l, struct operation *op);
/* Whoever waits under this id, NULL if nobody does, waits no more: answer or refuse it.
 */
struct operation *lobby_take(struct map *queue, const char *id);
/* Everybody, one after the other. */
struct operation *lobby_take_first(struct map *queue);

/* The member waits here for an answer. */
bool lobby_holds(const struct coordinator *c, const struct member *m);
/* There are members, or somebody is on the way in: it waits here, or was told its id and
 * comes back at once. Whoever asks for a group without members must ask this. */
bool lobby_is_attended(const struct coordinator *c, const char *group);
/* A newcomer, or one that was told this id and shall come back. */
bool lobby_knows(const struct lobby *l, const char *id);
/* What waits under this id. */
void lobby_refuse(struct lobby *l, const char *id, enum status why);
/* A member has gone: the others must join again. */
void lobby_lose(struct coordinator *c, const char *group, const char *id);
/* The group is not classic any more: whoever waits is told to join again. */
void lobby_dismiss(struct coordinator *c, const char *group);
/* Everybody shall join again, unless that is under way already. */
void lobby_gather(struct coordinator *c, struct lobby *l);
/* No member joined in time, and static members remain: another round begins. */
void lobby_gather_again(struct coordinator *c, struct lobby *l);

/* Something has changed: a generation may be able to begin, the alarm be another one, or
 * the lobby empty. `l` may be gone after this. */
void lobby_look(struct coordinator *c, struct lobby *l);
struct gathering lobby_count(const struct coordinator *c, const struct lobby *l);

void lobby_call(struct coordinator *c, struct lobby *l);

/* When the coordinator begins to lead, and when it ends. */
void lobbies_begin(struct coordinator *c);
/* Time has passed in which nobody could come in. */
void lobbies_put_off(struct coordinator *c, int64_t by_ms);
void lobbies_end(struct coordinator *c, enum status why);
void lobbies_release(struct coordinator *c); /* nobody is answered */
