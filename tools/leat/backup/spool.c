/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/spool.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void spool_release(struct spool *s)
{
    if (s->file != NULL)
        fclose(s->file);
    free(s->memory);
    free(s->buffer);
    *s = (struct spool){0};
}

/* NULL with errno. */
static FILE *spool_open_file(void)
{
    const char *dir = getenv("TMPDIR");
    char path[PATH_MAX];
    FILE *file;
    int fd;

    snprintf(path, sizeof path, "%s/leat-backup-XXXXXX",
             dir != NULL && dir[0] != '\0' ? dir : "/tmp");
    fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0)
        return NULL;
    unlink(path);
    file = fdopen(fd, "w+");
    if (file == NULL)
        close(fd);
    return file;
}

static bool spool_fail(struct spool *s)
{
    s->error = errno != 0 ? errno : EIO;
    return false;
}

void spool_add(struct spool *s, struct spool_entry entry)
{
    CHECK(!s->is_rewound && s->read == 0 && entry.len > 0);
    if (s->error != 0)
        return;
    if (s->file == NULL && sizeof entry + entry.len <= SPOOL_MEMORY_BYTES - s->len) {
        if (s->memory == NULL)
            s->memory = must_alloc(SPOOL_MEMORY_BYTES);
        memcpy(s->memory + s->len, &entry, sizeof entry);
        memcpy(s->memory + s->len + sizeof entry, entry.data, entry.len);
        s->len += sizeof entry + entry.len;
        return;
    }
    if (s->file == NULL)
        s->file = spool_open_file();
    if (s->file == NULL || fwrite(&entry, sizeof entry, 1, s->file) != 1 ||
        fwrite(entry.data, entry.len, 1, s->file) != 1)
        spool_fail(s);
}

bool spool_next(struct spool *s, struct spool_entry *entry)
{
    if (s->error == 0 && s->read < s->len) {
        memcpy(entry, s->memory + s->read, sizeof *entry);
        entry->data = s->memory + s->read + sizeof *entry;
        s->read += sizeof *entry + entry->len;
        return true;
    }
    if (s->error != 0 || s->file == NULL)
        return false;
    if (!s->is_rewound && fseek(s->file, 0, SEEK_SET) != 0)
        return spool_fail(s);
    s->is_rewound = true;
    if (fread(entry, sizeof *entry, 1, s->file) != 1)
        return ferror(s->file) && spool_fail(s);
    entry->data = s->buffer = must_realloc(s->buffer, entry->len);
    return fread(entry->data, entry->len, 1, s->file) == 1 || spool_fail(s);
}
