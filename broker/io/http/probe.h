/* SPDX-License-Identifier: Apache-2.0
 *
 * `leatd --probe PAGE` asks the broker that runs with the same configuration how it is,
 * for supervisors that can only start a program: containers have no curl. */
#pragma once

#include "broker/core/settings/config.h"

/* Get `page` ("healthz", "readyz", "metrics") from the broker at http.listen and print
 * it. An exit status: 0 if it answered well, 1 if not or not within a few seconds, 2 if
 * there is nobody to ask, with a sentence on stderr. */
int probe_run(const struct config *c, const char *page);
