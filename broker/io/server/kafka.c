/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's language: frames of a length, a header (which request, in which version, whose
 * answer) and a body that proto/kafka knows. What cannot be understood has no answer:
 * the connection is closed, and that is what clients expect. */
#include "broker/core/kafka/kafka.h"
#include "broker/io/server/connection.h"
#include "broker/io/server/kafka_strip.h"
#include "broker/io/server/recognise.h"
#include "broker/io/server/session_kafka.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <string.h>

enum {
    LENGTH = 4,
    HEADER_MIN = 10, /* request, version, correlation id, length of the client's name */
    FRAME_MAX = 256 * 1024 * 1024, /* as frame.bytes.max at most */
    KEY_MAX = 1000,                /* what no key and no version will reach soon */
    VERSION_MAX = 100,
    /* Small requests move into their arena, so that one which is parked does not hold
     * the chunk it came in. */
    COPY_BELOW = 1024,
    /* What a request may decode into: names and small structures weigh more in memory
     * than on the wire. */
    ARENA_BYTES = 1024 * 1024,
    ARENA_FACTOR = 4,
    CALLS_MAX = 1024, /* a slow disk must not make slow those who send record by record */
    SCRATCH_KEPT = 256 * 1024,
};

/* A length that may be, a key and a version that may be. The native preface, HTTP and TLS
 * all begin with what would be a frame above the limit. */
static enum protocol_match kafka_match(const uint8_t *first, size_t len)
{
    if (first[0] > FRAME_MAX >> 24)
        return MATCH_NO;
    if (len < LENGTH + 4)
        return MATCH_MAYBE;
    return load_u32(first) >= HEADER_MIN && load_u32(first) <= FRAME_MAX &&
                   load_u16(first + LENGTH) <= KEY_MAX &&
                   load_u16(first + LENGTH + 2) <= VERSION_MAX
               ? MATCH_YES
               : MATCH_NO;
}

/* ---- requests ------------------------------------------------------------------------
 */

struct header {
    int16_t key, version;
    uint32_t correlation;
    struct bytes client_id;
};

static void read_header(struct reader *r, struct header *h)
{
    const struct kafka_api *api;
    int16_t len;

    h->key = read_i16(r);
    h->version = read_i16(r);
    h->correlation = read_u32(r);
    len = read_i16(r);
    h->client_id = read_bytes(r, len > 0 ? (size_t)len : 0);
    api = kafka_api(h->key);
    kafka_skip_tags(r,
                    api != NULL && h->version >= api->flexible && h->version <= api->max);
}

/* A name for logs and groups: what is not plain text stays outside. */
static void take_name(struct connection *c, struct bytes name)
{
    size_t len = name.len < CONNECTION_CLIENT_ID ? name.len : CONNECTION_CLIENT_ID - 1;
    char shown[CONNECTION_CLIENT_ID];

    if (c->client_id[0] != '\0')
        return;
    for (size_t i = 0; i < len; i++)
        shown[i] = name.data[i] >= ' ' && name.data[i] < 0x7F ? (char)name.data[i] : '?';
    shown[len] = '\0';
    connection_set_client_id(c, name, shown);
}

static void on_done(struct kafka_call *k)
{
    connection_answer(k->carrier);
}

static struct kafka_call *kafka_of(const struct call *call)
{
    return call->request.work;
}

/* Where the body lies for as long as the request lives. */
static bool keep_body(struct request *r, struct input in, struct bytes *body)
{
    uint8_t *copy;

    if (body->len >= COPY_BELOW) {
        r->payload = slice_of(in.chunk, body->data, body->len);
        return true;
    }
    copy = arena_alloc(&r->arena, body->len + 1);
    if (copy == NULL)
        return false;
    memcpy(copy, body->data, body->len);
    body->data = copy;
    return true;
}

/* Is it one of ours? A version of ApiVersions that we do not know is one, too: its answer
 * says which we do (KIP-511). */
static bool is_served(const struct header *h, const struct kafka_api *api)
{
    return api != NULL && kafka_is_served(h->key) &&
           (h->key == KAFKA_API_VERSIONS ||
            (h->version >= api->min && h->version <= api->max));
}

/* The call with its body, or why there is none. */
static const char *decode(struct call *call, const struct header *h, struct input in,
                          struct bytes body)
{
    const struct kafka_api *api = kafka_api(h->key);
    struct request *r = &call->request;
    struct kafka_call *k;
    void *decoded = NULL;
    bool known = h->version >= api->min && h->version <= api->max;

