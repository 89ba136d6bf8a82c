/* SPDX-License-Identifier: Apache-2.0
 *
 * The connections of one shard: sockets on one side, requests and answers on the other.
 * Whatever a peer does, a connection costs bounded memory: input grows only as bytes
 * arrive, and who does not read the answers is not read from. What all of them may have
 * together, and who waits when that is short, is in connection_memory.h.
 * Peers that keep us waiting (for a greeting, for the rest of a frame, for room in their
 * window) are let go.
 *
 * The shell drives it once per turn: readiness events only note down who has something
 * to do; connections_run reads and asks, connections_flush sends. */
#pragma once

#include "broker/core/security/acl_table.h"
#include "broker/core/shard/memory_account.h"
#include "broker/io/server/budget.h"
#include "broker/io/net/chunk.h"
#include "broker/io/server/greeter.h"
#include "broker/io/net/door.h"
#include "broker/io/net/handover.h"
#include "broker/io/server/moves.h"
#include "broker/io/net/output.h"
#include "broker/io/server/protocol.h"
#include "broker/io/server/quotas.h"
#include "broker/io/auth/secret.h"
#include "broker/io/net/secure.h"
#include "broker/io/server/turns.h"
#include "broker/io/sys/inbox.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdatomic.h>
#include <sys/queue.h>

struct certificates;
struct config;
struct logins;
struct metrics;
struct session;
struct sessions;
struct websocket;

enum {
    CONNECTION_HOST = 56,           /* "[2001:db8::1]:51312", the longest has 54 */
    CONNECTION_CLIENT_ID = 64,      /* what logs and handlers see of it */
    CONNECTION_QUOTA_ID_MAX = 1024, /* what quotas see of it */
    CONNECTION_GREETING_BYTES = 16 * 1024,
    CONNECTION_PEEK_BYTES = 4096, /* so much of a message tells its size */
    CONNECTION_GREETING_MS = 10000,
    CONNECTION_FRAME_MS = 30000,
    CONNECTION_FRAME_BYTES_PER_MS = 64, /* on top: a large frame may take longer */
    CONNECTION_STALL_MS = 30000,
    CONNECTION_TAKEN_PER_MS = 4, /* bytes: who takes answers more slowly has stalled */
    CONNECTION_BACKLOG_BYTES = 1024 * 1024, /* unanswered, while the disk is behind */
    CONNECTION_CLOSING_MS = 5000,
    CONNECTION_LINGER_MS = 1000,
    CONNECTION_STOP_LINGER_MS = 200,
};

enum connection_state {
    CONNECTION_NEW,      /* its language is not known yet */
    CONNECTION_GREETING, /* known, but it has not said HELLO, or not proved it */
    CONNECTION_OPEN,
    CONNECTION_CLOSING,   /* sends what is left, reads nothing */
    CONNECTION_LINGERING, /* sent all; drops input until the peer closes */
    CONNECTION_GONE,      /* no socket; kept until its last request has come back */
};

struct connections_options {
    struct event_base *base;
    struct node *node;
    struct metrics *metrics;
    const struct config *config;
    atomic_uint *total;                /* of the process: shared by all shards */
    struct quotas *quotas;             /* likewise; NULL: there are none */
    struct budget *budget;             /* likewise */
    const struct secret *secret;       /* of the cluster */
    struct certificates *certificates; /* NULL: TLS is off */
    struct logins *logins;             /* NULL: nobody has to log in */
    int wake_fd;                       /* eventfd that ends the shard's sleep */
    struct uuid cluster_id;
    int32_t node_id;
    /* For connections that move (moves.h): which shard this is, the connections of
     * another one (NULL: it has no time for more), and who carries a connection to
     * c->move.to. Without `neighbour` none moves. */
    unsigned shard;
    struct connections *(*neighbour)(void *ctx, unsigned shard);
    void (*move)(void *ctx, struct connection *c);
    void *ctx;
};

TAILQ_HEAD(connection_list, connection);

