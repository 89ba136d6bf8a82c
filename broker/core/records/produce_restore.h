/* SPDX-License-Identifier: Apache-2.0
 *
 * Produce requests of `leat restore`. Their batches keep their offsets and timestamps.
 * Each must begin at the end of the log, so a restored log has no gaps between batches:
 * empty batches stand for the offsets that have no records, and followers and recovery
 * treat the log like any other.
 *
 * A topic takes these requests, and no other produce or fetch of a client, exactly while
 * it has the setting restore.started.ms. With one writer, a batch that lies below the end
 * of the log is a retry. */
#pragma once

#include "proto/record/batch.h"

struct produce_part;
struct topic;

/* POLICY_VIOLATION, with part->reason, if the topic does not take this kind of request.
 */
STATUS_MUST_CHECK enum status restore_check_topic(struct produce_part *part,
                                                  const struct topic *topic);

/* As batch_verify, without walking the records. Accepts what a log may hold: fewer
 * records than offsets, none at all, and the log-append-time attribute. Refuses a
 * producer id, which could collide with one that this cluster assigns. */
STATUS_MUST_CHECK enum status restore_verify_header(struct bytes data, struct batch *out);

/* For a verified part. OK: it begins at `log_end`. DUPLICATE_SEQUENCE: it is stored
 * already, and ends before `*next`. OFFSET_OUT_OF_RANGE, with part->reason: neither. */
STATUS_MUST_CHECK enum status restore_check_offset(struct produce_part *part,
                                                   int64_t log_end, int64_t *next);

/* The last step before the append: corrects the batch's largest timestamp. */
void restore_prepare_append(struct produce_part *part, int64_t log_end);

/* Before the append of any batch. In a topic that was restored at feature level 4 or
 * later, exactly the batches of the backup get a mark. */
void restore_mark(struct produce_part *part, const struct topic *topic);
/* Whether a batch of a restored topic came from the backup. */
bool restore_has_marked(const struct batch *b);
