/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * What the fake store's logs (fake_store.h) say about compaction, retention and read
 * errors. They never compact or expire anything. */
#include "proto/record/compacted_copy.h"
#include "tests/support/fake_store_inner.h"

void log_accept_gaps(struct log *log, int64_t sparse_end, int64_t buried_end,
                     int64_t clean_end)
{
    log->clean_end = log->start == log->end
                         ? clean_end
                         : compacted_copy_clean_end(log->clean_end, log->end, clean_end);
    log->sparse_end = sparse_end > log->sparse_end ? sparse_end : log->sparse_end;
    log->buried_end = buried_end > log->buried_end ? buried_end : log->buried_end;
}

int64_t log_clean_end(const struct log *log)
{
    return log->clean_end;
}

struct horizon log_own_horizon(const struct log *log)
{
    return log->store->disk->media->mood.horizon;
}

void log_set_horizon(struct log *log, struct horizon all)
{
    log->horizon = all;
}

struct horizon log_horizon(const struct log *log)
{
    return log->horizon;
}

void log_limit_expiry(struct log *log, int64_t offset)
{
    log->expiry_limit = offset;
}

struct retention_limits log_expired_by(const struct log *log)
{
    return (struct retention_limits){-1, -1};
}

enum trim_verdict log_verify_trim(struct log *log, int64_t offset,
                                  struct retention_limits leaders)
{
    const enum trim_verdict verdict = log->store->disk->media->mood.trims;

    return verdict != 0 ? verdict : TRIM_ALLOWED;
}

bool log_first_unreadable(const struct log *log, int64_t *from, int64_t *next)
{
    return log->store->disk->media->mood.unreadable && log_first_gap(log, from, next);
}

bool log_was_restored(const struct log *log)
{
    return false;
}

void store_set_settings_state(struct store *s, enum settings_state state)
{
}
