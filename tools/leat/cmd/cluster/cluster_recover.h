/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of `leat cluster recover`, and what it prints. */
#pragma once

#include "tools/leat/cli/command.h"
#include "tools/leat/cmd/cluster/stopped_broker.h"

struct recover_target {
    struct stopped_broker broker;
    struct recovery *metadata;    /* with --join, NULL if it cannot be read */
    char prefix[RECOVERY_PREFIX]; /* of its quarantine folders; empty until rewritten */
};

struct recover_run {
    const struct invocation *invocation;
    struct recover_target *targets;
    size_t count;
    struct recover_target *source; /* whose metadata is kept; NULL with --join */
    bool drops_groups;
    struct recovery_survivors survivors;
};

/* Before the confirmation: prints what would happen and may be lost, in text format. */
void recover_print_plan(const struct recover_run *run);
/* After a dry run or success: prints the same as one table in JSON or TSV, and in text
 * format what was done and what follows. */
void recover_print_result(const struct recover_run *run, bool is_done);
