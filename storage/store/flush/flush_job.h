/* SPDX-License-Identifier: Apache-2.0
 *
 * The steps of a flush job, for the files that share them: each ends with another step,
 * an operation under way, or the job's end. */
#pragma once

#include "storage/store/store_inner.h"

/* What does the log need most? Nothing may be under way for the job. */
void flush_next_step(struct flush *f);
/* The job leaves its log, which queues again if it wants more. */
void flush_finish(struct flush *f);

void flush_submit(struct flush *f, struct disk_op op);
/* Its segment is not needed any more. */
void flush_let_go(struct flush *f);
/* A name in the log's directory has come or gone. */
void flush_name_changed(struct flush *f);

/* flush_cut.c: the log has a cut that nobody carries out yet. Where it lies may have to
 * be found first. */
void flush_find_cut(struct flush *f);
void flush_begin_cut(struct flush *f);

/* preallocation.c: by how many bytes a segment file grows that has to reach `end`. */
uint64_t preallocation_take_step(struct store *s, uint64_t end);
