/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker that runs or has crashed has the newest records of a log only in its journal.
 */
#pragma once

#include <stdint.h>

/* The offset after the last record that a journal has for the log in `dir`. -1 if none
 * has any, or if `dir` is not in the `logs` of a data directory. Nothing is written. */
int64_t log_journal_end(const char *dir);
