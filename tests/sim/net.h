/* SPDX-License-Identifier: Apache-2.0
 *
 * The network between the parties of a simulation: brokers 0 to 4 and clients after them.
 * A message takes its link's latency and, on thin links, its size over the link's rate,
 * which all connections between two machines share: large answers delay others. Who waits
 * for an answer waits as brokers and clients do over real links (proto/base/pace.h).
 * Within a connection order is kept. Links can be cut
 * in one direction; what is on a cut link waits, as in TCP, until the link is whole again
 * or somebody gives up. Losing a message breaks its connection: either both ends hear of
 * it, or (half open) nobody does and only timeouts help.
 *
 * A call is one request and its answer. It ends exactly once for the asker: with the
 * answer, CLOSED, REFUSED, UNREACHABLE or TIMED_OUT. */
#pragma once

#include "broker/core/shard/request.h"
#include "tests/sim/world.h"

enum { BROKERS_MAX = 5, CLIENTS_MAX = 29, PARTIES = BROKERS_MAX + CLIENTS_MAX };

struct net;
struct conn;
struct call;

enum { WAYS = 4 }; /* connections between the same two */

/* Hands a request to the node, and ends with its wire's `answer`. Other than
 * node_request, it takes a frame from `r->payload` and leaves one in `r->slices`, or
 * closes the connection by setting `r->status`. */
typedef void net_front_end(struct node *n, struct request *r, struct instant now);

enum net_protocol { NET_NATIVE, NET_KAFKA, NET_HTTP };

/* Who asks. */
struct ask {
    enum rpc_api api;
    int64_t timeout_ms;
    const struct acl_client *who; /* NULL: it may do everything */
    /* Not NULL: a frame of another protocol, without a header. Faults treat it as `api`,
     * and logs show it as `name`. */
    net_front_end *front_end;
    const char *name;
    bool is_http; /* else such a frame is Kafka's */
    /* The answer, valid inside `done`; `message` is a row->response in `arena`, NULL
     * unless status is OK. */
    void (*done)(struct ask *a);
    enum status status;
    struct bytes answer; /* packed */
    struct bytes payload;
    int64_t moving_ms; /* from the answer's first byte to its last */
    struct call *call; /* the net's: NULL when it is not under way */
    /* While other asks are under way for this one: their pointer to it, which net_forget
     * clears. */
    struct ask **translator;
};

static inline bool ask_is_pending(const struct ask *a)
{
    return a->call != NULL || a->translator != NULL;
}

struct net_options {
    moment latency;
    int64_t rate; /* bytes per second in each direction; 0: any */
    int64_t loss_ppm;
    /* A request arrived at a broker that is up: the call's request, on some shard. Ends
     * with net_answer. */
    void (*deliver)(void *ctx, int broker, unsigned way, struct request *r);
    /* Whether the broker's process can be reached, and which life this is. If not:
     * whether its machine is there to say so. */
    bool (*is_up)(void *ctx, int broker, unsigned *life);
    bool (*has_power)(void *ctx, int broker);
    /* It stands still: nothing reaches it until net_release. */
    bool (*is_paused)(void *ctx, int party);
    /* An answer has this lent slice. It is read when the answer arrives; `overwritten`
     * runs if the bytes have changed by then. Both may be NULL if no disk lends late. */
    void (*lent)(void *ctx, const struct slice *slice);
    void (*overwritten)(void *ctx);
    void *ctx;
};

struct net *net_new(struct world *w, uint64_t seed, const struct net_options *o);

/* `way` tells apart connections between the same two. */
void net_ask(struct net *n, int from, int to, unsigned way, struct ask *a,
             const ProtobufCMessage *header, struct bytes payload);
/* The asker is gone: `done` will not run. */
void net_forget(struct net *n, struct ask *a);
/* Differs for each connection; 0 while none is open. */
uint64_t net_connection_id(const struct net *n, int from, int to, unsigned way);
/* Of a request that was delivered; NULL if it is native. */
net_front_end *net_front_end_of(struct request *r);
enum net_protocol net_protocol_of(struct request *r);
const char *net_name_of(struct request *r);
uint64_t net_connection_of(struct request *r);
/* Its connection is closed. */
bool net_is_abandoned(struct request *r);
/* With --log full. */
void net_print_message(const struct world *w, const ProtobufCMessage *m);
/* The node has finished a request that was delivered. */
void net_answer(struct net *n, struct request *r);

/* A process is gone, with all that it was asked. */
void net_bury(struct net *n, int party, bool silently);
/* All connections of a party break; `silently`: nobody is told. */
void net_break(struct net *n, int party, bool silently);
/* End all calls that a party has asked with CLOSED, now. */
void net_hang_up(struct net *n, int party);

/* Cuts are counted: as many heals undo them. */
void net_cut(struct net *n, int from, int to);
void net_heal(struct net *n, int from, int to);

/* What happens to an attempt to connect. */
enum net_block {
    NET_DROP,       /* no response; it succeeds when the block ends */
    NET_REFUSE,     /* as at a closed port */
    NET_WRONG_HOST, /* another broker responds; see net_resolve */
    NET_BLOCKS
};

/* Affects new connections from `from` to the broker `to`. Established ones, and those
 * that `to` opens, work in both directions. Blocks are counted like cuts. */
void net_block(struct net *n, int from, int to, enum net_block how);
void net_unblock(struct net *n, int from, int to, enum net_block how);
/* Breaks the connections that `from` has opened to `to`. */
void net_reset(struct net *n, int from, int to, bool silently);
/* Which of `brokers` a client reaches under the name of `to`. A broker compares ids in
 * its handshake, so its call to a wrong host ends with UNREACHABLE. */
int net_resolve(const struct net *n, int from, int to, int brokers);

/* Messages of one kind that a party asks, and their answers, take up to `longer` more and
 * overtake each other; or arrive, and their answers are lost. Zero and false: as ever. */
void net_make_odd(struct net *n, int from, enum rpc_api api, moment longer, bool lost);
/* Until then, one in so many (0: none) of these requests and answers is late by up to a
 * second. In half of the cases the asker hears of a broken connection at once, so a
 * request may arrive after its retry. */
void net_disturb(struct net *n, int from, enum rpc_api api, int64_t one_in, moment until);
void net_lose_nothing(struct net *n); /* from now on; no link is thin either */
void net_release(struct net *n);      /* somebody may hear again */
bool net_is_cut(const struct net *n, int from, int to);

struct net_requests {
    uint64_t of_clients, of_brokers;
    uint64_t relayed, voter_polls; /* of the brokers' requests */
};

uint64_t net_messages(const struct net *n);
struct net_requests net_requests(const struct net *n);
uint64_t net_losses(const struct net *n);
