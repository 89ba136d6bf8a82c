/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds out whether a broker would start, without starting one. Nothing is written and no
 * configured port is bound, so a broker may be running on the same settings. Both
 * functions run on the main thread, after sink_init; on failure they return false and
 * log the cause as the event broker.start. */
#pragma once

#include "broker/core/settings/config.h"

/* Mistakes in the settings themselves, which no restart can cure: addresses, the list of
 * controllers, the cluster id. Every start runs this first, and so does --check. */
bool preflight_check_settings(const struct config *config);

/* What a start needs of this machine: the secret, certificates, token keys and first
 * users that the settings name, the identity of an existing data directory, and the
 * hosts to listen on. For --check, after preflight_check_settings; a start meets the same
 * errors when it opens these. Free ports and the stored logs are not checked. */
bool preflight_check_machine(const struct config *config);
