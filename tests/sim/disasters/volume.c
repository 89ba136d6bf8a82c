/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/disasters/scene.h"

#include "proto/base/check.h"
#include "storage/segment/paths.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/machine/snapshot.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PATH_MAX_BYTES = 512 };

static const char marker_prefix[] = "MARKER__";

void marker_format(size_t entry, char out[static LEDGER_MARKER_BYTES + 1])
{
    snprintf(out, LEDGER_MARKER_BYTES + 1, "%s%08x", marker_prefix, (unsigned)entry);
}

/* `data` is NULL for a directory, which comes before its content. */
typedef void volume_visitor(void *ctx, const char *path, const uint8_t *data,
                            uint64_t length);

/* NOLINTNEXTLINE(misc-no-recursion): a data directory is three levels deep */
static void volume_walk(const struct simdisk *disk, const char *dir,
                        volume_visitor *visit, void *ctx)
{
    char *names = simdisk_peek_names(disk, dir);

    for (const char *name = names; name != NULL && *name; name += strlen(name) + 1) {
        char path[PATH_MAX_BYTES];
        const uint8_t *data;
        uint64_t length = 0;

        if (strcmp(dir, ".") == 0)
            snprintf(path, sizeof path, "%s", name);
        else
            CHECK(snprintf(path, sizeof path, "%s/%s", dir, name) < PATH_MAX_BYTES);
        data = simdisk_peek(disk, path, &length);
        if (data == NULL && !simdisk_is_directory(disk, path))
            data = (const uint8_t *)""; /* an empty file */
        visit(ctx, path, data, length);
        if (data == NULL)
            volume_walk(disk, path, visit, ctx);
    }
    free(names);
}

static void volume_copy_file(void *ctx, const char *path, const uint8_t *data,
                             uint64_t length)
{
    struct disk_op make = {.kind = DISK_MAKE_DIR, .path = path};
    const char *slash = strrchr(path, '/');
    char dir[PATH_MAX_BYTES] = ".";

    if (slash != NULL)
        snprintf(dir, sizeof dir, "%.*s", (int)(slash - path), path);
    if (data == NULL)
        CHECK(!disk_call(ctx, &make) && !disk_sync_dir(ctx, dir));
    else
        CHECK(!disk_replace(ctx, dir, path, data, length));
}

struct simdisk *volume_clone(const struct simdisk *from, uint64_t seed)
{
    struct simdisk *to =
        simdisk_new(&(struct simdisk_options){.seed = seed, .patience = 1});

    volume_walk(from, ".", volume_copy_file, simdisk_disk(to));
    return to;
}

void volume_restore(struct sim_broker *b, struct volume_copy *copy)
{
    CHECK(b->life == BROKER_DOWN && copy->disk != NULL);
    simdisk_free(b->disk);
    b->disk = copy->disk;
    b->directory = copy->directory;
    b->format = copy->format;
    copy->disk = NULL;
    note(b->world, b->number + 1, "restored", copy->taken / MILLISECOND, 0, 0);
}

static uint8_t volume_quarantine_presence(const char *path)
{
    if (strstr(path, deletion_row(DELETION_SURPLUS)->name) != NULL)
        return IN_MOVED;
    return strstr(path, deletion_row(DELETION_REPLICA_MOVED)->name) != NULL
               ? IN_MOVED | IN_QUARANTINE
               : IN_QUARANTINE;
}

static void volume_search_file(void *ctx, const char *path, const uint8_t *data,
                               uint64_t length)
{
    const size_t prefix_bytes = sizeof marker_prefix - 1;
    const bool is_in_logs = strncmp(path, PATH_LOGS "/", sizeof PATH_LOGS) == 0 ||
                            strncmp(path, SNAPSHOT_DIR "/", sizeof SNAPSHOT_DIR) == 0;
    const bool is_set_aside =
        strncmp(path, QUARANTINE_DIR "/", sizeof QUARANTINE_DIR) == 0 ||
        (is_in_logs && strstr(path, "-deleted/") != NULL);
    const uint8_t presence = is_set_aside ? volume_quarantine_presence(path) : IN_LOG;
    uint8_t *found = ctx;

    if (data == NULL || (!is_in_logs && !is_set_aside))
        return;
    for (const uint8_t *at = data, *end = data + length;
         (at = memmem(at, (size_t)(end - at), marker_prefix, prefix_bytes)) != NULL &&
         end - at >= LEDGER_MARKER_BYTES;
         at += LEDGER_MARKER_BYTES) {
        char digits[LEDGER_MARKER_BYTES] = "";

        memcpy(digits, at + prefix_bytes, LEDGER_MARKER_BYTES - prefix_bytes);
        found[strtoul(digits, NULL, 16) % ENTRIES_MAX] |= presence;
    }
}

void volume_find_markers(const struct simdisk *disk, uint8_t found[static ENTRIES_MAX])
{
    struct simdisk *copy = volume_clone(disk, 1);
    struct store_recovery recovery;
    char why[256];

    CHECK(!store_recover(simdisk_disk(copy), &recovery, why));
    volume_walk(copy, ".", volume_search_file, found);
    simdisk_free(copy);
}
