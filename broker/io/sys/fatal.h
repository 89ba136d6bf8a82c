/* SPDX-License-Identifier: Apache-2.0
 *
 * Signals that mean the broker's own failure (SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT)
 * leave the same report as a failed CHECK (proto/base/report.h), with the request at
 * work. Then they do what they always do: end the process, with a core dump where that is
 * wanted. */
#pragma once

/* Once, before there are other threads. A signal that somebody else looks after already,
 * such as a sanitizer, is left to him. */
void fatal_watch(void);

/* On each thread, the first one included: a stack to tell from when its own is full, and
 * the signals let in. */
void fatal_watch_thread(void);
