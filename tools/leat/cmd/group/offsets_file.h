/* SPDX-License-Identifier: Apache-2.0
 *
 * The files of `leat group reset`: rows of topic, partition and offset. Functions that
 * return an exit code have printed the cause of a failure. */
#pragma once

#include "tools/leat/cli/session.h"

enum { OFFSET_ROWS_MAX = 100000 };

/* Owns the rows and their topic names; starts zeroed. */
struct offset_rows {
    leat_offset *at;
    size_t count;
    size_t capacity;
};

int offset_rows_add(const struct output *o, struct offset_rows *rows, const char *topic,
                    size_t topic_len, int32_t partition, int64_t offset);
/* A row for each partition that --topic names; partition -1 for a whole topic. */
int offset_rows_add_topic_flags(const struct invocation *i, struct offset_rows *rows);
void offset_rows_release(struct offset_rows *rows);

/* The offset "none" becomes -1, which removes a commit. Fails on a malformed line, an
 * empty file, or two offsets for one partition. */
int offsets_file_read(const struct output *o, const char *path, struct offset_rows *rows);

/* Moves offsets outside their partition's log to its nearer end, as --to does, with a
 * warning. Fails if the range of any partition cannot be looked up. */
int offsets_file_clamp(struct invocation *i, struct offset_rows *rows);

/* Saves the offsets that `plan` replaces in a new file in the current directory, and
 * returns true with its name. If that fails, prints them on stderr and returns false. */
bool offsets_file_save(const char *group, const leat_reply *plan, char path[static 320]);
