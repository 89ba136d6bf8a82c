/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker may hold, whatever goes wrong around it: its newest records, journal
 * files and requests (S18), and reservations of memory (S26 to S28, L8). */
#pragma once

#include "tests/sim/broker.h"
#include "tests/sim/oracle.h"

/* After each turn. */
void bounds_judge(struct oracle *o, const struct sim_broker *b);
/* Clients have only polled for at least `rest_ms`. */
void bounds_judge_rest(struct oracle *o, const struct sim_broker *b, int64_t rest_ms);
/* After an orderly stop. */
void bounds_judge_closed(struct oracle *o, const struct sim_broker *b);
