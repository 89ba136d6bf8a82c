/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader accepts a transaction's batches or offsets only while it has a registration:
 * the coordinator has confirmed, during this leadership and since the producer's last
 * marker, that the partition belongs to the open transaction. So a marker follows all
 * that is accepted, and fenced producers are refused. Registrations are not stored.
 * ../transaction/README.md gives the reasoning. */
#pragma once

#include "broker/core/records/participant.h"
#include "proto/base/status.h"
#include "proto/rpc/leat.pb-c.h"

#include <sys/queue.h>

struct image;
struct image_partition;
struct node;
struct partition;
struct transaction_range;

enum { TRANSACTIONAL_ID_MAX = 1024 };

/* Embedded in what waits for it. Pointers are borrowed for as long as it is used. */
struct registration_check {
    /* An empty transactional id, in version 1, makes it a probe: that only asks whether
     * the transaction is open, and admits no batches. */
    Leat__TransactionProducer producer;
    struct participants
        partitions; /* of this shard; those that it does not lead are skipped */
    void (*done)(struct node *n, struct registration_check *check);

    /* OK; the coordinator's refusal: INVALID_PRODUCER_ID_MAPPING, INVALID_PRODUCER_EPOCH,
     * INVALID_TRANSACTION_STATE, TRANSACTION_ABORTABLE; or AGAIN. */
    enum status status;
    TAILQ_ENTRY(registration_check) link;
};

/* The partition of __groups that coordinates a transactional producer. */
int32_t registration_coordinator_number(int64_t producer_id);
/* The same in the metadata; NULL before __groups is split. */
const struct image_partition *registration_coordinator(const struct image *image,
                                                       int64_t producer_id);

/* Registers the partitions that lack it. True: the check is complete. False: `done` runs
 * once, later; for one producer id, in the order of these calls. */
bool registration_begin(struct node *n, struct registration_check *check);

/* The number of the transaction for which the producer may write to `p` now; 0: none. */
int64_t registration_number(const struct partition *p,
                            const Leat__TransactionProducer *producer);

/* Whether the present coordinator has confirmed a transaction of the producer in `p`. */
bool registration_is_current(const struct node *n, const struct partition *p,
                             int64_t producer_id);

/* Whether a transaction later than `number` is registered. */
bool registration_is_newer(const struct partition *p, int64_t producer_id,
                           int64_t number);

/* The marker of transaction `number` was appended. Confirmations of that transaction
 * which are still in flight become void. */
void registration_end(struct node *n, struct partition *p, int64_t producer_id,
                      int64_t number);

/* Whether the producer's open transaction in `p` began under a leader epoch before the
 * partition's last unclean election, which may have lost its marker. In version 1 nothing
 * tells it from the producer's next transaction. `began_epoch` 0: unknown. */
bool registration_may_lack_marker(const struct node *n, const struct partition *p,
                                  int32_t began_epoch);
/* The leader epoch of an open transaction's first record in `p`; 0: unknown. */
int32_t registration_began_epoch(const struct partition *p,
                                 const struct transaction_range *open);
/* Logs that `p` aborts records or offsets whose outcome it cannot know. */
void registration_log_orphan(struct node *n, const struct partition *p,
                             int64_t producer_id);

/* The leadership ends. */
void registrations_release(struct partition *p);
