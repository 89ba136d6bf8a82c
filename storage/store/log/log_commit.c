/* SPDX-License-Identifier: Apache-2.0
 *
 * What a log is told about which of its records are committed. */
#include "storage/store/log/log_invariant.h"
#include "storage/store/store_inner.h"

void log_hold(struct log *log, int64_t offset)
{
    log->held_from = offset;
}

void log_mark_committed(struct log *log, int64_t offset)
{
    if (offset <= log->committed)
        return;
    log->committed = offset;
    log->store->has_new_commits |= log->store->options.format > STORE_FORMAT_OLDEST;
    DEBUG_INVARIANT(log_invariant, log);
}

int64_t log_committed(const struct log *log)
{
    return log->committed;
}
