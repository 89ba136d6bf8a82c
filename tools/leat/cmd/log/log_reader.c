/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/log/log_reader.h"

#include "proto/base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BASE_DIGITS = 20 };

bool log_file_base(const char *name, const char *suffix, int64_t *base)
{
    if (strspn(name, "0123456789") != BASE_DIGITS ||
        strcmp(name + BASE_DIGITS, suffix) != 0)
        return false;
    *base = strtoll(name, NULL, 10);
    return true;
}

int log_file_map(const char *path, struct bytes *data)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const void *memory = "";
    struct stat st = {0};
    int error = 0;

    if (fd < 0 || fstat(fd, &st) != 0 ||
        (st.st_size > 0 && (memory = mmap(NULL, (size_t)st.st_size, PROT_READ,
                                          MAP_PRIVATE, fd, 0)) == MAP_FAILED))
        error = errno;
    if (fd >= 0)
        close(fd);
    *data = error == 0 ? (struct bytes){memory, (size_t)st.st_size} : (struct bytes){0};
    return error;
}

void log_file_unmap(struct bytes data)
{
    if (data.len > 0)
        munmap((void *)data.data, data.len);
}

/* The merged file ends where another one begins. */
bool log_file_is_superseded(const char *dir, int64_t base, int64_t previous_end)
{
    char path[PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/%020lld.log", dir, (long long)previous_end);
    return base < previous_end && access(path, F_OK) == 0;
}

int log_reader_open(struct log_reader *r, const char *dir, int64_t first_base)
{
    struct dirent **names;
    const int count = scandir(dir, &names, NULL, alphasort);

    *r = (struct log_reader){.error = count < 0 ? errno : 0};
    snprintf(r->dir, sizeof r->dir, "%s", dir);
    if (count < 0)
        return r->error;
    r->bases = must_alloc(((size_t)count + 1) * sizeof *r->bases);
    for (int n = 0; n < count; n++) {
        int64_t base;

        if (log_file_base(names[n]->d_name, ".log", &base) && base >= first_base)
            r->bases[r->file_count++] = base;
        free(names[n]);
    }
    free(names);
    r->walk.expected = r->file_count > 0 ? r->bases[0] : 0;
    return 0;
}

void log_reader_close(struct log_reader *r)
{
    log_file_unmap(r->walk.data);
    free(r->bases);
}

bool log_reader_next(struct log_reader *r, struct log_step *step)
{
    while (!log_walk_next(&r->walk, step)) {
        const int64_t expected = r->walk.expected;
        struct bytes data;
        int64_t base;

        if (r->error != 0 || r->next_file == r->file_count)
            return false;
        base = r->bases[r->next_file++];
        if (!r->is_torn && log_file_is_superseded(r->dir, base, expected))
            continue;
        snprintf(r->path, sizeof r->path, "%s/%020lld.log", r->dir, (long long)base);
        r->error = log_file_map(r->path, &data);
        log_file_unmap(r->walk.data);
        r->walk = log_walk_begin(data, base);
        if (base != expected) {
            *step =
                (struct log_step){.expected = expected,
                                  .resumes = base,
                                  .fault = "the file does not continue the one before"};
            break;
        }
    }
    r->is_torn = !step->has_batch;
    return true;
}

struct bytes log_reader_batch(const struct log_reader *r, const struct log_step *step)
{
    return (struct bytes){r->walk.data.data + step->position, step->batch.size};
}

void log_lookahead_open(struct log_lookahead *l, const char *dir, int64_t first_base)
{
    l->outcomes = (struct transaction_outcomes){0};
    (void)log_reader_open(&l->reader, dir, first_base);
}

void log_lookahead_close(struct log_lookahead *l)
{
    log_reader_close(&l->reader);
    outcomes_release(&l->outcomes);
}

enum outcome_kind log_lookahead_outcome(struct log_lookahead *l,
                                        const struct log_step *step)
{
    enum outcome_kind kind;
    struct log_step ahead;

    if (step->fault != NULL && batch_is_transactional(&step->batch))
        return OUTCOME_UNKNOWN; /* its offset is wrong */
    while ((kind = outcomes_find(&l->outcomes, &step->batch).kind) == OUTCOME_OPEN &&
           log_reader_next(&l->reader, &ahead)) {
        if (ahead.fault != NULL)
            outcomes_note_loss(&l->outcomes);
        else
            outcomes_note_batch(&l->outcomes, &ahead.batch);
    }
    return kind == OUTCOME_OPEN && l->reader.error != 0 ? OUTCOME_UNKNOWN : kind;
}
