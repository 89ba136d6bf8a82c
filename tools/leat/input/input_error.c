/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/input_error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

enum input_result input_refuse(struct input_error *error, uint64_t line,
                               const char *format, ...)
{
    va_list args;

    error->line = line;
    va_start(args, format);
    vsnprintf(error->text, sizeof error->text, format, args);
    va_end(args);
    return INPUT_INVALID;
}

enum input_result input_no_memory(void)
{
    errno = ENOMEM;
    return INPUT_FAILED;
}
