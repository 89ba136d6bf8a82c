/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "broker/core/quorum/records.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/build.h"
#include "proto/rpc/metadata.pb-c.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MAX_MS = 10000, DISK_MS = 30 };

static void scripted_on_call(struct wire *wire, struct peer_call *call)
{
    struct scripted *s = container_of(wire, struct scripted, wire);
    struct scripted_call *c = must_zalloc(sizeof *c);

    c->call = call;
    c->packed = writer_growing();
    rpc_pack(call->header, &c->packed);
    TAILQ_INSERT_HEAD(&s->calls, c, link);
}

static void scripted_on_committed(void *ctx, int64_t offset, struct bytes record)
{
}

static void scripted_on_leader_changed(void *ctx)
{
}

static void scripted_on_replaced(void *ctx, struct image *before)
{
    ((struct scripted *)ctx)->snapshots_installed++;
}

static void scripted_on_fatal(void *ctx, enum status status, const char *what)
{
    ((struct scripted *)ctx)->failures++;
}

static void scripted_on_log(void *ctx, int level, const char *event, const char *text)
{
    struct scripted *s = ctx;
    const size_t used = strlen(s->log);

    snprintf(s->log + used, sizeof s->log - used, "%s\n", text);
}

static void scripted_on_conflict(void *ctx, const char *detail)
{
    ((struct scripted *)ctx)->conflicts++;
}

static void scripted_on_durable(void *ctx, struct log *log)
{
    struct scripted *s = ctx;

    if (s->quorum != NULL && log == quorum_log(s->quorum))
        quorum_durable(s->quorum, s->now);
}

static void scripted_on_store_failed(void *ctx, enum status status, const char *what)
{
    CHECK(false);
}

bool scripted_logged(struct scripted *s, const char *text)
{
    const bool found = strstr(s->log, text) != NULL;

    s->log[0] = '\0';
    return found;
}

struct raft_key scripted_key(int32_t node_id)
{
    struct raft_key key = {.node_id = node_id};

    store_u32(key.directory.id, node_id != 0 ? (uint32_t)node_id : UINT32_MAX);
    return key;
}

struct voter scripted_voter(int32_t node_id)
{
    return (struct voter){node_id,
                          scripted_key(node_id).directory,
                          {.host = "host", .port = (uint16_t)(9000 + node_id)}};
}

enum status scripted_start(struct scripted *s, char why[static 256])
{
    struct store_options options = store_options_default;
    struct store_recovery recovery;
    enum status st;

    options.journal_file_bytes = 2 * JOURNAL_BUFFER;
    options.reserve_bytes = 0;
    options.on_durable = scripted_on_durable;
    options.on_failed = scripted_on_store_failed;
    options.ctx = s;
    CHECK(!store_recover(s->options.disk, &recovery, why));
    CHECK(!store_open(&s->options.store, s->options.disk, &options));
    image_init(&s->image);
    simdisk_fail(s->sim, DISK_READ, s->reads_fail ? 100 : 0, STATUS_IO);
    st = quorum_open(&s->quorum, &s->options, s->now, why);
    simdisk_fail(s->sim, DISK_READ, 0, STATUS_IO);
    if (st) {
        CHECK(!store_close(s->options.store));
        image_release(&s->image);
    }
    return st;
}

struct scripted *scripted_new(unsigned voters)
{
    struct scripted *s = must_zalloc(sizeof *s);
    char why[256];

    s->sim = simdisk_new(&(struct simdisk_options){.seed = 1, .patience = 1});
    s->now = (struct instant){1000, 1700000000000};
    s->arena_limit = SIZE_MAX;
    s->wire = (struct wire){.call = scripted_on_call};
    s->node.o.wire = &s->wire;
    s->node.o.metrics = &s->metrics;
    arena_init(&s->arena, 0);
    TAILQ_INIT(&s->calls);
    TAILQ_INIT(&s->requests);
    for (int32_t id = 1; id <= (int32_t)voters; id++)
        s->voters[id - 1] = (struct voter){.node_id = id, .at = scripted_voter(id).at};
    s->options = (struct quorum_options){
        .disk = simdisk_disk(s->sim),
        .wire = &s->wire,
        .image = &s->image,
        .node_id = 1,
        .directory = scripted_key(1).directory,
        .at = scripted_voter(1).at,
        .level = SCRIPTED_LEVEL,
        .first_level = 1,
        .bootstrap = s->voters,
        .bootstrap_count = voters,
        .times = {.fetch_timeout = SCRIPTED_FETCH_TIMEOUT_MS,
                  .election_timeout = 300,
                  .fetch_wait = 200,
                  .request_timeout = 600},
        .committed = scripted_on_committed,
        .replaced = scripted_on_replaced,
        .leader_changed = scripted_on_leader_changed,
        .on_conflict = scripted_on_conflict,
        .fatal = scripted_on_fatal,
        .on_log = scripted_on_log,
        .ctx = s,
    };
    prng_init(&s->options.random, 1);
    CHECK(!scripted_start(s, why));
    return s;
}

