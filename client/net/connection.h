/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection carries requests to one address and answers back. It connects when the
 * first request is sent, and again whenever one is sent after it was lost, with a growing
 * pause between attempts. It never retries: when it is lost, every request that waits
 * here or for its answer is done with UNREACHABLE (the call decides what to do next).
 *
 * Requests are answered in any order, found again by their correlation. A broker that
 * owes an answer past the request's `expires_ms` is disconnected; while bytes move at a
 * rate that can be lived with, nobody's time runs out (proto/base/pace.h), so a thin link
 * makes things slower and stops nothing. Small requests go before payloads that wait, and
 * a request above the broker's frame.bytes.max is refused here. What comes in is not
 * trusted: frames are bounded, headers are unpacked into bounded memory, and anything
 * unexpected ends the connection.
 *
 * Everything here is called with the engine's lock held. */
#pragma once

#include "client/net/route.h"
#include "client/runtime/conf.h"
#include "client/runtime/engine.h"
#include "proto/base/buf.h"
#include "proto/base/pace.h"
#include "proto/base/prng.h"
#include "proto/rpc/codec.h"
#include "proto/rpc/frame.h"

struct events;
struct security;
struct sign_in;
struct tls;
struct tls_ticket;

enum { CONNECTION_HOST_MAX = 256, CONNECTION_FRAME_MAX = 128 * 1024 * 1024 };

/* What became of a request. Valid until `done` returns; `payload` may be kept longer with
 * slice_of(payload.buf, ...). */
struct answer {
    enum status status;              /* of the transport, or of an ErrorResponse */
    const char *text;                /* the broker's own words; may be empty */
    bool sent;                       /* the broker may have seen the request */
    const ProtobufCMessage *message; /* the response; NULL unless status is OK, and for
                                        requests without an answer */
    struct slice payload;            /* borrowed */
    /* The frame was above CONNECTION_FRAME_MAX: `message` is there, `payload` is empty.
     */
    bool payload_dropped;
    int32_t node_id; /* who answered; -1 unknown */
};

/* One request on its way, created by connection_send. It owns its bytes. */
struct request;

/* Runs once, on the turner, with the lock held, never inside connection_send. */
typedef void request_done_fn(void *owner, const struct answer *answer);

enum connection_state {
    CONNECTION_IDLE,       /* nothing to do, no socket */
    CONNECTION_PAUSE,      /* waiting to try again */
    CONNECTION_CONNECTING, /* TCP, perhaps TLS, then preface, HELLO and perhaps a login */
    CONNECTION_READY,
};

TAILQ_HEAD(requests, request);

/* What a connection has done. */
struct traffic {
    uint64_t connects, losses, requests, bytes_out, bytes_in;
    int64_t answer_us; /* smoothed, fetches left out; 0: no answer yet */
};

struct connection {
    struct engine *engine;
    struct events *events; /* NULL: nobody wants to know */
    struct traffic traffic;
    const struct leat_conf *conf;
    char host[CONNECTION_HOST_MAX];
    uint16_t port;
    int32_t node_id;          /* as the broker said in HELLO; -1 before */
    int32_t expected_node_id; /* a HELLO from another broker is a loss; -1: any */
    enum connection_state state;
    struct engine_socket socket;
    struct engine_timer timer; /* end of the pause, or of the time to connect */
    struct engine_task task;   /* connect, or write what waits */
    struct requests waiting;   /* not yet written, or not wholly */
    struct requests inflight;  /* written, waiting for the answer; oldest first */
    struct engine_timer expiry;
    struct lookup *lookup;         /* of the host's name; at most one */
    struct route_address resolved; /* last; used while the name servers fail or hang */
    int64_t connect_deadline_ms;
    /* What goes before all others, alone: HELLO, and the requests of a login. */
    bool is_greeting;
    struct request *hello;
    struct security *security; /* NULL: neither encrypted nor a login */
    struct tls *tls;           /* NULL: not encrypted */
    struct tls_ticket *ticket; /* of the last encrypted connection to this host */
    struct sign_in *sign_in;   /* NULL: without a login */
    uint32_t correlation;
    unsigned failures; /* attempts in a row */
    struct prng random;
    bool tcp_up;        /* connect() succeeded */
    bool preface_in;    /* the broker's preface was read */
    size_t preface_out; /* bytes of ours that were sent */
    bool want_write;
    bool lost_pending; /* fail everything at the end of the handler */
    enum status last;  /* why it was lost the last time */
    char last_text[256];
    uint32_t frame_bytes_max; /* the broker's, from HELLO */
    uint32_t batch_bytes_max;
    char version[32]; /* of the broker's software */
    struct pace coming, going;
    size_t fetch_piece, send_piece; /* what the link carries at a time */
    struct buf *in;                 /* what is being received */
    size_t in_begin, in_end;
};

STATUS_MUST_CHECK enum status connection_init(struct connection *c, struct engine *e,
                                              const struct leat_conf *conf,
                                              const char *host, uint16_t port);
/* Requests that are still here are done with CLOSED first. */
void connection_release(struct connection *c);

/* The last HELLO came from another broker than the expected one. */
bool connection_is_misdirected(const struct connection *c);
/* Send later to this address; drops the old connection. */
void connection_move(struct connection *c, const char *host, uint16_t port);

/* Queue a request: `header` (a packed message) is copied, payload slices are shared (a
 * reference each). `owner` gets the answer through `done`. NO_MEMORY: nothing was queued,
 * FRAME_TOO_LARGE: and never can be. */
STATUS_MUST_CHECK enum status connection_send(struct connection *c, enum rpc_api api,
                                              uint16_t flags, struct bytes header,
                                              const struct slice *payload,
                                              size_t payload_count, int64_t expires_ms,
                                              void *owner, request_done_fn *done,
                                              struct request **out);

/* The broker may have seen some of it. */
bool request_is_begun(const struct request *r);

/* The owner does not care any more; `done` will not run. A request that was not yet begun
 * is not sent. True if the broker may have seen it. */
bool request_abandon(struct request *r);
