/* SPDX-License-Identifier: Apache-2.0
 *
 * Offline recovery of the metadata quorum, on the data directory of a stopped broker
 * (README.md). All calls are synchronous. The caller holds the directory's lock, and
 * nothing else uses the disk meanwhile. A failure leaves its sentence in `why`. */
#pragma once

#include "proto/base/uuid.h"
#include "storage/disk/disk.h"

/* A data directory and what its file `identity` says. */
struct recovery_directory {
    struct disk *disk;
    int32_t node_id;
    struct uuid id;
    unsigned format;
    uint64_t seed;   /* random: for the journal, and the token of the new term */
    int64_t wall_ms; /* for the names of quarantine folders */
};

/* ---- reading ---- */

/* A directory's metadata with its whole log applied, committed or not. */
struct recovery;

/* Writes nothing: the journal is replayed in memory. `dir` is copied, and its disk is
 * borrowed until recovery_free. NOT_FOUND: there is no metadata that names this broker.
 * CORRUPT, UNSUPPORTED_VERSION: as at a broker's start. */
STATUS_MUST_CHECK enum status recovery_read(struct recovery **out,
                                            const struct recovery_directory *dir,
                                            char why[static 256]);
void recovery_free(struct recovery *r);

/* Where a metadata log ends. Within one history the higher epoch is newer, and within one
 * epoch the higher end. */
struct recovery_position {
    int32_t epoch;
    int64_t end;
    int64_t written_ms; /* of the last record; -1: unknown */
};

struct recovery_position recovery_position(const struct recovery *r);
bool recovery_knows_broker(const struct recovery *r, int32_t node_id);
/* By this metadata no other broker could be the controller. */
bool recovery_is_only_voter(const struct recovery *r);
/* Both are of one history as far as can be told, and `r` has all that `other` has. */
bool recovery_contains(const struct recovery *r, const struct recovery *other);

/* ---- what may be lost ---- */

/* The other brokers whose data directories are intact. */
struct recovery_survivors {
    const int32_t *ids;
    size_t count;
};

enum recovery_risk {
    RECOVERY_NO_REPLICA = 1,   /* no replica of the partition survives */
    RECOVERY_OUT_OF_SYNC,      /* none survives that has all committed records */
    RECOVERY_BELOW_MIN_INSYNC, /* fewer than min.insync.replicas survive */
    RECOVERY_UNKNOWN_LOG,      /* a log here that the metadata does not place here */
};

/* Valid during the callback. */
struct recovery_finding {
    enum recovery_risk risk;
    const char *topic; /* NULL: the metadata does not know the topic */
    struct uuid topic_id;
    int32_t partition;
    const int32_t *survivors; /* of its replicas */
    size_t survivor_count;
    int64_t end; /* of an unknown log */
};

/* A partition that is out of sync may be below its minimum too, and then has both. */
void recovery_each_finding(const struct recovery *r, struct recovery_survivors survivors,
                           void (*each)(void *ctx, const struct recovery_finding *f),
                           void *ctx);

/* ---- rewriting ----
 *
 * Both calls first copy what they replace to quarantine folders whose paths begin with
 * `prefix`. Brokers never remove these. After a failure or a crash the call can be
 * repeated. */

enum { RECOVERY_PREFIX = 64 };

/* Makes the metadata of `r` the cluster's, with this directory as the only voter, and
 * moves unknown logs to the quarantine. A crash leaves the old metadata or the new. `r`
 * is outdated afterwards. TOO_MANY: an epoch or id has no room for another recovery. */
STATUS_MUST_CHECK enum status recovery_rebuild(const struct recovery *r,
                                               struct recovery_survivors survivors,
                                               char prefix[static RECOVERY_PREFIX],
                                               char why[static 256]);

/* Removes the metadata log and its snapshots, which may be damaged, so that the broker
 * fetches the running quorum's. Partitions and the vote stay. The groups' log has the
 * same id in every history; `drops_groups` removes it as well. */
STATUS_MUST_CHECK enum status recovery_join(const struct recovery_directory *dir,
                                            bool drops_groups,
                                            char prefix[static RECOVERY_PREFIX],
                                            char why[static 256]);
