/* SPDX-License-Identifier: Apache-2.0
 *
 * What people see. Names, addresses, messages and records come from strangers, and a
 * terminal obeys what it is sent: it can be cleared, retitled, or shown rows that are not
 * there. So where stdout or stderr is a terminal, whatever a terminal would obey is
 * written out instead: "\x1b", "\n", "\u202e". Files and pipes get every byte as it is.
 *
 * The rule for sentences: the format is ours, the texts among its arguments are
 * strangers'. */
#pragma once

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Whether people look at this descriptor: STDOUT_FILENO or STDERR_FILENO, as they were
 * when this was first asked. */
bool screen_is(int fd);
/* How many columns they see at stdout. */
size_t screen_columns(void);
/* While this is on, stdout counts as a terminal of unlimited width, whatever it is: for
 * text in a file or pipe that people will read. */
void screen_set_unlimited(bool is_on);
/* A pipe that nobody reads any more: there is no use in going on. One that has a name may
 * get another reader. */
bool screen_is_gone(void);

/* printf to stdout. */
void print(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A line to stderr, written in one piece, as threads and processes share it. */
void print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
void print_error_line(const char *begin, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));

/* The same with everything named. Knows the flags - and 0, width, precision, and the
 * conversions c d f s u x %, which are all that the tool uses. */
void screen_vprint(FILE *to, bool terminal, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));

/* Write out what a terminal would obey, and bytes that are no UTF-8; tabs stay if
 * `tabs`. */
void screen_write(FILE *to, const void *data, size_t len, bool tabs);
/* As screen_write does it, in memory that is to be freed; NULL without any. */
char *screen_text(const char *text);
/* How many columns these bytes fill; they went through screen_text. */
size_t screen_width(const char *text, size_t len);
/* A terminal would do something else with it than show it. */
bool screen_obeys(uint32_t character);
