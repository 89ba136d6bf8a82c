/* SPDX-License-Identifier: Apache-2.0
 *
 * The producer's parts and who does what: producer.c is the program's side; stage.c finds
 * the lane of a record; ship.c sends parcels and judges the answers (on the turner);
 * delivery.c tells the program (from dispatch). */
#pragma once

#include "client/producer/ready.h"
#include "client/net/call.h"
#include "client/handle/client.h"
#include "client/producer/transaction.h"

struct shipment;

struct leat_producer {
    struct attachment attachment;
    struct leat_client *client;
    struct leat_conf *conf;
    leat_delivery_fn *delivered;
    void *arg;
    leat_partitioner_fn *partitioner;
    void *partitioner_arg;

    int acks; /* as on the wire: 0, 1, -1 */
    enum codec codec;
    int64_t linger_ms;
    int64_t delivery_ms;
    size_t in_flight_max;
    bool idempotent; /* batches are numbered */
    int64_t id;      /* as which; -1: not known yet */
    int epoch_first; /* of lanes that begin: those that were forgotten had lower ones */
    struct call id_call;
    int64_t id_retry_ms;
    struct producer_transaction transaction; /* has its own id */

    struct accumulator accumulator;
    struct ready_set ready;
    struct map topics;  /* struct lanes by name */
    struct lanes *last; /* most sends are for the topic of the one before */
    struct engine_task task;
    struct engine_timer timer;
    struct cluster_listener listener;
    LIST_HEAD(, shipment) shipments;
    struct stage failed; /* staged records that failed, to be told */
    struct notice failed_notice;
    struct notice stage_notice; /* the program's partitioner has work */
    struct notice space_notice;
    bool space_wanted;
    int64_t flush_ms;   /* what was queued up to then does not linger */
    size_t untold;      /* records that failed without anybody hearing of it */
    unsigned inside;    /* threads of the program */
    bool closing;       /* takes nothing more */
    bool stopped;       /* sends nothing more */
    atomic_bool silent; /* calls nobody back any more */
};

static inline bool producer_has_transactions(const struct leat_producer *p)
{
    return p->transaction.stage != TRANSACTION_DISABLED;
}

/* ---- producer.c ---- */

/* Take and release the lock for a thread of the program; the producer is not freed in
 * between. */
void producer_enter(struct leat_producer *p);
void producer_leave(struct leat_producer *p);
/* What is queued now does not linger. */
void producer_flush_from_now(struct leat_producer *p);
/* Nothing is dispatched while a callback runs, so a thread that waits for staged records
 * calls the program's partitioner itself. May release the lock meanwhile. */
void producer_unstage_in_callback(struct leat_producer *p);

/* ---- stage.c ---- */

/* The topic's lanes, made if need be; NULL without memory. */
struct lanes *producer_lanes(struct leat_producer *p, const char *topic);
/* Records of this topic must be staged. */
bool lanes_unsettled(const struct lanes *t);
int32_t producer_pick(struct leat_producer *p, struct lanes *t, struct bytes key);
/* Into the lane, and wake what must be woken; `opened_ms` 0: now. */
STATUS_MUST_CHECK enum status producer_append(struct leat_producer *p, struct lane *lane,
                                              const struct item *item, int64_t opened_ms);
STATUS_MUST_CHECK enum status producer_stage(struct leat_producer *p, struct lanes *t,
                                             int32_t partition, const struct item *item);
void producer_on_metadata(struct cluster_listener *l, enum status status);
/* Forget topics that nobody has sent to for a while. */
void producer_forget_idle(struct leat_producer *p, int64_t now_ms);
/* Let the program's partitioner choose for what is staged. Lets go of the lock. */
void producer_unstage(struct leat_producer *p);
bool producer_unstage_notice(struct notice *n, int max, int *ran);
/* Fail what is staged for `t` since before `before_ms`. */
void producer_fail_staged(struct leat_producer *p, struct lanes *t, int64_t before_ms,
                          int code);

/* The cause of a staged record's failure; "": the code says it all. */
void producer_why(const struct leat_producer *p, int code, char out[static PARCEL_TEXT]);

/* ---- number.c ---- */

/* Batches may be sent: they need no number, or we have an id. If not, it is asked for. */
bool producer_has_id(struct leat_producer *p, int64_t now_ms);
void producer_on_id(struct call *call, const struct answer *answer);
/* These lanes are about to be forgotten: no batch of theirs shall be taken for a new one.
 */
void producer_retire_epochs(struct leat_producer *p, const struct lanes *t);
/* A lane that a parcel was given up in begins to number anew; what was sent of it and
 * never answered cannot be sent again, so it fails. The lane is active and not sending.
 */
bool producer_must_renumber(const struct leat_producer *p, const struct lane *lane);
void producer_renumber(struct leat_producer *p, struct lane *lane);
/* The open transaction has written to this topic, and needs its sequence numbers. */
bool producer_transaction_uses(const struct leat_producer *p, const struct lanes *t);
/* The broker does not see our numbers as we do. */
bool producer_is_out_of_step(int code);
/* Whether a batch that a broker refused so may be stored all the same. */
bool producer_leaves_doubt(int code);

/* ---- ship.c ---- */

void producer_ship(struct engine_task *task);
int64_t producer_backoff_ms(const struct leat_producer *p, unsigned tries);
/* The metadata is new: what waits for an answer of a broker that does not lead any more
 * is sent to the one that does, and so is what backs off after a failure there. */
void producer_leave_former_leaders(struct leat_producer *p);
void producer_on_timer(struct engine_timer *t);
/* Take the lane's parcels back from a request that the broker has not seen. */
bool producer_recall(struct leat_producer *p, const struct lane *lane);
/* Fail the first parcel of `lane` for good. */
void producer_fail_first(struct leat_producer *p, struct lane *lane, int code,
                         const char *text);
/* Cancel what is on its way and fail everything. Returns how many records that were. */
size_t producer_fail_all(struct leat_producer *p, int code);

/* Fail what waits for this topic, or all (NULL), and was never sent. Returns how many
 * records that were. */
size_t producer_purge(struct leat_producer *p, const char *topic);

/* ---- delivery.c ---- */

/* The parcel is off its lane and has its outcome: tell whoever is to be told. */
void producer_tell(struct leat_producer *p, struct parcel *parcel);
bool producer_tell_failed(struct notice *n, int max, int *ran);
bool producer_tell_space(struct notice *n, int max, int *ran);
/* Records left the buffer. */
void producer_freed(struct leat_producer *p);
