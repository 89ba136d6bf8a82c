/* SPDX-License-Identifier: Apache-2.0
 *
 * The whole terminal for one command: the alternate screen on stdout, and single keys
 * from stdin. The terminal is restored on terminal_close, exit(), Ctrl-Z and every
 * signal that ends the process and can be caught. SIGINT and SIGTERM exit with
 * EXIT_INTERRUPTED. All functions belong to the main thread, and other threads must
 * block signals. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

/* Values from 1 to 255 are the bytes that were typed. */
enum terminal_key {
    KEY_NONE = 0, /* paint again: time is up, the size changed, or the process resumed */
    KEY_ESCAPE = 27,
    KEY_UP = 256,
    KEY_DOWN,
    KEY_LEFT,
    KEY_RIGHT,
    KEY_PAGE_UP,
    KEY_PAGE_DOWN,
    KEY_HOME,
    KEY_END,
    KEY_BACK_TAB,
    KEY_HANGUP, /* the terminal is gone */
};

/* Stdin and stdout are terminals, and TERM allows cursor movement. */
bool terminal_is_interactive(void);
/* The locale of the environment is one of UTF-8. */
bool terminal_has_unicode(void);
/* Once per process. False with errno set. */
bool terminal_open(void);
void terminal_close(void);

size_t terminal_rows(void);
/* Waits for a key, `wake_fd` to become readable, or the time-out. */
int terminal_read_key(int wake_fd, int timeout_ms);
/* Replaces the screen with `frame`, whose lines each end with a newline and fit the
 * terminal. The frame is trusted. Only lines that have changed are sent. */
void terminal_paint(const char *frame);
