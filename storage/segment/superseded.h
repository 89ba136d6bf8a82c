/* SPDX-License-Identifier: Apache-2.0
 *
 * Compaction renames one new file over the first of several segments and then removes the
 * others. After a crash some of them are left, with offsets that the new file covers. A
 * flipped bit in a batch's base offset, which no checksum protects, looks the same in the
 * names and indexes. The files' content tells the two apart. */
#pragma once

#include "storage/disk/disk.h"
#include "storage/journal/journal.h"

/* `*is_proven`: the segment `merged` is whole, ends at offset `next`, and has replaced
 * the segments behind it up to `newest`, the last one that begins before `next`. Reads
 * both files completely. Synchronous. A status other than OK means that one could not be
 * read. */
STATUS_MUST_CHECK enum status superseded_prove(struct disk *d, const struct log_id *id,
                                               int64_t merged, int64_t newest,
                                               int64_t next, bool *is_proven);
