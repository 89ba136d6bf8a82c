/* SPDX-License-Identifier: Apache-2.0
 *
 * One request to a broker of a test, with its answer as a message. */
#pragma once

#include "tests/support/fake_wire.h"

struct call {
    /* Set by the caller. */
    enum rpc_api api;
    const void *header; /* borrowed until the call has finished */
    int32_t peer;       /* the broker that asks (optional_id.h); 0: a client */
    size_t arena_bytes; /* the request's memory; 0: no limit */
    bool is_patient;    /* these two as in struct request */
    bool is_direct;

    bool is_finished;
    struct request request; /* its status, message and answer */
};

/* On shard 0. The caller lets the broker run. */
void call_send(struct call *c, struct fake_wire *w);
/* The answer as text, or "STATUS, message". Valid until the next use. */
const char *call_text(const struct call *c);
/* Asserts that the call has finished. */
void call_release(struct call *c);

/* Repeats the call with more and more memory until it succeeds, and returns its text.
 * Asserts that it is refused with THROTTLED before. `run` finishes a started call. */
const char *call_with_least_memory(struct call c, struct fake_wire *w, void (*run)(void));

#define ASSERT_CONTAINS(text, part)                                                     \
    do {                                                                                \
        const char *text_ = (text);                                                     \
        ck_assert_msg(strstr(text_, part) != NULL, "no '%s' in: %.1500s", part, text_); \
    } while (0)
