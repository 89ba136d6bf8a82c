/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/log/log_journal.h"

#include "proto/record/batch.h"
#include "storage/disk/disk_posix.h"
#include "storage/segment/paths.h"

#include <dirent.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct journal_search {
    struct log_id log;
    int64_t end;
};

static enum status log_journal_take_frame(void *ctx, const struct journal_frame *f)
{
    struct journal_search *s = ctx;
    struct batch batch;

    if (!log_id_equal(&f->log, &s->log))
        return STATUS_OK;
    if (f->kind == JOURNAL_APPEND && !batch_parse(f->payload, &batch))
        s->end = f->offset + batch_next_offset(&batch) - batch.base_offset;
    else if (f->kind == JOURNAL_TRUNCATE && f->offset < s->end)
        s->end = f->offset;
    else if (f->kind == JOURNAL_DELETE)
        s->end = -1;
    return STATUS_OK;
}

/* `path` is DATA/logs/ID, and is overwritten. */
static int64_t log_journal_search(char *path)
{
    struct journal_search search = {.end = -1};
    struct journal_replay_result result;
    const struct dirent *entry;
    struct disk *disk;
    char why[256];
    unsigned shard;
    DIR *data;

    if (!path_parse_log(basename(path), &search.log))
        return -1;
    path = dirname(dirname(path));
    if (disk_posix_open(path, &disk))
        return -1;
    data = opendir(path);
    /* The frames before any damage count, too. */
    while (data != NULL && (entry = readdir(data)) != NULL)
        if (path_parse_number(entry->d_name, "journal", &shard) &&
            journal_replay(disk, entry->d_name, log_journal_take_frame, &search, &result,
                           why))
            continue;
    if (data != NULL)
        closedir(data);
    disk_close(disk);
    return search.end;
}

/* `logs` may be a link to another disk, and so may `dir`. */
int64_t log_journal_end(const char *dir)
{
    char path[PATH_MAX];
    int64_t end;

    snprintf(path, sizeof path, "%s", dir);
    end = log_journal_search(path);
    return end >= 0 || realpath(dir, path) == NULL ? end : log_journal_search(path);
}
