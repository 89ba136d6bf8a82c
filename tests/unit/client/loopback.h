/* SPDX-License-Identifier: Apache-2.0
 *
 * The kernel usually delivers a loopback packet inside the sender's call, but may defer
 * that on a busy machine. The virtual clock must not advance meanwhile. */
#pragma once

#include <stdbool.h>

/* Whether data, a handshake or a close is on its way to a TCP socket of this process that
 * has nothing to read yet. Both ends of each connection must belong to this process, and
 * no other thread may run. */
bool loopback_is_delivering(void);
