/* SPDX-License-Identifier: Apache-2.0
 *
 * leat log: look at a broker's files without a broker. Nothing is ever written. */
#include "proto/record/compress.h"
#include "proto/record/iterate.h"
#include "proto/record/marker.h"
#include "storage/segment/damage.h"
#include "storage/disk/disk_posix.h"
#include "storage/journal/journal.h"
#include "storage/segment/paths.h"
#include "storage/machine/snapshot.h"
#include "tools/leat/output/json_bytes.h"
#include "tools/leat/cmd/log/log_journal.h"
#include "tools/leat/cmd/log/log_reader.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_LIMIT = 4096 };

#define QUARANTINE "quarantine"

/* The segment before, in the same directory: where the next must go on. */
struct scan_previous {
    char dir[PATH_LIMIT];
    bool exists;
    int64_t next_offset;
    bool torn;      /* it ends with damage, which is counted already */
    bool unwritten; /* log_walk_ends_unwritten */
};

struct scan {
    struct invocation *i;
    bool dump, records;
    int64_t left; /* batches that may still be printed; -1: no limit */
    uint64_t files, batches, record_count, bytes, damaged;
    uint64_t missing_offsets, quarantined;
    bool unclean; /* a journal has entries to replay */
    struct scan_previous previous;
    struct log_lookahead lookahead; /* with `records`: in the folder of `previous` */
    int64_t base;                   /* of the last segment */
};

/* What a scan finds is a line of text, so it stays out of JSON on stdout. */
__attribute__((format(printf, 2, 3))) static void scan_report(const struct scan *s,
                                                              const char *format, ...)
{
    char text[2 * PATH_LIMIT];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (s->i->output->format == OUTPUT_JSON && !s->dump)
        print_error("%s", text);
    else
        print("%s\n", text);
}

/* Whether files without a fault get a line. */
static bool scan_is_verbose(const struct scan *s)
{
    return !s->dump && !s->i->output->quiet && s->i->output->format == OUTPUT_TEXT;
}

static void scan_report_missing(struct scan *s, const char *path, int64_t from,
                                int64_t next, const char *cause)
{
    if (next <= from)
        return;
    s->missing_offsets += (uint64_t)(next - from);
    scan_report(s, "%s: the records at offsets %lld to %lld are missing%s", path,
                (long long)from, (long long)next - 1, cause);
}

static void scan_print_headers(struct bytes headers)
{
    struct record_header h;

    fputs(",\"header_list\":[", stdout);
    for (unsigned n = 0; record_header_next(&headers, &h); n++) {
        printf("%s{\"index\":%u", n > 0 ? "," : "", n);
        json_bytes("name", h.name.data, h.name.len);
        json_bytes("value", h.value.data, h.value.len);
        putchar('}');
    }
    putchar(']');
}

static void print_record(const struct record *r, enum outcome_kind outcome)
{
    static const char *const outcome_names[] = {[OUTCOME_COMMITTED] = "committed",
                                                [OUTCOME_ABORTED] = "aborted",
                                                [OUTCOME_OPEN] = "open",
                                                [OUTCOME_UNKNOWN] = "unknown"};

    printf("    {\"offset\":%lld,\"timestamp_ms\":%lld", (long long)r->offset,
           (long long)r->timestamp);
    if (outcome != OUTCOME_PLAIN)
        printf(",\"transaction\":\"%s\"", outcome_names[outcome]);
    json_bytes("key", r->key.data, r->key.len);
    json_bytes("value", r->value.data, r->value.len);
    printf(",\"headers\":%d", r->header_count);
    if (r->header_count > 0)
        scan_print_headers(r->headers);
    fputs("}\n", stdout);
}

static bool print_records(struct bytes data, enum outcome_kind outcome)
{
    struct iterate it;
    struct record record;
    enum status st = iterate_begin(&it, data, LOG_RECORDS_BYTES_MAX);

    if (st)
        return false;
    while ((st = iterate_next(&it, &record)) == STATUS_OK)
        print_record(&record, outcome);
    iterate_end(&it);
    return st == STATUS_AGAIN;
}