static void scripted_end_call(struct scripted *s, struct scripted_call *c,
                              enum status status)
{
    TAILQ_REMOVE(&s->calls, c, link);
    c->call->status = status;
    c->call->message = "";
    c->call->done(c->call);
    writer_release(&c->packed);
    free(c);
}

void scripted_stop(struct scripted *s)
{
    struct scripted_call *next;

    quorum_stop(s->quorum, s->now);
    for (struct scripted_call *c = TAILQ_FIRST(&s->calls); c != NULL; c = next) {
        next = TAILQ_NEXT(c, link);
        scripted_end_call(s, c, STATUS_CLOSED);
    }
    quorum_close(s->quorum);
    s->quorum = NULL;
    CHECK(!store_close(s->options.store));
    image_release(&s->image);
}

void scripted_free(struct scripted *s)
{
    struct scripted_request *r;

    if (s->quorum != NULL)
        scripted_stop(s);
    TAILQ_FOREACH (r, &s->requests, link) {
        CHECK(r->done);
        for (size_t i = 0; i < r->request.slice_count; i++)
            slice_release(&r->request.slices[i]);
        arena_release(&r->request.arena);
    }
    arena_release(&s->arena);
    simdisk_free(s->sim);
    free(s);
}

static void scripted_refuse_probes(struct scripted *s)
{
    struct scripted_call *next;

    if (s->keeps_probes || log_end(quorum_log(s->quorum)) > 0)
        return;
    for (struct scripted_call *c = TAILQ_FIRST(&s->calls); c != NULL; c = next) {
        next = TAILQ_NEXT(c, link);
        if (c->call->api == RPC_DESCRIBE_QUORUM)
            scripted_end_call(s, c, STATUS_REFUSED);
    }
}

void scripted_run_ms(struct scripted *s, int64_t ms)
{
    while (ms-- > 0) {
        s->now.mono_ms++;
        s->now.wall_ms++;
        s->node.now = s->now;
        disk_poll(s->options.disk, false);
        quorum_tick(s->quorum, s->now);
        scripted_refuse_probes(s);
        quorum_turn(s->quorum, s->now);
        store_turn_end(s->options.store);
    }
}

static struct scripted_call *scripted_find_call(struct scripted *s, enum rpc_api api)
{
    struct scripted_call *c;

    TAILQ_FOREACH (c, &s->calls, link)
        if (c->call->api == api)
            return c;
    return NULL;
}

const void *scripted_asked(struct scripted *s, enum rpc_api api)
{
    const struct scripted_call *c = scripted_find_call(s, api);
    ProtobufCMessage *header = NULL;

    if (c != NULL)
        CHECK(!rpc_unpack(rpc_api_row((uint16_t)api)->request,
                          (struct bytes){c->packed.data, c->packed.len}, &s->arena,
                          &header));
    return header;
}

const void *scripted_await(struct scripted *s, enum rpc_api api)
{
    for (int ms = 0; scripted_find_call(s, api) == NULL; ms++) {
        CHECK(ms < WAIT_MAX_MS);
        scripted_run_ms(s, 1);
    }
    return scripted_asked(s, api);
}

void scripted_reply_packed(struct scripted *s, enum rpc_api api, struct bytes answer,
                           struct bytes payload)
{
    struct buf *buf = buf_new(payload.len + 1);
    struct scripted_call *c;

    scripted_await(s, api);
    c = scripted_find_call(s, api);
    if (payload.len > 0)
        memcpy(buf->data, payload.data, payload.len);
    c->call->answer = answer;
    c->call->payload = (struct slice){.buf = buf, .data = buf->data, .len = payload.len};
    scripted_end_call(s, c, STATUS_OK);
    buf_unref(buf);
    scripted_run_ms(s, 1);
}

struct bytes scripted_keep(struct scripted *s, struct writer *w)
{
    const struct bytes kept = {(uint8_t *)arena_text(&s->arena, w->data, w->len), w->len};

    writer_release(w);
    return kept;
}

static struct bytes scripted_pack(struct scripted *s, const ProtobufCMessage *message)
{
    struct writer packed = writer_growing();

    rpc_pack(message, &packed);
    return scripted_keep(s, &packed);
}

void scripted_reply(struct scripted *s, enum rpc_api api, const ProtobufCMessage *answer,
                    struct bytes payload)
{
    scripted_reply_packed(s, api, scripted_pack(s, answer), payload);
}

static void scripted_on_finished(struct request *request)
{
    struct scripted_request *r = container_of(request, struct scripted_request, request);

    CHECK(!r->done);
    r->done = true;
}

struct scripted_request *scripted_send(struct scripted *s, int32_t from, enum rpc_api api,
                                       const ProtobufCMessage *header)
{
    struct scripted_request *sent = arena_zalloc(&s->arena, sizeof *sent);
    struct request *r = &sent->request;
    ProtobufCMessage *copy;

    r->row = rpc_api_row((uint16_t)api);
    CHECK(!rpc_unpack(r->row->request, scripted_pack(s, header), &s->arena, &copy));
    arena_init(&r->arena, s->arena_limit == SIZE_MAX ? 0 : s->arena_limit + 1);
    r->header = copy;
    r->client_id = "test";
    r->host = "elsewhere";
    r->peer = from;
    r->node = &s->node;
    r->arrived = s->now;
    r->finished = scripted_on_finished;
    TAILQ_INSERT_TAIL(&s->requests, sent, link);
    quorum_request(s->quorum, r, s->now);
    return sent;
}

