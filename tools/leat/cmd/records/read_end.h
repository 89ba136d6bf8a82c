/* SPDX-License-Identifier: Apache-2.0
 *
 * Where `leat consume -e` stops without a group: at the ends that the partitions had when
 * it began, or later in a compacted topic (backup/compaction_gap.h). The functions may
 * ask the brokers, and move an end. */
#pragma once

#include "tools/leat/cmd/records/start.h"

/* Takes every record that arrives, in order. False: it is beyond the end. */
bool read_end_admit(struct invocation *i, struct start *s, const leat_record *record);
/* Whether every partition was read to its end. */
bool read_end_is_reached(struct invocation *i, struct start *s, leat_consumer *consumer);
/* After that: fails if a topic was created again meanwhile. An exit code. */
int read_end_check_topics(struct invocation *i, const struct start *s);