static void print_batch(const struct batch *b, uint64_t position)
{
    char time[32];

    printf("  %lld..%lld  %d records  %zu bytes at %llu  epoch %d  codec %s  %s",
           (long long)b->base_offset, (long long)batch_next_offset(b) - 1, b->count,
           b->size, (unsigned long long)position, b->leader_epoch,
           codec_name((enum codec)(b->attributes & BATCH_CODEC_MASK)),
           time_text(b->max_timestamp, time));
    if (batch_is_transactional(b) && b->count > 0)
        printf("  %s of producer %lld",
               !batch_is_marker(b)   ? "transaction"
               : marker_is_commit(b) ? "commit marker"
                                     : "abort marker",
               (long long)b->producer_id);
    putchar('\n');
}

static void scan_batch(struct scan *s, const char *path, struct bytes data,
                       const struct log_step *step)
{
    const struct batch *b = &step->batch;

    if (s->dump)
        print_batch(b, step->position);
    if (s->records && !batch_is_marker(b) &&
        !print_records((struct bytes){data.data + step->position, b->size},
                       b->count > 0 ? log_lookahead_outcome(&s->lookahead, step)
                                    : OUTCOME_PLAIN))
        print("    (the records cannot be read)\n");
    if (damage_is_fill(b)) {
        scan_report_missing(s, path, b->base_offset, batch_next_offset(b),
                            ": a broker found them damaged or gone, and stored an empty "
                            "batch in their place");
        s->damaged += !s->dump;
    }
    s->batches++;
    s->record_count += batch_is_marker(b) ? 0 : (uint64_t)b->count;
    s->bytes += b->size;
    if (s->left > 0)
        s->left--;
}

/* Walk one segment in memory. Compaction leaves gaps between batches, but keeps a
 * segment's last one, so that the files themselves join. */
static void scan_segment(struct scan *s, const char *path, struct bytes data,
                         int64_t base)
{
    const uint64_t damaged_before = s->damaged;
    struct log_walk walk = log_walk_begin(data, base);
    struct log_step step;
    bool sparse = false, torn = false;

    while (s->left != 0 && !ferror(stdout) && log_walk_next(&walk, &step)) {
        if (step.fault != NULL) {
            scan_report(s, "%s: at byte %llu: %s; expected offset %lld", path,
                        (unsigned long long)step.position, step.fault,
                        (long long)step.expected);
            scan_report_missing(s, path, step.expected, step.resumes, "");
            s->damaged++;
        }
        torn = !step.has_batch;
        if (step.has_batch) {
            sparse |= step.batch.base_offset > step.expected;
            scan_batch(s, path, data, &step);
        }
    }
    s->previous.exists = true;
    s->previous.next_offset = walk.expected;
    s->previous.torn = torn;
    s->previous.unwritten = log_walk_ends_unwritten(data);
    if (s->damaged != damaged_before || !scan_is_verbose(s))
        return;
    if (walk.expected == base)
        print("%s: ok, empty, next offset %lld\n", path, (long long)base);
    else
        print("%s: ok, offsets %lld to %lld%s\n", path, (long long)base,
              (long long)walk.expected - 1, sparse ? ", compacted" : "");
}

static enum status scan_print_snapshot_record(void *ctx, int64_t offset,
                                              struct bytes record)
{
    uint64_t *index = ctx;

    (void)offset;
    printf("    {\"index\":%llu", (unsigned long long)(*index)++);
    json_bytes("value", record.data, record.len);
    fputs("}\n", stdout);
    return ferror(stdout) ? STATUS_IO : STATUS_OK;
}

/* One checksum covers a whole snapshot. The records of a damaged one are printed as far
 * as their lengths lead. */
