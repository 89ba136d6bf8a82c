/* SPDX-License-Identifier: Apache-2.0
 *
 * A store's compactor carries out what compact.h decides: one log at a time, one read or
 * write after the other, and a bounded amount per tick, so that it is never in anybody's
 * way. Batches that unfold to much more than they are count for more, and few of them are
 * looked at in one turn.
 *
 * - choose: a log in which enough is dirty joins a queue, first come, first served;
 * - announce, on joining: there will be gaps. Once the journal has released that, the
 *   checkpoint has it, and the journal says nothing any more of the segments that are to
 *   change. That takes seconds, which all queued logs wait together;
 * - map: read the dirty part: where is the newest record of each key?
 * - copy: read the segments, oldest first, and write them anew without what has a newer
 *   record (rewrite.h); those in which nothing changes are left alone.
 *
 * A segment whose copy might reach into the disk reserve is first read to its end, and is
 * written only if what stays of it fits above FLOOR_COMPACT.
 *
 * A segment with damaged records is left as it is. The log then counts as dirty from
 * there on and keeps its later tombstones, as a repair may bring back what they delete.
 *
 * A run skips what retention removes meanwhile. Whatever ends it early (a log that goes,
 * a full disk, a batch that cannot be read, a failed verification) leaves a log in which
 * every file is old or new, and either is right. */
#pragma once

#include "storage/store/compaction/compact.h"
#include "storage/store/compaction/rewrite.h"
#include "storage/store/store.h"
#include "storage/store/compaction/compact_transactions.h"

enum compactor_step { COMPACTOR_IDLE, COMPACTOR_MAPS, COMPACTOR_COPIES };

/* A log that waits for its run. It is queued at most once. */
struct compactor_job {
    struct compactor_job *next;
    struct log *log; /* with a reference */
    journal_seq announced;
    int64_t limit, buries;
    bool is_due; /* by its dirty part, not only for tombstones */
    bool raises_buried_end;
};

struct compactor {
    struct compactor_job *first, *last;
    uint64_t moved; /* bytes, or their equivalent in other work, since the last tick */

    /* The run under way. */
    enum compactor_step step;
    struct log *log;
    int64_t limit;     /* everything before it lies in segments that do not change */
    bool paused;       /* until the next tick */
    uint64_t unfolded; /* of what was read last, so far */
    int64_t began_ms;
    struct key_map newest;
    int64_t map_from; /* the first offset that goes into `newest` */
    struct compact_rule rule;
    struct compact_transactions transactions;
    int64_t tombstones_from;        /* the oldest that stays; INT64_MAX: none */
    bool is_due, raises_buried_end; /* as its job */
    int64_t damaged_from; /* base of the first damaged segment met; INT64_MAX: none */
    struct log_read read;
    unsigned cuts;     /* the log's, when the read began */
    int64_t at;        /* the next offset to be read */
    int64_t batch_end; /* of the batch before: no checksum covers offsets */
    /* The segments that become one file. */
    int64_t group_base, group_end;
    uint64_t kept_bytes; /* of them so far, written or not */
    bool changed;
    bool writes; /* false: as long as nothing changes there is nothing to write */
    struct rewrite rewrite;
    struct store_compaction report;
};

/* Look at a log, and queue it if there is enough to do. */
void compactor_consider(struct store *s, struct log *log);
/* Once a second: go on. */
void compactor_tick(struct store *s);
/* The log is closed, or (NULL) the store is: it stops, now or when what is under way is
 * over.
 */
void compactor_forget(struct store *s, struct log *log);
