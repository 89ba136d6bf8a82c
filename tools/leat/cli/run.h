/* SPDX-License-Identifier: Apache-2.0
 *
 * This folder's commands, for the command table. They return an enum exit_code and print
 * their own errors. */
#pragma once

struct invocation;

int run_profile_create(struct invocation *i);
int run_profile_list(struct invocation *i);
int run_profile_show(struct invocation *i);
int run_profile_use(struct invocation *i);
int run_profile_delete(struct invocation *i);