static void scan_snapshot(struct scan *s, const char *path, struct bytes data)
{
    enum { HEADER = 20 };
    struct snapshot_head head;
    uint64_t index = 0;

    if (snapshot_check(data, &head) != STATUS_OK) {
        scan_report(s, "%s: the snapshot is damaged; any of its records may be wrong",
                    path);
        s->damaged++;
    } else if (s->dump) {
        print("  snapshot before offset %lld  %zu bytes  epoch %d\n",
              (long long)head.offset, data.len, head.epoch);
    } else if (scan_is_verbose(s)) {
        print("%s: ok, snapshot before offset %lld\n", path, (long long)head.offset);
    }
    if (s->records && data.len >= HEADER &&
        snapshot_each(data, scan_print_snapshot_record, &index) != STATUS_OK)
        print("    (the other records cannot be read)\n");
}

static bool scan_is_snapshot(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot != NULL && strcmp(dot, ".snapshot") == 0;
}

/* Whether the directory is a quarantine entry or a deleted log: any of its files may be
 * absent. An entry's name begins with three numbers, which no log's does. */
static bool scan_is_set_aside(const char *dir)
{
    char *real = realpath(dir, NULL);
    const char *name = real != NULL ? strrchr(real, '/') + 1 : "";
    int matched = 0;
    bool is_set_aside;

    (void)sscanf(name, "%*[0-9]-%*[0-9]-%*[0-9]-%n", &matched);
    is_set_aside = matched > 0 || path_is_deleted(name);
    free(real);
    return is_set_aside;
}

/* Segments of one log must follow each other without a gap. */
static void check_sequence(struct scan *s, const char *path, int64_t base)
{
    const struct scan_previous *previous = &s->previous;

    if (!previous->exists || previous->next_offset == base)
        return;
    if (!previous->torn && scan_is_set_aside(previous->dir)) {
        if (s->dump || scan_is_verbose(s))
            print("%s: begins at %lld, and the file before ends at %lld\n", path,
                  (long long)base, (long long)previous->next_offset - 1);
        return;
    }
    if (!previous->torn || base < previous->next_offset) {
        scan_report(s, "%s: begins at %lld, but the segment before ends at %lld", path,
                    (long long)base, (long long)previous->next_offset - 1);
        s->damaged++;
    }
    scan_report_missing(
        s, previous->dir, previous->next_offset, base,
        previous->unwritten
            ? ": the segment that held them is half written, as the first-compaction "
              "fault leaves it (see docs/troubleshoot/first-compaction.md)"
            : "");
}

static void scan_segment_file(struct scan *s, const char *path, struct bytes data,
                              int64_t base)
{
    const char *slash = strrchr(path, '/');
    struct scan_previous merged;
    char dir[PATH_LIMIT];
    bool superseded;

    snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - path) : 1,
             slash ? path : ".");
    if (s->records && (strcmp(dir, s->previous.dir) != 0 || base < s->base)) {
        log_lookahead_close(&s->lookahead);
        log_lookahead_open(&s->lookahead, dir, base);
    }
    s->base = base;
    if (strcmp(dir, s->previous.dir) != 0) {
        s->previous = (struct scan_previous){0};
        memcpy(s->previous.dir, dir, strlen(dir) + 1);
    }
    merged = s->previous;
    superseded = merged.exists && !merged.torn &&
                 log_file_is_superseded(dir, base, merged.next_offset);
    if (!superseded)
        check_sequence(s, path, base);
    if (s->dump)
        print("%s\n", path);
    s->files++;
    scan_segment(s, path, data, base);
    if (!superseded)
        return;
    if (s->previous.next_offset > merged.next_offset) {
        scan_report(s, "%s: begins at %lld, but the segment before ends at %lld", path,
                    (long long)base, (long long)merged.next_offset - 1);
        s->damaged++;
        return;
    }
    s->previous = merged;
    if (s->dump || scan_is_verbose(s))
        print("%s: compaction has merged it into the file before\n", path);
}

