/* SPDX-License-Identifier: Apache-2.0
 *
 * This folder's commands, for the command table. They return an enum exit_code and print
 * their own errors. */
#pragma once

struct invocation;

int run_bench_produce(struct invocation *i);
int run_bench_consume(struct invocation *i);
int run_bench_e2e(struct invocation *i);
