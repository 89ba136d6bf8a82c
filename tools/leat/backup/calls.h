/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of a backup or a restore: several in flight, each repeated with a growing
 * pause until it succeeds, fails for good or runs out of time. One thread uses them. */
#pragma once

#include "leat/raw_request.h"
#include "proto/base/buf.h"
#include "proto/base/uuid.h"
#include "proto/rpc/codec.h"
#include "tools/leat/backup/file.h"
#include "tools/leat/cli/command.h"

enum { CALLS_MAX = 64 };

struct backup_call;

struct backup_call_spec {
    enum rpc_api api;
    const ProtobufCMessage *message; /* packed by calls_start */
    enum leat_raw_target target;
    int32_t node;
    const char *topic; /* borrowed until the call is freed */
    int32_t partition;
    struct slice payload; /* calls_start takes a reference */
    int timeout_ms;       /* for all attempts; 0: that of the set */
    /* An unknown topic is the answer. Otherwise the broker may not have heard of it yet.
     */
    bool accepts_unknown_topic;
    /* The error inside a response, if any; may set `text`. NULL: there is none. */
    enum status (*check)(struct backup_call *call);
    void *owner;
    char group[128]; /* for messages */
};

struct backup_call {
    struct backup_call_spec spec;
    enum status status; /* CLOSED: interrupted by a signal */
    char text[256];
    const ProtobufCMessage *response; /* if `status` is OK, and inside `check` */
    uint8_t *payload;
    size_t payload_len;
    uint32_t frame_bytes_max; /* of the broker that answered */
    int32_t node;             /* likewise */

    /* Private. */
    struct writer header;
    struct arena arena;
    leat_raw_request *request; /* NULL during a pause */
    int64_t started_ms, retry_ms, pause_ms;
};

struct calls {
    struct invocation *invocation;
    leat_client *client;
    int timeout_ms;
    bool ignores_signals;
    /* NULL: a deleted topic is a failure. May be called repeatedly for one topic. */
    void (*on_topic_deleted)(struct calls *c, const char *name);
    const char *last_deleted; /* the `topic` of a call for offsets */
    struct backup_call *active[CALLS_MAX];
    size_t count;
};

/* False with the error printed. */
bool calls_init(struct calls *c, struct invocation *i);
/* Frees the calls that are under way. The set can be used again. */
void calls_cancel(struct calls *c);

/* Fewer than CALLS_MAX are under way. */
void calls_start(struct calls *c, const struct backup_call_spec *spec);
/* A finished call, which the caller frees. NULL if none is under way or, without `waits`,
 * none has finished. */
struct backup_call *calls_next(struct calls *c, bool waits);
/* Start one while no other is under way, and wait for it. Never NULL. */
struct backup_call *calls_ask(struct calls *c, const struct backup_call_spec *spec);
void backup_call_free(struct backup_call *call);

/* The topic has stayed unknown through all attempts, and `c` has on_topic_deleted. */
bool backup_call_shows_deleted_topic(const struct calls *c,
                                     const struct backup_call *call);

/* Prints "`what`: why it failed", frees the call and returns the exit code. */
int calls_fail(struct calls *c, struct backup_call *call, const char *what, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- questions that both commands ask ---- */

/* Metadata of the brokers and, unless it is NULL, of one topic. */
struct backup_call *calls_ask_metadata(struct calls *c, const char *topic);
/* A topic's settings from this broker; -1: from any. */
struct backup_call *calls_ask_settings(struct calls *c, const char *topic, int32_t node);

/* The only row of a ListOffsets response; NULL if it has none, or several. */
const Leat__ListOffsetsResult *backup_call_offsets_row(const struct backup_call *call);

enum offsets_use {
    OFFSETS_STORE_STABLE = 1, /* start and last stable offset become the topic's ranges */
    OFFSETS_STORE_WATERMARK,  /* start and high watermark do */
    OFFSETS_VERIFY,           /* start and last stable offset must equal them */
};

/* Asks the leaders for start and end of each partition. Calls are still under way when it
 * returns, so that many topics overlap. Both functions return an exit code. */
int calls_list_offsets(struct calls *c, const char *name, struct uuid *id,
                       struct backup_topic *topic, enum offsets_use use);
/* Until only `left` of those calls are under way. */
int calls_await_offsets(struct calls *c, size_t left);

#define RESTORE_MARKER "restore.started.ms"

/* The topic's own restore.started.ms; 0 if it has none. */
int64_t settings_restore_started_ms(const struct backup_call *settings);

int64_t backup_wall_ms(void);
