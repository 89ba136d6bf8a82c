/* SPDX-License-Identifier: Apache-2.0
 *
 * Every deletion of stored records is reported through store_options.on_deletion, which
 * the broker logs. The store reports what it decides itself: retention and the
 * quarantine. Callers of log_trim, log_truncate, store_log_delete and store_log_restart
 * report their own decision first, with log_report_deletion. */
#pragma once

#include "storage/journal/journal.h"

enum deletion_reason {
    DELETION_NONE,
#define DELETION(id, name, warns, sentence) DELETION_##id,
#include "storage/segment/deletion.def"
#undef DELETION
    DELETION_REASONS
};

struct deletion_row {
    const char *name;
    bool warns;
    const char *sentence;
};

const struct deletion_row *deletion_row(enum deletion_reason reason);

enum deletion_event {
    DELETION_RECORDS,            /* offsets `from` to before `next` leave the log */
    DELETION_QUARANTINED,        /* they are kept in `path`, or `status` says why not */
    DELETION_QUARANTINE_EXPIRED, /* `path` is removed: its time is over */
    DELETION_QUARANTINE_EVICTED, /* `path` is removed: the disk is nearly full */
};

/* Valid during the callback only. The last two events have only `path`, and `reason` if
 * that is DELETION_SURPLUS. */
struct deletion_report {
    enum deletion_event event;
    struct log_id id;
    enum deletion_reason reason;
    int64_t from, next;
    const char *path;
    enum status status;
    bool is_partial; /* some records could not be read, and are not in `path` */
};