struct connections {
    struct connections_options o;
    struct writer scratch; /* for answers whose length is not known before */
    struct instant now;
    struct chunk_pool *chunks;
    struct buf *spare; /* a chunk that is filled up to `spare_used` */
    size_t spare_used;
    size_t frame_max, connection_max; /* bytes */
    struct memory_account *account;   /* of o.budget */
    struct memory_shard *memory;
    struct memory_hold chunk_waste;
    size_t socket_bytes;     /* as charged */
    size_t socket_unsent;    /* of all clients, as last measured, and written since */
    size_t surplus_accepted; /* connections beyond the budget, ever */
    int64_t measured_ms;     /* when their socket buffers were last measured */
    int64_t reclaimed_ms;
    int64_t short_ms; /* when somebody last waited long for memory; 0: nobody */
    size_t calls;     /* at the node */
    bool has_backlog; /* connections_set_backlog */
    bool stopping;
    struct inbox inbox;
    struct sessions *sessions;  /* or NULL, as o.logins */
    struct greeter *greeter;    /* NULL: handshakes are made here */
    struct greetings greetings; /* the longest first */
    size_t greeting_count;
    struct connection_list hellos; /* wait for their TLS handshakes to begin */
    struct connection_list all;
    struct connection_list runnable; /* have something to read or to take; */
    struct connection_list bulky; /* these the rest of a large message: they come last */
    size_t received;              /* bytes in this turn */
    struct connection_list dirty; /* have something to send or to decide */
    struct connection_list backlogged;    /* were paused while `has_backlog` */
    struct connection_list due;           /* have a request whose turn it is (turns.h) */
    struct connection_list held;          /* are to go to another shard (moves.h) */
    TAILQ_HEAD(, quota_client) throttled; /* something of theirs waits (quotas.h) */
    int64_t throttled_due_ms;             /* nothing of them is due before */
    size_t throttled_bytes;               /* of their requests that wait in memory */
    bool has_quotas;
    SLIST_HEAD(, call) spare_calls;
    size_t spare_call_count;
};

struct connection {
    struct connections *set;
    const struct door *door; /* by which it came */
    int fd;
    enum connection_state state : 8;
    bool has_lowered_mark : 1; /* TCP_NOTSENT_LOWAT, until the next write */
    const struct protocol *protocol;
    void *protocol_state; /* the protocol's own, or NULL */
    struct event read, write;
    struct output out;
    struct websocket *websocket; /* owned; NULL: no WebSocket, or the socket is closed */

    struct buf *in; /* received: in_begin .. in_end is not taken yet */
    size_t in_begin, in_end;
    size_t in_whole;          /* bytes of the message in front, 0: unknown */
    uint32_t chunk_bytes;     /* how much to offer to the next read */
    int32_t fetch_session_id; /* of its last fetch in Kafka's protocol, or 0 */
    uint32_t largest_message; /* that it has sent whole */

    /* connection_memory.h */
    unsigned waiting_calls;
    struct memory_hold input, output, unqueued;
    struct input_wait *input_wait; /* or NULL */
    size_t input_reserved, output_reserved;

    unsigned calls;     /* at the node, or answered and waiting for those before them */
    int32_t peer;       /* what has proved to be a broker: its id; else -1 */
    size_t calls_cost;  /* memory that these hold */
    struct turns turns; /* whose turn it is, where there is an order */
    struct move move;
    struct quota_client *quota; /* its limits; or NULL */

    int64_t opened_ms, traffic_ms; /* last byte in or out */
    int64_t frame_ms;   /* when the unfinished message began; 0: there is none */
    int64_t input_ms;   /* since when that message makes no progress */
    int64_t paused_ms;  /* since when it is not read from, if it is not */
    int64_t stall_ms;   /* since when nothing can be sent; 0: it can */
    int64_t closing_ms; /* when it must be over */
    int64_t queued_ms;  /* since when its handshake or login waits for its turn; 0: not */

    uint32_t
        socket_unsent; /* the kernel's bytes when last measured, and those sent since */
    atomic_bool has_gone; /* request_is_abandoned */
    bool readable : 1, writing : 1, eof : 1, running : 1;
    bool mute : 1; /* it is closing, and what is still under way is not answered */
    bool is_dirty : 1, is_paused : 1, is_backlogged : 1;
    bool is_beyond_budget : 1;  /* only a broker is admitted */
    bool reserves_whole : 1;    /* input_reserved is for the whole message in front */
    bool has_queued_hello : 1;  /* in connections.hellos */
    bool has_socket_input : 1;  /* much, when it was last measured */
    bool sends_one_way : 1;     /* a request of it had no answer */
    bool was_seen_closed : 1;   /* by a sweep */
    unsigned unread_rounds : 6; /* of MEMORY_CHECK_MS, in which the kernel's output has
                                   not shrunk */
    bool is_revoked : 1;        /* its user was removed, or its certificate revoked */
    bool has_certificate : 1;   /* the client has shown one, and it is trusted */
    bool bears_short_heartbeats : 1; /* a Kafka client, by the name of its software */
    bool has_asked : 1;              /* its first request was taken */
    struct connection_list *queue;   /* runnable, bulky or NULL */
    char host[CONNECTION_HOST];
    const char *client_id;   /* "" until it is known; lies behind `quota_id` */
    char *quota_id;          /* owned: the client id as it was sent; or NULL */
    struct acl_client who;   /* User:ANONYMOUS until a login or a certificate tells */
    struct session *session; /* its login; NULL: it needs none */
    union {                  /* owned; or NULL */
        struct acquaintance *acquaintance; /* native: it says that it is a broker */
        struct kafka_strip *strip;         /* Kafka: the request in front is oversized */
    };
    TAILQ_ENTRY(connection) all_link, runnable_link, dirty_link;
    union { /* a backlog needs requests, and so a finished handshake */
        TAILQ_ENTRY(connection) backlog_link, hello_link;
    };
};