static int scan_file(struct scan *s, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    const bool is_snapshot = scan_is_snapshot(name);
    int64_t base = 0;
    struct bytes data;
    int error;

    if (log_file_base(name, ".aborted", &base)) /* an index that the broker can rebuild */
        return EXIT_DONE;
    if (!is_snapshot && !log_file_base(name, ".log", &base))
        return fail(s->i->output, EXIT_USAGE, "%s: a segment is named <20 digits>.log",
                    path);
    if (s->left == 0)
        return EXIT_DONE;
    error = log_file_map(path, &data);
    if (error != 0)
        return fail(s->i->output, error == ENOENT ? EXIT_NOT_FOUND : EXIT_REFUSED,
                    "%s: %s", path, strerror(error));
    if (is_snapshot && s->dump)
        print("%s\n", path);
    if (is_snapshot)
        scan_snapshot(s, path, data);
    else
        scan_segment_file(s, path, data, base);
    log_file_unmap(data);
    return EXIT_DONE;
}

static enum status count_frame(void *ctx, const struct journal_frame *f)
{
    uint64_t *frames = ctx;

    (void)f;
    (*frames)++;
    return STATUS_OK;
}

/* A journal is read as recovery would read it. */
static int scan_journal(struct scan *s, const char *parent, const char *name)
{
    struct journal_replay_result result;
    struct disk *disk;
    uint64_t frames = 0;
    char why[256];
    enum status st = disk_posix_open(parent, &disk);

    if (st)
        return fail(s->i->output, EXIT_REFUSED, "%s: %s", parent, status_text(st));
    st = journal_replay(disk, name, count_frame, &frames, &result, why);
    disk_close(disk);
    s->unclean |= frames > 0;
    if (s->dump)
        return EXIT_DONE;
    if (st) {
        scan_report(s, "%s/%s: %s", parent, name, why[0] ? why : status_text(st));
        s->damaged++;
    } else if (!s->i->output->quiet && s->i->output->format == OUTPUT_TEXT) {
        print("%s/%s: ok, %llu entries to replay%s\n", parent, name,
              (unsigned long long)frames,
              result.torn ? ", a torn write at the end (leatd will truncate it)" : "");
    }
    return EXIT_DONE;
}

static int scan_path(struct scan *s, const char *path);

static bool scan_is_data_dir(const char *path)
{
    char logs[PATH_LIMIT + sizeof PATH_LOGS];

    snprintf(logs, sizeof logs, "%s/" PATH_LOGS, path);
    return access(logs, F_OK) == 0;
}

/* The quarantine is no part of the broker's data: it is read only when it is named. */
static int scan_mention_quarantine(struct scan *s, const char *path)
{
    struct dirent **names;
    const int count = scandir(path, &names, NULL, NULL);
    uint64_t entries = 0;

    if (count < 0)
        return fail(s->i->output, EXIT_REFUSED, "%s: %s", path, strerror(errno));
    for (int n = 0; n < count; n++) {
        entries += names[n]->d_name[0] != '.';
        free(names[n]);
    }
    free(names);
    s->quarantined += entries;
    if (entries > 0)
        scan_report(s,
                    "%s: %llu %s that the broker has quarantined, not checked; 'leat log "
                    "dump --records %s' prints the content",
                    path, (unsigned long long)entries,
                    plural(entries, "folder", "folders"), path);
    return EXIT_DONE;
}

