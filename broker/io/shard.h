/* SPDX-License-Identifier: Apache-2.0
 *
 * A shard is a thread with a node, a disk, a loop and connections of its own; with the
 * other shards it shares nothing but mailboxes. The main thread tells it what to do next
 * (`order`) and reads how far it has come (`state`); the shard never waits for anybody
 * but the kernel.
 *
 * A turn: see who is ready; run disk completions; take the mail; read connections and ask
 * the node; let time pass; end the node's turn, which starts the group commit; send mail
 * and answers; sleep. */
#pragma once

#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/stats/sampler.h"
#include "broker/io/server/budget.h"
#include "broker/io/server/connection.h"
#include "broker/io/net/door.h"
#include "broker/io/server/effort.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/loop.h"
#include "broker/io/mailbox.h"
#include "broker/io/peer/peers.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

#include <pthread.h>

enum shard_order {
    SHARD_OPEN,     /* recover, open the node, then wait */
    SHARD_SERVE,    /* take part */
    SHARD_END_MQTT, /* close MQTT clients, which save their sessions */
    SHARD_LEAVE,    /* shard 0: give our leaderships away */
    SHARD_STOP,     /* accept nothing, answer what is under way */
    SHARD_CLOSE,    /* flush and end the thread */
};

enum shard_state {
    SHARD_OPENING,
    SHARD_RECOVERED, /* shard 0: on to opening the node */
    SHARD_OPENED,
    SHARD_SERVING,
    SHARD_DRAINED,
    SHARD_CLOSED,
    SHARD_FAILED, /* `why` says what; the thread has ended */
};

/* Where newcomers by one door are let in. */
struct entrance {
    struct shard *shard;
    const struct door *door;
    struct listener *listener;
};

struct shard {
    /* Set before the thread starts. */
    unsigned index, count;
    struct shard *all; /* `count` of them */
    struct config *config;
    const char *data;
    struct uuid cluster_id, directory, incarnation;
    unsigned format; /* of the data directory */
    const struct secret *secret;
    struct certificates *certificates; /* NULL: TLS is off */
    const struct voter *bootstrap;     /* the first controllers */
    struct logins *logins;             /* NULL: nobody has to log in */
    const struct change *first_users;
    struct controllers_watch *controllers_watch;
    size_t bootstrap_count;
    bool has_other_cluster_id;
    struct cluster_adoption *adoption;
    uint64_t seed, journal_seed;
    const char *machine; /* its name */
    struct doors *doors; /* shard 0 listens at them */
    int wake_fd;
    int news_fd; /* eventfd of the main thread: `state` has changed */
    atomic_uint *total;
    struct quotas *quotas;
    struct budget *budget;
    struct sampler *sampler; /* shard 0, if there is a /metrics; else NULL */
    void (*write_metrics)(void *broker, struct writer *out);
    void *broker;

    _Atomic int order;
    _Atomic int state;
    _Atomic int64_t
        turned_ms; /* when the last turn began, by the clock that never jumps */
    atomic_size_t sent, received; /* errands, ever */
    /* Shard 0: the format that the directory is to get; all: the one that it has got. */
    atomic_uint format_wanted, format_raised;
    /* Shard 0: what node_is_ready, node_has_caught_up and node_may_stop say. */
    atomic_bool is_ready, has_caught_up, may_stop;
    pthread_mutex_t why_lock;
    char not_ready[160]; /* under why_lock: what is missing */

    /* Connections from the main thread. */
    atomic_bool has_ended_mqtt;
    atomic_bool has_handovers;
    pthread_mutex_t handovers_lock;
    STAILQ_HEAD(handovers, handover) handovers;
    const struct door *handovers_door;

    /* Readable by others once `state` says OPENED or FAILED. */
    char why[256];
    enum status status;
    struct store_recovery recovery;
    const char *disk_kind, *disk_reason;

    /* The shard's own. */
    pthread_t thread;
    struct loop loop;
    struct node *node;
    struct wire wire;
    struct metrics metrics;
    struct connections connections;
    struct entrance entrances[DOORS_MAX]; /* shard 0 */
    struct peers *peers;
    struct mailbox *mail; /* one per sender, filled by that shard */
    struct doorbell *doorbell;
    unsigned next_shard; /* who gets the next connection */
    uint64_t posted;     /* a bit for each shard that is to be woken over mail of ours */
    bool stopping, leaving;
    int64_t ending_mqtt_ms;
    struct instant now;
    int64_t sweep_ms;
    int64_t spare_due_ms; /* shard 0: when it looks for that file again (spare.h) */
    int64_t starved_ms;   /* when descriptors last ran short; 0: they do not */
    struct commit_hold hold;
    int64_t held_until_us; /* 0: the commit is not held back */
    struct effort effort;
};

void shard_init(struct shard *s);
void shard_release(struct shard *s);

/* From the main thread. */
STATUS_MUST_CHECK enum status shard_start(struct shard *s);
void shard_command(struct shard *s, enum shard_order order);
void shard_raise_format(struct shard *s, unsigned format);
/* Takes the connection over. It is counted in `total`, and SHARD_STOP was not ordered. */
void shard_hand_over(struct shard *s, const struct handover *h, const struct door *door);
enum shard_state shard_state(const struct shard *s);
