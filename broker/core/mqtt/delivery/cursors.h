/* SPDX-License-Identifier: Apache-2.0
 *
 * The cursors of a shard's clients in one partition. A cursor is parked while its client
 * takes no records. Otherwise it is in a group: all cursors at one place, which a fetch
 * moves together. A fetch also takes along the groups that it passes, so its cost does
 * not depend on the number of cursors. Pure. */
#pragma once

#include "proto/base/heap.h"
#include "proto/reader/read_position.h"

struct mqtt_interest;

struct mqtt_cursor {
    struct read_place at; /* in a group it is at least there: mqtt_cursor_place */

    /* An earlier connection has sent the records before this offset, unless their epoch
     * is newer than `sent_epoch` (0: unknown). Only unacknowledged ones are due. */
    int64_t sent_below;
    int32_t sent_epoch;
    /* order.h */
    int32_t awaited_count;
    int64_t barrier;
    bool is_barrier_gone; /* the log ends before it */
    bool may_diverge;     /* so it is not at its barrier before a fetch has checked it */

    bool is_backlog; /* it has not been live since the session was resumed */
    bool is_passive; /* it is in a group, but no fetch is begun for it */

    /* private */
    uint32_t index; /* among its group's members */
    struct mqtt_group *group;
    struct mqtt_alarm *alarm;
};

/* A cursor needs attention when its group reaches the offset `at.at_ms`. */
struct mqtt_alarm {
    struct heap_node at;
    struct mqtt_interest *interest;
};

struct mqtt_group {
    struct read_place at;
    bool needs_check; /* it is ahead of the live tail, which has found the log's end */
    uint32_t count, capacity, passive_count;
    struct mqtt_interest **members;
    struct heap alarms;
};

/* Zero but for `partition` is empty. */
struct mqtt_cursors {
    int32_t partition;
    struct mqtt_group **groups; /* ascending by offset, without `moving` */
    size_t count, capacity;
    struct mqtt_group *moving; /* with the response that is being read, or NULL */
};

void mqtt_cursors_release(struct mqtt_cursors *all); /* they are all parked */
/* The index of the first group at or after that offset. */
size_t mqtt_cursors_seek(const struct mqtt_cursors *all, int64_t offset);

struct read_place mqtt_cursor_place(const struct mqtt_cursor *cursor);
/* It is parked. Not while a response is being read. */
void mqtt_cursor_join(struct mqtt_cursors *all, struct mqtt_interest *in,
                      bool is_passive);
/* It keeps its place, and may be parked already. */
void mqtt_cursor_park(struct mqtt_cursors *all, struct mqtt_interest *in);
/* It is in a group. INT64_MAX: no alarm. */
void mqtt_cursor_set_alarm(struct mqtt_cursors *all, struct mqtt_interest *in,
                           int64_t offset);

/* The following describe a response, in this order. */

/* The groups at `at`, which the reader has reached, begin to move. A group with another
 * epoch may have read another log, and stays. */
void mqtt_cursors_gather(struct mqtt_cursors *all, const struct read_place *at);
/* The same for those from `at` to the end of the next batch. */
void mqtt_cursors_gather_batch(struct mqtt_cursors *all, const struct read_place *at,
                               int64_t base_offset, int64_t next_offset, int32_t epoch);
/* The same for all groups before that offset. Their members keep their places. */
void mqtt_cursors_gather_below(struct mqtt_cursors *all, int64_t offset);
/* All moving cursors are at `at` afterwards, which may be before their places. */
void mqtt_cursors_reset(struct mqtt_cursors *all, struct read_place at);
/* The moving group is among the others again. */
void mqtt_cursors_settle(struct mqtt_cursors *all);
