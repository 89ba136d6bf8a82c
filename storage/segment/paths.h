/* SPDX-License-Identifier: Apache-2.0
 *
 * Where everything lies below the data directory. Names are made of ids and numbers only:
 * no user's string ever reaches a path.
 *
 *     logs/<32 hex topic id>-<partition>/<20-digit base offset>.log, .index and .aborted
 *     logs/.../<base offset>.log.tmp a segment that compaction writes
 *     logs/...-deleted               a deleted log on its way out
 *     quarantine/                    see quarantine.h
 *     journal-<shard>/               see journal.h
 *     checkpoint, checkpoint-<shard> see checkpoint.h
 *     machines/<name>-<offset>.snapshot */
#pragma once

#include "storage/segment/deletion.h"
#include "storage/journal/journal.h"

enum { PATH_BYTES = 112 };

#define PATH_LOGS  "logs"
#define PATH_SPARE "spare" /* has no content, and is removed to make room */

/* "logs/<id>". */
void path_log(char out[static PATH_BYTES], const struct log_id *id);
/* "logs/<id>.<serial>-deleted": the serial keeps a second deletion of one id apart. */
void path_deleted(char out[static PATH_BYTES], const struct log_id *id, uint64_t serial);
/* "logs/<id>.<serial>.<reason>-deleted": the same for a log that goes to the quarantine.
 * With DELETION_NONE, or a reason that this build does not know, as path_deleted. */
void path_quarantined(char out[static PATH_BYTES], const struct log_id *id,
                      uint64_t serial, int64_t reason);
/* "logs/<id>/<base>.log" */
void path_segment(char out[static PATH_BYTES], const struct log_id *id, int64_t base);
/* "logs/<id>/<base>.index" */
void path_index(char out[static PATH_BYTES], const struct log_id *id, int64_t base);
/* "logs/<id>/<base>.aborted" */
void path_aborted_index(char out[static PATH_BYTES], const struct log_id *id,
                        int64_t base);

/* "logs/<id>/<base>.log.tmp" */
void path_rewrite(char out[static PATH_BYTES], const struct log_id *id, int64_t base);

/* The directory name of a log taken apart; false for any other name. */
bool path_parse_log(const char *name, struct log_id *out);
bool path_is_deleted(const char *name);
/* The parts of such a name; false if it has none. */
bool path_parse_deleted(const char *name, struct log_id *id, uint64_t *serial,
                        enum deletion_reason *reason);
/* The time in the name of a quarantine folder; false for any other name. */
bool path_parse_quarantine(const char *name, int64_t *wall_ms);
/* "<base>.log" or "<base>.index" taken apart; false for any other name. */
bool path_parse_segment(const char *name, int64_t *base, bool *is_index);
/* "<base>.log.tmp" taken apart; false for any other name. */
bool path_parse_rewrite(const char *name, int64_t *base);
/* "<base>.aborted" taken apart; false for any other name. */
bool path_parse_aborted_index(const char *name, int64_t *base);
/* "<prefix>-<number>" taken apart; false for any other name. */
bool path_parse_number(const char *name, const char *prefix, unsigned *number);

bool log_id_equal(const struct log_id *a, const struct log_id *b);
/* The id's 20 bytes as the key of a map; they stay the id's. */
struct bytes log_id_key(const struct log_id *id);

/* Whether the log is the metadata log or the group log, whose topic ids are 1 and 2; and
 * whether the file lies in the directory of one of them. */
bool log_id_is_internal(const struct log_id *id);
bool path_is_internal(const char *path);
