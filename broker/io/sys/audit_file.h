/* SPDX-License-Identifier: Apache-2.0
 *
 * The file of audit.log.file: opened at the start, and again after it was rotated. On the
 * main thread. It stays open until the process ends. */
#pragma once

#include <stdbool.h>

struct reload;

/* Sends the audit log to `path`, which is borrowed for good; "" leaves it in the log.
 * False after a line in the log that says why. */
bool audit_file_open(const char *path, struct reload *reload);