/* Some file systems do not give an entry's type. */
static bool scan_is_dir(const struct dirent *entry, const char *path)
{
    struct stat st;

    if (entry->d_type != DT_UNKNOWN)
        return entry->d_type == DT_DIR;
    return lstat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static int scan_entry(struct scan *s, const char *dir, const struct dirent *entry)
{
    const char *name = entry->d_name;
    char path[PATH_LIMIT];
    int64_t base;

    if (name[0] == '.' ||
        (size_t)snprintf(path, sizeof path, "%s/%s", dir, name) >= sizeof path)
        return EXIT_DONE;
    if (strncmp(name, "journal-", 8) == 0)
        return scan_journal(s, dir, name);
    if (strcmp(name, QUARANTINE) == 0 && scan_is_data_dir(dir))
        return scan_mention_quarantine(s, path);
    /* `logs` may be a link to another disk. */
    if (scan_is_dir(entry, path) || strcmp(name, PATH_LOGS) == 0 ||
        log_file_base(name, ".log", &base) ||
        (scan_is_snapshot(name) && (!s->dump || scan_is_set_aside(dir))))
        return scan_path(s, path);
    return EXIT_DONE;
}

static int scan_dir(struct scan *s, const char *path)
{
    struct dirent **names;
    int count = scandir(path, &names, NULL, alphasort), code = EXIT_DONE;

    if (count < 0)
        return fail(s->i->output, EXIT_REFUSED, "%s: %s", path, strerror(errno));
    for (int n = 0; n < count; n++) {
        if (code == EXIT_DONE)
            code = scan_entry(s, path, names[n]);
        free(names[n]);
    }
    free(names);
    return code;
}

static int scan_path(struct scan *s, const char *path)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return fail(s->i->output, EXIT_NOT_FOUND, "%s: %s", path, strerror(errno));
    return S_ISDIR(st.st_mode) ? scan_dir(s, path) : scan_file(s, path);
}

static int scan_all(struct scan *s)
{
    int code = EXIT_DONE;

    for (unsigned n = 0; n < s->i->argument_count && code == EXIT_DONE; n++) {
        code = scan_path(s, s->i->arguments[n]);
        s->unclean |= log_journal_end(s->i->arguments[n]) > s->previous.next_offset;
    }
    log_lookahead_close(&s->lookahead);
    return code;
}

int run_log_dump(struct invocation *i)
{
    struct scan s = {.i = i, .dump = true, .records = flag_given(i, "records")};
    int code;

    if (!flag_number(i, "count", -1, 1, INT64_MAX, &s.left))
        return EXIT_USAGE;
    code = scan_all(&s);
    if (s.unclean && s.left != 0 && !ferror(stdout))
        print_error("the broker is running or did not stop cleanly, so records that are "
                    "only in its journal were not printed");
    return code == EXIT_DONE && s.damaged == 0 ? EXIT_DONE : EXIT_REFUSED;
}

int run_log_verify(struct invocation *i)
{
    struct scan s = {.i = i, .left = -1};
    char records[32], bytes[32];
    int code = scan_all(&s);

    if (code != EXIT_DONE)
        return code;
    if (i->output->format == OUTPUT_JSON)
        print("{\"segments\":%llu,\"batches\":%llu,\"records\":%llu,\"bytes\":%llu,"
              "\"damaged\":%llu,\"missing_offsets\":%llu,\"quarantined\":%llu}\n",
              (unsigned long long)s.files, (unsigned long long)s.batches,
              (unsigned long long)s.record_count, (unsigned long long)s.bytes,
              (unsigned long long)s.damaged, (unsigned long long)s.missing_offsets,
              (unsigned long long)s.quarantined);
    else
        print("%llu segments, %s records, %s: %llu damaged\n",
              (unsigned long long)s.files, count_text(s.record_count, records),
              bytes_text(s.bytes, bytes), (unsigned long long)s.damaged);
    if (s.missing_offsets > 0 && i->output->format != OUTPUT_JSON)
        print("the records of %s %s are missing\n",
              count_text(s.missing_offsets, records),
              plural(s.missing_offsets, "offset", "offsets"));
    /* Also with --quiet: the exit code does not tell. */
    if (s.damaged == 0 && s.unclean)
        print_error(
            "the broker is running or did not stop cleanly, so records that are only in "
            "its journal were not checked; check again after a start and a clean stop");
    else if (s.files == 0)
        print_error("no segment was found, so no log was checked; is the path right, and "
                    "is its disk mounted?");
    if (s.damaged > 0 && s.unclean)
        say(i->output,
            "the broker is running or did not stop cleanly, so the newest files may be "
            "incomplete; check again after a start and a clean stop");
    return s.damaged == 0 ? EXIT_DONE : EXIT_REFUSED;
}