    k = arena_zalloc(&r->arena, sizeof *k);
    if (k == NULL || !keep_body(r, in, &body))
        return "no memory for the request";
    if (known && kafka_decode(api->request, h->version, body, &r->arena, &decoded))
        return "malformed request";
    k->carrier = r;
    k->api = api;
    k->version = known ? h->version : 0;
    k->body = decoded;
    k->done = on_done;
    r->work = k;
    return NULL;
}

/* librdkafka gives up a heartbeat after one interval, and its bindings have many names.
 * So only clients that are known to wait are told to report more often. */
static void kafka_note_software(struct connection *c, struct kafka_call *k)
{
    const struct kafka_api_versions_request *q = k->body;

    if (k->api->key == KAFKA_API_VERSIONS && k->version >= 3)
        c->bears_short_heartbeats =
            strcmp(q->client_software_name, "apache-kafka-java") == 0 ||
            strcmp(q->client_software_name, "kgo") == 0;
    k->keeps_heartbeat_interval = !c->bears_short_heartbeats;
}

static void ask(struct connection *c, struct input in, size_t bytes)
{
    struct reader r = reader_of(in.data + LENGTH, bytes - LENGTH);
    struct call *call;
    const char *why;
    struct header h;
    char text[96];

    read_header(&r, &h);
    if (r.failed) {
        connection_finish(c, "malformed request header");
        return;
    }
    take_name(c, h.client_id);
    if (!is_served(&h, kafka_api(h.key))) {
        snprintf(text, sizeof text, "Kafka request %d in version %d is not supported",
                 h.key, h.version);
        connection_finish(c, text);
        return;
    }
    call = connection_call(c);
    arena_init(&call->request.arena,
               connection_arena_bytes(c, ARENA_BYTES + ARENA_FACTOR * bytes));
    call->correlation = h.correlation;
    call->request.peer = -1;
    why = decode(call, &h, in, read_bytes(&r, reader_left(&r)));
    if (why != NULL) {
        connection_forget(c, call);
        connection_finish(c, why);
        return;
    }
    call->request.status = c->strip != NULL ? STATUS_MESSAGE_TOO_LARGE : STATUS_OK;
    kafka_note_software(c, kafka_of(call));
    connection_ask(c, call, bytes);
}

/* A message of a login that nothing is around but its length. */
static void ask_bare(struct connection *c, struct input in, size_t bytes)
{
    const struct bytes message = {in.data + LENGTH, bytes - LENGTH};
    struct call *call = connection_call(c);

    arena_init(&call->request.arena, ARENA_BYTES);
    if (session_wrap(call, message, on_done)) {
        connection_ask(c, call, bytes);
        return;
    }
    connection_forget(c, call);
    connection_finish(c, "no memory for the request");
}

static void kafka_hand_over(struct connection *c, struct call *call)
{
    call->request.arrived = c->set->now;
    if (c->session == NULL || !session_takes(c, call))
        kafka_request(c->set->o.node, kafka_of(call), c->set->now);
}

/* Batches stay in order at the node, and commits do. Sent one behind the other they need
 * not wait for the disk one by one. */
static int kafka_company(const struct call *call)
{
    const int key = kafka_of(call)->api->key;

    return key == KAFKA_PRODUCE || key == KAFKA_OFFSET_COMMIT ? key + 1 : COMPANY_NONE;
}

/* If FindCoordinator takes longer than its retry.backoff.ms, librdkafka fails its own
 * retry of a commit, discards the new coordinator, and asks again behind the next fetch.
 */
static void kafka_on_blocked(struct call *first)
{
    if (kafka_of(first)->api->key != KAFKA_FETCH)
        return;
    for (struct call *call = first; call != NULL; call = STAILQ_NEXT(call, turn))
        if (kafka_of(call)->api->key == KAFKA_FIND_COORDINATOR)
            kafka_fetch_end_wait(kafka_of(first));
}

/* `bytes`: without the length in front. False: the connection ends, or the request's key
 * has not arrived. Produce gets an error instead, or its client would repeat it. */
static bool kafka_admits_size(struct connection *c, struct input in, size_t bytes)
{
    const char *setting = "frame.bytes.max";
    char why[96];

    if (c->state < CONNECTION_OPEN && bytes > connection_greeting_bytes_max(c)) {
        connection_finish(
            c, "a request before authentication is too large; a token may have 32 KiB");
        return false;
    }
    if (bytes <= c->set->frame_max) {
        if (c->strip != NULL || bytes <= connection_request_bytes_max(c, &setting))
            return true;
        if (in.len < LENGTH + 4)
            return false;
        memory_note_refusal(c->set->account, MEMORY_REQUESTS);
        if (load_u16(in.data + LENGTH) == KAFKA_PRODUCE) {
            c->strip = must_zalloc(sizeof *c->strip);
            return true;
        }
    }
    snprintf(why, sizeof why, "a request is larger than %s: %zu bytes", setting, bytes);
    connection_finish(c, why);
    return false;
}

