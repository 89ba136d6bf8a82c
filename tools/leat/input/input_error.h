/* SPDX-License-Identifier: Apache-2.0
 *
 * How the readers of this folder end a call. After any result but INPUT_OK, a reader may
 * only be released. */
#pragma once

#include <stdint.h>

enum input_result {
    INPUT_OK,
    INPUT_END,
    INPUT_INVALID, /* the input_error says where and why */
    INPUT_FAILED,  /* a read or an allocation failed; errno says why */
};

struct input_error {
    uint64_t line; /* from 1 */
    char text[400];
};

/* Fills `error`, and returns INPUT_INVALID. */
enum input_result input_refuse(struct input_error *error, uint64_t line,
                               const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Sets errno, and returns INPUT_FAILED. */
enum input_result input_no_memory(void);
