/* SPDX-License-Identifier: Apache-2.0
 *
 * This folder's commands, for the command table. They return an enum exit_code and print
 * their own errors. */
#pragma once

struct invocation;

int run_cluster_format(struct invocation *i);
int run_cluster_certificate(struct invocation *i);
