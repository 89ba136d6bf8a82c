/* SPDX-License-Identifier: Apache-2.0
 *
 * The quarantine's state within a store. quarantine.c fills folders, one job at a time;
 * quarantine_expiry.c removes them, on shard 0 for all shards. */
#pragma once

#include "storage/store/deletion/quarantine.h"

enum { QUARANTINE_PATH = 192 };

struct quarantine_job;

struct quarantine {
    TAILQ_HEAD(, quarantine_job) jobs; /* waiting; at most one for each log or file */
    bool is_running;
    uint64_t serial;

    size_t surplus_logs; /* open logs that wait for a checkpoint */
    bool was_full;       /* a write found no space or inode before the last tick */

    bool is_listing;
    size_t evicted;    /* in the last round; 0 once there is room */
    int64_t listed_ms; /* monotonic */
    struct disk_op list_op;
};

/* Takes the directory of a deleted log (path_quarantined). `path` is copied. */
void quarantine_directory(struct store *s, const char *path, struct log_id id,
                          enum deletion_reason reason);

bool quarantine_has_surplus_room(const struct store *s);
/* Deletes a log that was given to quarantine_surplus_log, without a further wait. */
void quarantine_delete_surplus(struct log *log);
/* The same for all whose wait is over. */
void quarantine_delete_due_surplus(struct store *s);

/* Once a second. */
void quarantine_tick(struct store *s);
void quarantine_expire(struct store *s);

/* The store closes, and nothing is under way. */
void quarantine_release(struct store *s);
