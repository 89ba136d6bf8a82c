/* SPDX-License-Identifier: Apache-2.0
 *
 * The clock of libleat's unit tests. In a program that links virtual_clock_dep, the
 * library, the mock broker and the test read this clock, and their timeouts run on it.
 *
 * The rule: time stands still while any thread can run. When all threads wait, and the
 * loopback connections have delivered what was sent, it jumps to the earliest deadline.
 * So a test advances the clock by waiting, here or in a call with a timeout, and work
 * takes no time on any machine. If no wait has a deadline, the program aborts.
 *
 * A thread waits in poll, epoll_wait, usleep, pthread_join, a mutex or a condition
 * variable. One that spins, or blocks in another call, stops the clock. */
#pragma once

/* Returns `ms` later, when the other threads have done all that is due by then. */
void virtual_clock_advance(int ms);
/* Returns when all other threads wait. No time passes. */
void virtual_clock_settle(void);
