/* SPDX-License-Identifier: Apache-2.0
 *
 * Controls the fake store's repairs (storage/store/repair/repair.h), for all brokers of a
 * test.
 */
#pragma once

#include "proto/base/status.h"

#include <stdbool.h>

/* Calls of quarantine_log_files and quarantine_unopened_log. */
extern unsigned fake_quarantined;

/* At first every repair is refused. An accepted one waits for fake_repair_end, and leaves
 * the log as it is. */
void fake_repair_accept(bool accepts);

/* Ends the repair that waits; false if there is none. */
bool fake_repair_end(enum status status);