struct request *scripted_finish(struct scripted *s, struct scripted_request *r)
{
    for (int ms = 0; !r->done; ms++) {
        CHECK(ms < WAIT_MAX_MS);
        scripted_run_ms(s, 1);
    }
    return &r->request;
}

struct request *scripted_ask(struct scripted *s, int32_t from, enum rpc_api api,
                             const ProtobufCMessage *header)
{
    return scripted_finish(s, scripted_send(s, from, api, header));
}

Leat__QuorumFetchRequest *scripted_fetch_request(struct scripted *s, int32_t from)
{
    struct {
        Leat__QuorumFetchRequest fetch;
        Leat__QuorumNode node;
        struct raft_key key;
    } *all = arena_alloc(&s->arena, sizeof *all);
    Leat__QuorumFetchRequest *f = &all->fetch;

    all->key = scripted_key(from);
    all->node = node_of(&all->key);
    leat__quorum_fetch_request__init(f);
    f->replica = &all->node;
    f->epoch = quorum_epoch(s->quorum);
    f->offset = log_end(quorum_log(s->quorum));
    f->last_epoch = s->quorum->raft.tail_epoch;
    f->high_watermark = quorum_high_watermark(s->quorum);
    f->host = "host";
    f->port = scripted_voter(from).at.port;
    f->level = SCRIPTED_LEVEL;
    return f;
}

void scripted_follow(struct scripted *s, int32_t leader, int32_t epoch)
{
    const struct raft_key key = scripted_key(leader);
    Leat__QuorumNode node = node_of(&key);
    Leat__BeginEpochRequest b = LEAT__BEGIN_EPOCH_REQUEST__INIT;

    b.epoch = epoch;
    b.leader = &node;
    b.host = "host";
    b.port = scripted_voter(leader).at.port;
    CHECK(!scripted_ask(s, leader, RPC_BEGIN_EPOCH, &b.base)->status);
    scripted_run_ms(s, 1);
}

void scripted_elect(struct scripted *s)
{
    Leat__VoteResponse granted = LEAT__VOTE_RESPONSE__INIT;

    granted.granted = true;
    for (int ms = 0; s->quorum->raft.role != RAFT_LEADER; ms++) {
        CHECK(ms < WAIT_MAX_MS);
        if (scripted_find_call(s, RPC_VOTE) != NULL)
            scripted_reply(s, RPC_VOTE, &granted.base, (struct bytes){0});
        else
            scripted_run_ms(s, 1);
    }
    scripted_run_ms(s, DISK_MS);
}

void scripted_replicate(struct scripted *s, int32_t last)
{
    int64_t end;

    do {
        end = log_end(quorum_log(s->quorum));
        for (int32_t id = 2; id <= last; id++)
            scripted_ask(s, id, RPC_QUORUM_FETCH, &scripted_fetch_request(s, id)->base);
        scripted_run_ms(s, DISK_MS);
    } while (end < log_end(quorum_log(s->quorum)));
    CHECK(quorum_high_watermark(s->quorum) == end);
}

void scripted_register(struct scripted *s, int32_t node_id, int32_t last)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Broker broker = LEAT__METADATA__BROKER__INIT;
    struct voter v = scripted_voter(node_id);
    struct bytes record;

    broker.node_id = node_id;
    broker.directory_id = (ProtobufCBinaryData){UUID_BYTES, v.directory.id};
    broker.incarnation = broker.directory_id;
    broker.host = v.at.host;
    broker.port = v.at.port;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER;
    r.broker = &broker;
    record = scripted_pack(s, &r.base);
    append_all(s->quorum, &record, 1);
    scripted_replicate(s, last);
}

struct bytes scripted_batch(struct scripted *s, int64_t offset, int32_t epoch,
                            struct bytes record)
{
    struct writer copy = writer_growing();
    struct build build;
    struct bytes batch;

    build_init(&build);
    build_begin(&build);
    build_add(&build, s->now.wall_ms, (struct bytes){0}, record, NULL, 0);
    CHECK(!build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &batch));
    write_bytes(&copy, batch.data, batch.len);
    build_release(&build);
    batch_stamp(copy.data, offset, epoch);
    return scripted_keep(s, &copy);
}

struct bytes scripted_leader_record(struct scripted *s, int32_t epoch)
{
    struct writer record = writer_growing();

    leader_change_pack(&record, 2, epoch, (uint64_t)epoch);
    return scripted_keep(s, &record);
}

struct bytes scripted_level_record(struct scripted *s, int level)
{
    struct writer record = writer_growing();

    level_pack(&record, level);
    return scripted_keep(s, &record);
}
