/* SPDX-License-Identifier: Apache-2.0
 *
 * The fake store has no quarantine and repairs nothing in place. Tests of both use the
 * real store on the simulated disk. */
#include "tests/support/fake_quarantine.h"

#include "proto/base/check.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/store/repair/repair.h"

void log_report_deletion(const struct log *log, enum deletion_reason reason, int64_t from,
                         int64_t next)
{
}

bool quarantine_tail(struct log *log, int64_t from, enum deletion_reason reason)
{
    return true;
}

bool fake_quarantine_is_busy;

bool quarantine_log(struct log *log, enum deletion_reason reason)
{
    return !fake_quarantine_is_busy;
}

unsigned fake_quarantined;

void quarantine_log_files(struct log *log, enum deletion_reason reason)
{
    fake_quarantined++;
}

void quarantine_file(struct store *s, const char *path, struct log_id id,
                     enum deletion_reason reason, quarantine_done *done, void *ctx)
{
    done(ctx, STATUS_NO_SPACE);
}

void quarantine_unopened_log(struct store *s, struct log_id id,
                             enum deletion_reason reason)
{
    fake_quarantined++;
    store_log_discard(s, id);
}

enum status repair_prepare(struct log *log, int64_t after, struct repair_range *range)
{
    range->bytes = UINT64_MAX;
    return log_first_gap(log, &range->from, &range->next) && range->next > after
               ? STATUS_CORRUPT
               : STATUS_NOT_FOUND;
}

static bool accepts_repairs;
static struct repair *waiting_repair;

enum status repair_start(struct repair *r, struct log *log, int64_t after,
                         struct bytes data)
{
    if (!accepts_repairs)
        return STATUS_CORRUPT;
    CHECK(waiting_repair == NULL);
    waiting_repair = r;
    return STATUS_OK;
}

void fake_repair_accept(bool accepts)
{
    accepts_repairs = accepts;
}

bool fake_repair_end(enum status status)
{
    struct repair *r = waiting_repair;

    waiting_repair = NULL;
    if (r != NULL)
        r->done(r, status);
    return r != NULL;
}

bool repair_examine_again(struct log *log, int64_t from)
{
    return false;
}
