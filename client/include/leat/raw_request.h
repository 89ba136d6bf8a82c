/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests of the native protocol as packed bytes, over the client's connections, with
 * its routing, TLS and login. `leat backup` and `leat restore` move record batches with
 * them. This header is not installed, and may change with any release.
 *
 * A request belongs to the thread that started it, and is freed before its client is
 * closed. It is sent again after a lost connection, so it must be safe to repeat. */
#ifndef LEAT_RAW_REQUEST_H
#define LEAT_RAW_REQUEST_H

#include <leat/leat.h>

typedef struct leat_raw_request leat_raw_request;

enum leat_raw_target {
    LEAT_RAW_ANY,
    LEAT_RAW_CONTROLLER,
    LEAT_RAW_COORDINATOR,
    LEAT_RAW_NODE,   /* `node` */
    LEAT_RAW_LEADER, /* of `topic` and `partition` */
};

typedef struct leat_raw_spec {
    uint16_t api;
    leat_bytes header; /* the packed message; copied */
    enum leat_raw_target target;
    int32_t node;
    const char *topic; /* borrowed until the request is freed */
    int32_t partition;
    bool refresh; /* the metadata is out of date: request it again */
    int timeout_ms;
    /* Borrowed until `release` runs: once, on any thread, even if the start fails, and
     * possibly after the request was freed. NULL: there is no payload. */
    leat_bytes payload;
    void (*release)(void *arg);
    void *release_arg;
} leat_raw_spec;

typedef struct leat_raw_result {
    int code;
    bool is_expired;  /* the time-out has passed; `code` is the last failure */
    const char *text; /* may be empty */
    leat_bytes header;
    uint8_t *payload; /* the caller may change it */
    size_t payload_len;
    uint32_t frame_bytes_max; /* of the broker that answered */
    int32_t node;             /* likewise */
} leat_raw_result;

/* NULL without memory, or if the header is no request of `api`. */
LEAT_API leat_raw_request *leat_raw_request_start(leat_client *client,
                                                  const leat_raw_spec *spec);
/* Until one of the requests has a result, or the time is over. NULLs are skipped. */
LEAT_API void leat_raw_request_wait(leat_client *client,
                                    leat_raw_request *const *requests, size_t count,
                                    int timeout_ms);
/* NULL while there is none; valid until the request is freed. */
LEAT_API const leat_raw_result *leat_raw_request_result(leat_raw_request *request);
/* Cancels it if necessary. NULL is ignored. */
LEAT_API void leat_raw_request_free(leat_raw_request *request);

#endif
