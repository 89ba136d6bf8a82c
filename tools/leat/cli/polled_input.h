/* SPDX-License-Identifier: Apache-2.0
 *
 * A stdio stream over a file descriptor that dispatches a client's callbacks while it
 * waits for input, so that a slow feed (tail -f) does not delay delivery reports. */
#pragma once

#include "leat/leat.h"

#include <stdio.h>

struct polled_input {
    int fd; /* borrowed */
    leat_client *client;
    void (*tick)(void *ctx); /* called at least once a second during a wait */
    void *ctx;
    char buffer[64 * 1024];
};

/* NULL without memory. `input` must outlive the stream, which the caller closes with
 * fclose. Reads run the callbacks and `tick`, and fail with EINTR once
 * session_interrupted() is true. */
FILE *polled_input_open(struct polled_input *input);
