/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of the offline recovery share. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/recovery/recovery.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

/* A replicated state machine's log, and the name of its snapshots. */
struct recovery_machine {
    struct log_id id;
    const char *name;
};

extern const struct recovery_machine recovery_metadata;

struct recovery {
    struct recovery_directory dir;
    struct image image;
    struct recovery_position position;
    int32_t voted_epoch; /* of quorum-state; 0 if that is missing or damaged */
    struct log_tail *tails;
    size_t tail_count;
    struct map tail_of; /* struct log_tail by log_id_key */
    enum status failure;
    char failure_text[256];
};

/* read.c */
STATUS_MUST_CHECK enum status recovery_open_store(const struct recovery_directory *dir,
                                                  struct store **out);

/* plan.c */
/* Where the others reach this broker; NULL if the metadata does not say. */
const struct endpoint *recovery_endpoint(const struct recovery *r);
bool recovery_is_unknown_log(const struct recovery *r, const struct log_id *id);
/* The new metadata as a finished snapshot in `out`, which the caller releases. */
STATUS_MUST_CHECK enum status recovery_make_snapshot(const struct recovery *r,
                                                     struct recovery_survivors survivors,
                                                     struct writer *out);
