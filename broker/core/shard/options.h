/* SPDX-License-Identifier: Apache-2.0
 *
 * What a node is told when it opens, and may look up as long as it lives. */
#pragma once

#include "broker/core/settings/listeners.h"
#include "proto/base/bytes.h"
#include "proto/base/status.h"
#include "proto/base/uuid.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct audit_line;
struct config;
struct disk;
struct memory_account;
struct metrics;
struct voter;
struct wire;

struct node_options {
    struct config *config; /* shared by all shards; changed by shard 0 only */
    struct uuid cluster_id;
    int32_t node_id;
    unsigned shard;
    unsigned shards;
    struct uuid directory;      /* of the data directory, from its identity */
    struct uuid incarnation;    /* of this process */
    struct listeners listeners; /* where clients and other brokers come in */
    const char *machine;        /* its name, where these mean every address */
    const char *rack;
    const struct voter *bootstrap; /* the first controllers (quorum.h); none: alone */
    size_t bootstrap_count;
    bool has_other_cluster_id; /* than a new directory would get from the secret */
    const struct bytes *first_records; /* of a new metadata log (quorum.h) */
    size_t first_record_count;
    bool doubtful;       /* recovery says so: what was acknowledged last may be missing */
    bool was_stopped;    /* cleanly: recovery has replayed nothing */
    unsigned format;     /* of the data directory, by its identity; 0: the oldest */
    uint64_t bulk_bytes; /* as in store_options */
    bool checkpoint_damaged, checkpoint_lost; /* recovery, too (store_recovery) */
    uint64_t seed;
    uint64_t journal_seed;   /* independent of `seed`, whose draws clients can see */
    uint64_t hash_secret[2]; /* likewise; keys hashes of what clients choose */
    struct disk *disk;       /* this shard's own; the node does not close it */
    struct wire *wire;
    struct metrics *metrics;       /* this shard's counters */
    struct memory_account *memory; /* of all shards; NULL: no limit */
    /* Monotonic, and the same for all shards. Only metrics use it, never a decision.
     * NULL: they use the node's milliseconds. */
    int64_t (*metrics_clock_us)(void);
    /* No further promise can be given: stop the process. The disk is the cause only if
     * the status is IO, NO_SPACE or STORAGE_FAILED. */
    void (*on_failed)(void *ctx, enum status status, const char *what);
    /* One line about something that an operator should know; NULL: silent. */
    void (*on_log)(void *ctx, int level, const char *event, const char *text);
    /* One line of the audit log (audit.h); NULL: its text goes to on_log. */
    void (*on_audit)(void *ctx, const struct audit_line *line);
    /* Shard 0, once: the cluster's feature level asks for another format. When the
     * directory's identity says so on disk, call node_raise_format on every shard. NULL:
     * the format stays. */
    void (*on_format)(void *ctx, unsigned format);
    /* Append the text of /metrics, and the newest `count` log lines as JSON Lines. NULL:
     * there are none. */
    void (*write_metrics)(void *ctx, struct writer *out);
    void (*write_log_lines)(size_t count, struct writer *out);
    void *ctx;
};