void connections_init(struct connections *s, const struct connections_options *o);
/* All are closed, none waits for an answer. */
void connections_release(struct connections *s);

/* Take over an accepted socket. `host` says whose it is, `door` where it came in. */
void connections_add(struct connections *s, int fd, const char *host,
                     const struct door *door);

/* The same for one that has been read from; `h` is empty afterwards. */
void connections_adopt(struct connections *s, struct handover *h,
                       const struct door *door);

/* Before each connections_run: whether the disk is behind (node_has_backlog). Meanwhile
 * clients with much unanswered are not read from. */
void connections_set_backlog(struct connections *s, bool has_backlog);

/* Read what arrived, ask the node. */
void connections_run(struct connections *s, struct instant now);
/* Send what was answered; decide who may be read from again. Other brokers' answers can
 * go before the rest. */
void connections_flush_brokers(struct connections *s);
void connections_flush(struct connections *s);
/* Every second, where there is a need: let go of who keeps us waiting, give back memory.
 */
bool connections_need_sweep(const struct connections *s);
void connections_sweep(struct connections *s, struct instant now);
/* True if connections_run has work without any new event; else when it will have. */
bool connections_are_runnable(const struct connections *s);
int64_t connections_deadline(const struct connections *s);

/* Read nothing any more; answer what is under way, then close. */
void connections_stop(struct connections *s, struct instant now);
bool connections_are_drained(const struct connections *s);
/* Close them all now; those with requests at the node stay until these come back. */
void connections_drop(struct connections *s);

/* wire->answer: a request comes back. */
void connection_answer(struct request *r);
/* wire->allow */
bool connection_allow(struct connections *s, struct allowance *a);

/* ---- for protocols -------------------------------------------------------------------
 */

/* NULL if there is room for it as a client; else a sentence that names the limit. */
const char *connection_admission_refusal(const struct connection *c);
/* The largest request that it may send once it is open, and what that limit is. */
size_t connection_request_bytes_max(const struct connection *c, const char **limit);
/* `usual` bytes for decoding a request, or fewer if the memory limit says so. */
size_t connection_arena_bytes(const struct connection *c, size_t usual);
bool connection_is_encrypted(const struct connection *c);
/* From now on the requests are this principal's, "User:alice". */
void connection_name(struct connection *c, const char *principal);
/* The same with a second spelling, as in acl_client_with_alias. */
void connection_name_with_alias(struct connection *c, const char *principal,
                                const char *alias);
/* A blank request. */
struct call *connection_call(struct connection *c);
/* Hand it to the node: `message_bytes` is what it weighs. */
void connection_ask(struct connection *c, struct call *call, size_t message_bytes);
/* The same for one that the node is not asked: it ends in connection_answer, too. */
void connection_keep(struct connection *c, struct call *call, size_t message_bytes);
/* The call has no end, so it must not take memory from other requests. Its reader counts
 * it in MEMORY_READERS. */
void connection_keep_stream(struct connection *c, struct call *call);
/* Start a kept call at once, whatever the quotas say. */
void connection_dispatch(struct connection *c, struct call *call);
/* Not to be asked after all. */
void connection_forget(struct connection *c, struct call *call);
/* From `take`, which returns `request_bytes`: what follows them is WebSocket frames. The
 * protocol gets their payload from now on, and frames its own output (websocket.h). */
void connection_start_websocket(struct connection *c, size_t request_bytes);
/* Something was put into c->out. */
void connection_touch(struct connection *c);
/* Close once what is in the output was sent. `why` is for the log; NULL: no fault. */
void connection_finish(struct connection *c, const char *why);
/* The same, and what is under way stays without an answer. */
void connection_hang_up(struct connection *c, const char *why);
/* Logs and counts `why`, as these functions do. For a refusal whose peer closed first. */
void connection_log_close(const struct connection *c, const char *why);
/* Close now. */
void connection_abort(struct connection *c, const char *why);

/* Pure: what the peer has kept us waiting for too long, or NULL. */
const char *connection_overdue(const struct connection *c, int64_t now_ms,
                               int64_t idle_ms);

/* Keeps the first client id that is not empty. `shown` is its form for logs and groups.
 */
void connection_set_client_id(struct connection *c, struct bytes sent, const char *shown);