static size_t kafka_take(struct connection *c, struct input in, size_t *whole)
{
    const bool is_bare = c->session != NULL && c->session->is_bare;
    const char *refusal;
    size_t bytes, dropped;

    /* The last places are kept for the brokers, which speak the other language. */
    if (c->state == CONNECTION_NEW &&
        (refusal = connection_admission_refusal(c)) != NULL) {
        connection_finish(c, refusal);
        return 0;
    }
    if (c->state == CONNECTION_NEW)
        c->state = c->session != NULL ? CONNECTION_GREETING : CONNECTION_OPEN;
    if (in.len < LENGTH)
        return 0;
    bytes = LENGTH + (size_t)load_u32(in.data);
    if (bytes < LENGTH + HEADER_MIN && !is_bare) {
        connection_finish(c, "a request is shorter than a request header");
        return 0;
    }
    if (!kafka_admits_size(c, in, bytes - LENGTH))
        return 0;
    if (c->strip != NULL &&
        (dropped = kafka_strip_records(c->strip, c->in->data + c->in_begin, in.len)) > 0)
        return dropped;
    if (in.len < bytes) {
        *whole = c->strip != NULL ? MEMORY_SMALL_BYTES : bytes;
        if (in.len >= *whole)
            connection_finish(c, "a request is larger than what memory.limit allows");
        return 0;
    }
    (is_bare ? ask_bare : ask)(c, in, bytes);
    if (c->strip != NULL) /* later requests must not overtake the refused batches */
        connection_finish(c, "a request is larger than what memory.limit allows");
    return bytes;
}

/* ---- answers -------------------------------------------------------------------------
 */

static void put_bare(struct connection *c, const struct kafka_call *k)
{
    const struct kafka_sasl_authenticate_response *a = k->answer;

    store_u32(output_reserve(&c->out, LENGTH), (uint32_t)a->auth_bytes.len);
    output_bytes(&c->out, a->auth_bytes.data, a->auth_bytes.len);
}

/* Small pieces are copied, records are sent from where they lie. */
static void put(struct connection *c, const struct kafka_writer *w)
{
    const uint8_t *from = w->out.data;
    size_t at = 0;

    for (size_t i = 0; i < w->splice_count; i++) {
        const struct kafka_splice *s = &w->splices[i];

        output_bytes(&c->out, from + at, s->at - at);
        at = s->at;
        for (size_t j = 0; j < s->records->slice_count; j++)
            output_slice(&c->out, &s->records->slices[j]);
    }
    output_bytes(&c->out, from + at, w->out.len - at);
}

static void kafka_put_answer(struct connection *c, struct call *call)
{
    const struct kafka_call *k = kafka_of(call);
    struct kafka_writer w = {.out = c->set->scratch, .arena = &call->request.arena};

    if (k->hang_up != NULL) {
        connection_hang_up(c, k->hang_up);
        return;
    }
    if (k->silent)
        return;
    if (k->version == KAFKA_BARE) {
        put_bare(c, k);
        return;
    }
    if (k->api->key == KAFKA_FETCH)
        c->fetch_session_id =
            ((const struct kafka_fetch_response *)k->answer)->session_id;
    if (call->throttle_ms > 0)
        kafka_throttle(k->api->response, k->answer, call->throttle_ms);
    w.out.len = 0;
    write_u32(&w.out, 0);
    write_u32(&w.out, call->correlation);
    /* Who asks for versions does not know yet whether we know tags. */
    if (k->version >= k->api->flexible && k->api->key != KAFKA_API_VERSIONS)
        write_u8(&w.out, 0);
    kafka_encode(k->api->response, k->version, k->answer, &w);
    if (w.out.failed) {
        connection_hang_up(c, "no memory for the response");
    } else {
        store_u32(w.out.data, (uint32_t)(w.out.len + w.spliced - LENGTH));
        put(c, &w);
    }
    c->set->scratch = w.out;
    if (w.out.failed || w.out.capacity > SCRATCH_KEPT)
        writer_release(&c->set->scratch);
}

static void kafka_forget(struct call *call)
{
    if (kafka_of(call) != NULL)
        kafka_release(kafka_of(call));
}

const struct protocol kafka_protocol = {
    .name = "kafka",
    .match = kafka_match,
    .take = kafka_take,
    .answer = kafka_put_answer,
    .release = kafka_forget,
    .ask = kafka_hand_over,
    .company = kafka_company,
    .on_blocked = kafka_on_blocked,
    .calls_max = CALLS_MAX,
};
