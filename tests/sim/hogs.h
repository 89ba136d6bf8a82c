/* SPDX-License-Identifier: Apache-2.0
 *
 * Load on a broker's memory account. A hog fills one lane of one class, or causes an
 * emergency stop: mostly for a moment, sometimes until the waits of others expire. */
#pragma once

#include "tests/sim/broker.h"
#include "tests/sim/client.h"

struct hog;

struct hog *hog_new(const struct town *town, struct sim_broker *brokers, int number,
                    uint64_t seed);
