/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/broker.h"

#include "broker/core/gateway/call.h"
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MQTT_STOP_STEPS = 4 }; /* delays in a row that a call may have at a stop */
enum { QUIET_TURNS = 48, TURNS_MAX = 20000, MILLION = 1000000 };

/* A question of this broker to another one; dies with the process. */
struct question {
    struct ask ask;
    struct peer_call *call;
    struct sim_broker *owner;
    struct sim_shard *shard;
    unsigned life;
};

struct instant sim_broker_now(const struct sim_broker *b)
{
    moment mono = b->world->now + b->world->now / MILLION * b->drift_ppm;

    return (struct instant){1000000 + mono / MILLISECOND,
                            SIM_FIRST_WALL_MS + (mono + b->wall_offset) / MILLISECOND};
}

/* The moment at which this broker's clock will say `mono_ms`. */
static moment moment_of(const struct sim_broker *b, int64_t mono_ms)
{
    moment mono = (mono_ms - 1000000) * MILLISECOND;

    return mono / (MILLION + b->drift_ppm) * MILLION + MILLISECOND;
}

static void wake(struct sim_broker *b, moment in)
{
    moment at = b->world->now + in;

    if (b->life != BROKER_UP)
        return;
    if (!world_is_set(&b->turn) || b->turn.node.at_ms >> 10 > at)
        world_set(b->world, &b->turn, at);
}

static void wake_soon(struct sim_broker *b)
{
    wake(b, 2 * MICROSECOND + (moment)prng_below(&b->random, 30) * MICROSECOND);
}

/* ---- the wire ------------------------------------------------------------------------
 */

static void answer(struct wire *wire, struct request *r)
{
    struct sim_shard *s = container_of(wire, struct sim_shard, wire);
    struct sim_broker *b = s->owner;

    door_leave(&s->door, r);
    CHECK(b->in_server > 0);
    b->in_server--;
    b->asked[r->row->api]--;
    /* What is true when it is promised may not be any more at the turn's end: the same
     * turn can bring another leader, or take the topic away. */
    if ((r->row->api == RPC_PRODUCE || r->row->api == RPC_FETCH ||
         (r->row->api == RPC_RELAY && b->swarm->http)) &&
        !r->status)
        b->hooks->promises(b->hooks->ctx, b);
    if (r->row->api == RPC_VOTE)
        b->hooks->voted(b->hooks->ctx, b, r);
    net_answer(b->net, r);
}

static void post(struct wire *wire, unsigned shard, struct errand *e)
{
    struct sim_broker *b = container_of(wire, struct sim_shard, wire)->owner;
    struct sim_shard *to = &b->shards[shard];

    e->link = NULL;
    *to->inbox_last = e;
    to->inbox_last = &e->link;
    wake_soon(b);
}

static void on_answered(struct ask *a)
{
    struct question *q = container_of(a, struct question, ask);
    struct peer_call *c = q->call;
    struct sim_broker *b = q->owner;
    struct slice payload = {0};

    if (q->life != b->lives || b->life == BROKER_DOWN) {
        free(q);
        return;
    }
    if (a->payload.len > 0) {
        struct buf *copy = buf_new(a->payload.len);

        CHECK(copy != NULL);
        memcpy(copy->data, a->payload.data, a->payload.len);
        payload = slice_of(copy, copy->data, a->payload.len);
        buf_unref(copy);
    }
    if (!a->status)
        b->contact_at = b->world->now;
    if (!b->stopping)
        node_tick(q->shard->node, sim_broker_now(b));
    c->status = a->status;
    c->message = "";
    c->answer = a->answer;
    c->payload = payload;
    c->moving_ms = a->moving_ms;
    c->done(c);
    slice_release(&payload);
    free(q);
    wake_soon(b);
}

/* As broker/io/peer/peers.c has it: such calls have a connection of their own. */
static bool moves_much(enum rpc_api api)
{
    return api == RPC_REPLICA_FETCH || api == RPC_FETCH_SNAPSHOT;
}

/* Brokers call by number; a first contact names a port, which is the number, too. */
static void call(struct wire *wire, struct peer_call *c)
{
    struct sim_shard *s = container_of(wire, struct sim_shard, wire);
    struct question *q = must_zalloc(sizeof *q);
    int32_t to = c->to >= 0 ? sim_number(c->to) + 1 : c->at.port - 9000;

    CHECK(to >= 1 && to <= BROKERS_MAX);
    q->call = c;
    q->owner = s->owner;
    q->shard = s;
    q->life = s->owner->lives;
    q->ask.api = c->api;
    q->ask.timeout_ms = c->timeout_ms;
    q->ask.done = on_answered;
    net_ask(s->owner->net, s->owner->number, to - 1,
            (unsigned)(s - s->owner->shards) + (moves_much(c->api) ? SIM_SHARDS : 0),
            &q->ask, c->header, c->request_payload);
}

static bool allow(struct wire *wire, struct allowance *a)
{
    struct sim_shard *s = container_of(wire, struct sim_shard, wire);

    return door_allow(&s->door, a, sim_broker_now(s->owner).mono_ms);
}

static void on_failed(void *ctx, enum status status, const char *what)
{
    struct sim_broker *b = ctx;

    (void)what;
    note(b->world, b->number + 1, "failed", (int64_t)status, 0, 0);
    b->failed = true;
}

static void on_log(void *ctx, int level, const char *event, const char *text)
{
    struct sim_broker *b = ctx;

    note(b->world, b->number + 1, event, level, 0, 0);
    if (b->world->loud)
        printf("%*s%s\n", 33, "", text);
    if (b->hooks->logged != NULL)
        b->hooks->logged(b->hooks->ctx, b, level, event, text);
}

/* The identity is written at once, and the process may die before it uses the format. */
static void on_format(void *ctx, unsigned format)
{
    struct sim_broker *b = ctx;

    b->format = format;
    b->format_raised = true;
}

/* ---- turns ---------------------------------------------------------------------------
 */

static uint64_t sim_broker_volume_now_us(const struct sim_broker *b)
{
    return b->swarm->volume > 0 ? (uint64_t)(b->world->now / MICROSECOND) : 0;
}

/* Until the disk is polled again. */
static moment sim_broker_disk_delay(struct sim_broker *b)
{
    const struct simdisk_counts *counts = simdisk_counts(b->disk), charged = b->charged;
    const moment usual = b->swarm->disk_us * MICROSECOND;
    const uint64_t now_us = sim_broker_volume_now_us(b);

    if (b->swarm->volume == 0)
        return usual / 2 + chance_range(&b->random, 0, usual);
    b->charged = *counts;
    return MICROSECOND *
           (moment)(volume_due_us(&b->volume, counts->transfers - charged.transfers,
                                  counts->transferred_bytes - charged.transferred_bytes,
                                  now_us) -
                    now_us);
}

/* A start takes no virtual time, so its operations would queue behind it, at a volume's
 * rate and with small thresholds for a minute. A few seconds' worth are kept. */
static void sim_broker_limit_start_charge(struct sim_broker *b)
{
    enum { TRANSFERS_MAX = 5000 };
    const uint64_t transfers = simdisk_counts(b->disk)->transfers;

    if (transfers - b->charged.transfers > TRANSFERS_MAX)
        b->charged.transfers = transfers - TRANSFERS_MAX;
}

static void sim_shard_end_turn(struct sim_shard *s, struct instant now)
{
    const int64_t now_us = (int64_t)sim_broker_volume_now_us(s->owner);
    const int64_t until_us =
        s->owner->swarm->volume > 0 ? node_hold(s->node, &s->hold, now_us) : 0;

    if (until_us > 0)
        wake(s->owner, (until_us - now_us) * MICROSECOND);
    node_turn_end(s->node, now);
}

static void sleep_well(struct sim_broker *b)
{
    int64_t deadline = INT64_MAX;

    for (int64_t i = 0; i < b->swarm->shards; i++)
        if (node_deadline(b->shards[i].node) < deadline)
            deadline = node_deadline(b->shards[i].node);
    for (int64_t i = 0; i < b->swarm->shards; i++) {
        const int64_t due_ms =
            memory_deadline(node_memory(b->shards[i].node), sim_broker_now(b).mono_ms);

        deadline = due_ms < deadline ? due_ms : deadline;
    }
    if (deadline < INT64_MAX / 4) {
        moment at = moment_of(b, deadline);

        wake(b, at - b->world->now < 50 * MICROSECOND ? 50 * MICROSECOND
                                                      : at - b->world->now);
    }
    if (simdisk_pending(b->disk) > 0 && !world_is_set(&b->disk_ready)) {
        const moment in = sim_broker_disk_delay(b);
        /* A volume's queue can be seconds long, and the fault must not outlast its end.
         */
        const moment more = in * (b->disk_slow > 0 ? b->disk_slow - 1 : 0);

        world_set(b->world, &b->disk_ready,
                  b->world->now + in + (more < 2 * SECOND ? more : 2 * SECOND));
    }
    if (disk_is_short(simdisk_disk(b->disk)) && !world_is_set(&b->disk_ready))
        world_set(b->world, &b->disk_ready, b->world->now + 10 * MILLISECOND);
}

static bool run_errands(struct sim_broker *b)
{
    const struct instant now = sim_broker_now(b);
    bool ran = false;

    for (int64_t i = 0; i < b->swarm->shards; i++) {
        struct sim_shard *s = &b->shards[i];

        while (s->inbox != NULL) {
            struct errand *e = s->inbox;

            s->inbox = e->link;
            if (s->inbox == NULL)
                s->inbox_last = &s->inbox;
            node_errand(s->node, e, now);
            ran = true;
        }
    }
    return ran;
}

static void turn(struct sim_broker *b)
{
    const struct instant now = sim_broker_now(b);

    simdisk_clock(b->disk, now.wall_ms);
    simdisk_set_time_us(sim_broker_volume_now_us(b));
    run_errands(b);
    for (int64_t i = 0; i < b->swarm->shards && b->format_raised; i++)
        node_raise_format(b->shards[i].node, b->format);
    b->format_raised = false;
    if (b->hooks->serves != NULL)
        b->hooks->serves(b->hooks->ctx, b, now);
    for (int64_t i = 0; i < b->swarm->shards; i++) {
        node_tick(b->shards[i].node, now);
        door_turn(&b->shards[i].door, now.mono_ms);
        sim_shard_end_turn(&b->shards[i], now);
    }
}

static moment back_soon(struct sim_broker *b)
{
    return chance_log(&b->random, 50, 4000) * MILLISECOND;
}

static bool is_swept(const struct sim_broker *b)
{
    return b->number == 0 && b->swarm->crash_op > 0;
}

static enum simdisk_crash_kind crash_kind(struct sim_broker *b)
{
    bool power = simdisk_is_dead(b->disk) &&
                 (is_swept(b) ? b->swarm->crash_how >= 3 : chance_one_in(&b->random, 2));

    return power ? SIMDISK_POWER : SIMDISK_PROCESS;
}

/* Every other crash of a sweep has an echo in the recovery from it. */
static void plan_crash(struct sim_broker *b)
{
    const enum simdisk_moment how = (enum simdisk_moment)(b->swarm->crash_how % 3);
    const uint64_t op = (uint64_t)b->swarm->crash_op;

    if (is_swept(b) && b->lives == 1)
        sim_broker_ambush(b, op - 1, how);
    if (is_swept(b) && b->lives == 2 && op % 2 == 1)
        sim_broker_ambush(b, op / 2 % 61, how);
}

static void close_down(struct sim_broker *b);

/* True once all MQTT clients have saved their sessions. */
static bool drain_mqtt(struct sim_broker *b)
{
    bool is_drained = true;

    for (int64_t i = 0; b->swarm->mqtt > 0 && i < b->swarm->shards; i++)
        is_drained &= mqtt_drain(b->shards[i].node);
    return is_drained;
}

static void end_turn(struct sim_broker *b)
{
    if (b->failed || simdisk_is_dead(b->disk)) {
        sim_broker_kill(b, crash_kind(b), back_soon(b));
        return;
    }
    b->hooks->turned(b->hooks->ctx, b);
    if (b->leaving && drain_mqtt(b) && node_may_stop(b->shards[0].node))
        close_down(b);
    else
        sleep_well(b);
}

static void on_turn(struct event *e)
{
    struct sim_broker *b = container_of(e, struct sim_broker, turn);

    turn(b);
    end_turn(b);
}

static void on_disk(struct event *e)
{
    struct sim_broker *b = container_of(e, struct sim_broker, disk_ready);

    if (b->life == BROKER_UP) {
        for (int64_t i = 0; i < b->swarm->shards; i++)
            node_clock(b->shards[i].node, sim_broker_now(b));
        world_pass(b->world, b->number + 1, b->number + 1, "disk", "done");
        simdisk_set_time_us(sim_broker_volume_now_us(b));
        disk_poll(simdisk_disk(b->disk), false);
    }
    if (b->life != BROKER_UP)
        return;
    turn(b);
    end_turn(b);
}

void sim_broker_deliver(struct sim_broker *b, unsigned way, struct request *r)
{
    struct sim_shard *s = &b->shards[way % (unsigned)b->swarm->shards];

    CHECK(b->life == BROKER_UP);
    if (r->peer >= 0)
        b->contact_at = b->world->now;
    r->arrived = sim_broker_now(b);
    door_arrive(&s->door, r, r->arrived.mono_ms);
    wake_soon(b);
}

static void admit(struct door *d, struct request *r)
{
    struct sim_shard *s = container_of(d, struct sim_shard, door);
    net_front_end *front_end = net_front_end_of(r);

    s->owner->in_server++;
    s->owner->asked[r->row->api]++;
    (front_end != NULL ? front_end : node_request)(s->node, r, sim_broker_now(s->owner));
}

/* ---- life ----------------------------------------------------------------------------
 */

static size_t first_voters(const struct sim_broker *b, struct voter *voters)
{
    for (int64_t i = 0; i < b->swarm->voters; i++) {
        voters[i] = (struct voter){.node_id = sim_id(i)};
        snprintf(voters[i].at.host, sizeof voters[i].at.host, "broker-%d", (int)i + 1);
        voters[i].at.port = (uint16_t)(9001 + i);
    }
    return b->swarm->brokers == 1 ? 0 : (size_t)b->swarm->voters;
}

static void sim_broker_on_memory(void *ctx)
{
    wake_soon(ctx);
}

static enum status open_nodes(struct sim_broker *b, bool doubtful, char why[static 256])
{
    struct voter *voters = must_zalloc(sizeof *voters * BROKERS_MAX);
    const size_t voter_count = first_voters(b, voters);
    const struct uuid incarnation = uuid_random(&b->random);
    const uint64_t seed = prng_next(&b->random);
    const uint64_t bulk_bytes = seed % 4 == 0 ? 0 : 1 + seed % 8192;
    const struct uuid old = {{0, 0, 0, LEVEL_OLDEST}}, young = {{1, 2, 3}};

    for (int64_t i = 0; i < b->swarm->shards; i++) {
        struct sim_shard *s = &b->shards[i];
        struct node_options o = {
            .config = b->config,
            .cluster_id = b->swarm->old ? old : young,
            .node_id = sim_id(b->number),
            .shard = (unsigned)i,
            .shards = (unsigned)b->swarm->shards,
            .directory = b->directory,
            .incarnation = incarnation,
            .rack = "",
            .doubtful = doubtful,
            .bootstrap = voters,
            .bootstrap_count = voter_count,
            .format = b->format,
            .bulk_bytes =
                b->swarm->bulk_bytes > 0 ? (uint64_t)b->swarm->bulk_bytes : bulk_bytes,
            .seed = seed,
            .memory = b->memory->account,
            .disk = simdisk_disk(b->disk),
            .wire = &s->wire,
            .metrics = s->metrics = must_zalloc(sizeof *s->metrics),
            .on_failed = on_failed,
            .on_log = on_log,
            .on_format = on_format,
            .ctx = b,
        };
        struct endpoint *at = &o.listeners.list[0].at;
        const struct image *source = i == 0 ? NULL : node_image(b->shards[0].node);
        enum status st;

        snprintf(at->host, sizeof at->host, "broker-%d", b->number + 1);
        at->port = (uint16_t)(9001 + b->number);
        o.listeners.count = 1;
        s->wire = (struct wire){answer, post, call, allow, true};
        s->door = (struct door){
            .net = b->net, .memory = b->memory, .shard = (unsigned)i, .admit = admit};
        door_open(&s->door);
        memory_set_wake(memory_account_shard(o.memory, o.shard), sim_broker_on_memory, b);
        s->owner = b;
        s->inbox = NULL;
        s->inbox_last = &s->inbox;
        st = node_open(&s->node, &o, source, sim_broker_now(b), why);
        if (st)
            return st;
    }
    return STATUS_OK;
}

static void come_back(struct event *e)
{
    sim_broker_start(container_of(e, struct sim_broker, comeback));
}

/* What was durable is damaged: it says so and changes nothing, and its operator replaces
 * the disk. A damaged number of a format may look like one of a later Leat. */
static bool refuses_damage(enum status st, const char *why)
{
    return (st == STATUS_CORRUPT || st == STATUS_UNSUPPORTED_VERSION) && why[0] != '\0';
}

void sim_broker_start(struct sim_broker *b)
{
    const uint64_t errors = simdisk_counts(b->disk)->errors;
    struct store_recovery recovery;
    char why[256] = "";
    enum status st;

    if (b->life != BROKER_DOWN)
        return;
    world_unset(b->world, &b->comeback);
    if (simdisk_has_late_write(b->disk) && !PLANT(64)) { /* as data_dir_open waits */
        world_set(b->world, &b->comeback, b->world->now + 50 * MILLISECOND);
        return;
    }
    b->failed = b->leaving = b->stopping = b->dark = b->format_raised = false;
    b->in_server = 0;
    memset(b->asked, 0, sizeof b->asked);
    sim_broker_configure(b);
    b->lives++;
    plan_crash(b);
    b->was_full = b->capacity != 0;
    b->is_starting = true;
    if (b->hooks->starting != NULL)
        b->hooks->starting(b->hooks->ctx, b);
    st = store_recover(simdisk_disk(b->disk), &recovery, why);
    if (!st)
        st = open_nodes(b, recovery.doubtful, why);
    b->is_starting = false;
    sim_broker_limit_start_charge(b);
    note(b->world, b->number + 1, "started", b->lives, (int64_t)st, 0);
    if (st) {
        bool excused = simdisk_is_dead(b->disk) || b->failed || b->capacity != 0 ||
                       b->ambushed || simdisk_counts(b->disk)->errors != errors;
        bool refused = b->rotten && refuses_damage(st, why);

        simdisk_crash(b->disk, crash_kind(b));
        b->ambushed = false;
        b->orderly_stops = 0;
        if (refused)
            sim_broker_wipe(b);
        else if (!excused)
            b->hooks->broken(b->hooks->ctx, b, why);
        world_set(b->world, &b->comeback, b->world->now + back_soon(b));
        return;
    }
    b->life = BROKER_UP;
    b->contact_at = b->world->now;
    b->rotten = false;
    b->hooks->started(b->hooks->ctx, b);
    wake_soon(b);
}

/* What was on its way to it is lost with the connections. */
static void forget_world(struct sim_broker *b)
{
    world_unset(b->world, &b->turn);
    world_unset(b->world, &b->disk_ready);
    world_unset(b->world, &b->leave_over);
    net_bury(b->net, b->number, b->dark && chance_one_in(&b->random, 2));
}

void sim_broker_kill(struct sim_broker *b, enum simdisk_crash_kind kind, moment back_in)
{
    b->dark = kind == SIMDISK_POWER;
    b->orderly_stops = 0;
    if (b->life == BROKER_DOWN) {
        if (kind == SIMDISK_POWER)
            simdisk_crash(b->disk, kind);
    } else {
        note(b->world, b->number + 1, kind == SIMDISK_POWER ? "power lost" : "killed",
             b->lives, 0, 0);
        b->hooks->died(b->hooks->ctx, b);
        b->life = BROKER_DOWN;
        b->ambushed = false;
        simdisk_crash(b->disk, kind);
        forget_world(b);
    }
    if (back_in >= 0)
        world_set(b->world, &b->comeback, b->world->now + back_in);
}

void sim_broker_ambush(struct sim_broker *b, uint64_t ops, enum simdisk_moment how)
{
    b->ambushed = true;
    simdisk_die_at(b->disk, simdisk_ops(b->disk) + ops, how);
}

void sim_broker_wake(struct sim_broker *b)
{
    wake_soon(b);
}

void sim_broker_pause(struct sim_broker *b)
{
    if (b->life != BROKER_UP)
        return;
    b->life = BROKER_PAUSED;
    world_unset(b->world, &b->turn);
    world_unset(b->world, &b->disk_ready);
    note(b->world, b->number + 1, "paused", 0, 0, 0);
}

void sim_broker_resume(struct sim_broker *b)
{
    if (b->life != BROKER_PAUSED)
        return;
    b->life = BROKER_UP;
    b->contact_at = b->world->now;
    note(b->world, b->number + 1, "resumed", 0, 0, 0);
    net_release(b->net);
    wake_soon(b);
    sleep_well(b);
}

static void sim_broker_drain(struct sim_broker *b, struct instant now)
{
    for (int quiet = 0, n = 0; quiet < QUIET_TURNS && n < TURNS_MAX && !b->failed;
         quiet++, n++) {
        net_hang_up(b->net, b->number);
        if (disk_poll(simdisk_disk(b->disk), false) > 0 || simdisk_pending(b->disk) > 0)
            quiet = 0;
        if (run_errands(b))
            quiet = 0;
        if (b->hooks->serves != NULL)
            b->hooks->serves(b->hooks->ctx, b, now);
        for (int64_t i = 0; i < b->swarm->shards; i++) {
            door_turn(&b->shards[i].door, now.mono_ms);
            sim_shard_end_turn(&b->shards[i], now);
        }
    }
}

/* A real broker's timers go on while it stops. That ends HTTP and MQTT calls between
 * attempts, and within a second repeats a flush that a read error has interrupted. */
static int sim_broker_stop_steps(const struct sim_broker *b)
{
    if (b->was_damaged && b->asked[RPC_PRODUCE] > 0)
        return 1000 / ROUTE_RETRY_MS;
    if (b->swarm->mqtt > 0)
        return MQTT_STOP_STEPS;
    return b->swarm->http && b->in_server > 0 ? 1 : 0;
}

static void stop_shards(struct sim_broker *b)
{
    struct instant now = sim_broker_now(b);

    b->stopping = true;
    simdisk_release(b->disk);
    simdisk_behaviour(b->disk)->descriptors_max = 0;
    for (int64_t i = 0; i < b->swarm->shards; i++) {
        node_stop(b->shards[i].node, now);
        door_close(&b->shards[i].door, now.mono_ms);
    }
    sim_broker_drain(b, now);
    for (int steps = sim_broker_stop_steps(b); steps > 0 && !b->failed; steps--) {
        now.mono_ms += ROUTE_RETRY_MS;
        for (int64_t i = 0; i < b->swarm->shards; i++)
            node_tick(b->shards[i].node, now);
        sim_broker_drain(b, now);
    }
}

/* The end of an orderly stop: everything is answered, flushed and closed at once. */
static void close_down(struct sim_broker *b)
{
    bool clean = true;
    char why[80];

    stop_shards(b);
    if (b->failed) { /* it is gone at once then, too */
        sim_broker_kill(b, crash_kind(b), b->back_in);
        return;
    }
    b->hooks->turned(b->hooks->ctx, b);
    b->hooks->died(b->hooks->ctx, b);
    for (int64_t i = 0; i < b->swarm->shards; i++)
        clean &= node_close(b->shards[i].node) == STATUS_OK;
    b->life = BROKER_DOWN;
    for (unsigned api = 0; api < METRIC_API_MAX; api++)
        if (b->asked[api] > 0) {
            snprintf(why, sizeof why, "a %s stays unanswered at the stop",
                     rpc_api_row((uint16_t)api)->name);
            b->hooks->broken(b->hooks->ctx, b, why);
        }
    if (b->hooks->closed != NULL)
        b->hooks->closed(b->hooks->ctx, b);
    b->orderly_stops = clean ? b->orderly_stops + 1 : 0;
    note(b->world, b->number + 1, "stopped", b->lives, clean, 0);
    b->ambushed = false;
    simdisk_crash(b->disk, SIMDISK_PROCESS);
    forget_world(b);
    if (b->back_in >= 0)
        world_set(b->world, &b->comeback, b->world->now + b->back_in);
}

/* The others had their time to take over. */
static void on_leave_over(struct event *e)
{
    struct sim_broker *b = container_of(e, struct sim_broker, leave_over);

    if (b->life == BROKER_PAUSED)
        sim_broker_resume(b);
    if (b->life == BROKER_UP)
        close_down(b);
}

void sim_broker_leave(struct sim_broker *b, moment patience, moment back_in)
{
    if (b->life != BROKER_UP || b->leaving || b->failed)
        return;
    note(b->world, b->number + 1, "leaves", b->lives, 0, 0);
    b->leaving = true;
    b->back_in = back_in;
    for (int64_t i = 0; b->swarm->mqtt > 0 && i < b->swarm->shards; i++)
        node_clock(b->shards[i].node, sim_broker_now(b));
    drain_mqtt(b);
    node_leave(b->shards[0].node, sim_broker_now(b));
    world_set(b->world, &b->leave_over, b->world->now + patience);
    wake_soon(b);
}

static void sim_broker_set_behaviour(struct sim_broker *b)
{
    const struct swarm *s = b->swarm;

    *simdisk_behaviour(b->disk) = (struct simdisk_behaviour){
        .straggle_one_in = b->is_healed ? 0 : (unsigned)s->straggle,
        .short_one_in = (unsigned)s->short_io,
        .list_error_one_in = b->is_healed ? 0 : (unsigned)s->list_errors,
        .page_cache = s->page_cache > 0,
        .evict_one_in = (unsigned)s->page_cache,
        .late_loans = s->page_cache > 0,
        .ruin = s->ruin ? SIMDISK_RUIN_BLANK : SIMDISK_RUIN_NONE};
}

void sim_broker_heal(struct sim_broker *b)
{
    b->is_healed = true;
    sim_broker_set_behaviour(b);
}

static void new_disk(struct sim_broker *b)
{
    const struct simdisk_options o = {.seed = prng_next(&b->random),
                                      .chaotic_names = b->swarm->chaotic,
                                      .patience = (unsigned)b->swarm->patience};

    b->disk = simdisk_new(&o);
    b->charged = (struct simdisk_counts){0};
    b->volume = b->swarm->volume == 1 ? (struct volume_limits){.latency_us = 1000,
                                                               .operations = 3000,
                                                               .bytes = 125e6}
                                      : (struct volume_limits){.latency_us = 50,
                                                               .operations = 1000,
                                                               .bytes = 500e6,
                                                               .refill_us = 100000};
    sim_broker_set_behaviour(b);
    b->disks++;
    b->directory = uuid_random(&b->random);
}

void sim_broker_wipe(struct sim_broker *b)
{
    CHECK(b->life == BROKER_DOWN);
    simdisk_free(b->disk);
    new_disk(b);
    b->format = 0;
    b->capacity = 0;
    b->rotten = false;
    note(b->world, b->number + 1, "wiped", b->disks, 0, 0);
    b->hooks->wiped(b->hooks->ctx, b);
}

void sim_broker_fill(struct sim_broker *b, uint64_t room)
{
    b->capacity = room == 0 ? 0 : simdisk_used(b->disk) + room;
    b->was_full |= room > 0;
    simdisk_set_capacity(b->disk, b->capacity);
}

void sim_broker_init(struct sim_broker *b, uint64_t seed)
{
    b->random = world_stream(seed, "broker", b->number);
    b->turn.run = on_turn;
    b->disk_ready.run = on_disk;
    b->comeback.run = come_back;
    b->leave_over.run = on_leave_over;
    if (b->swarm->drift_ppm > 0)
        b->drift_ppm =
            chance_range(&b->random, -b->swarm->drift_ppm, b->swarm->drift_ppm);
    b->wall_offset = chance_range(&b->random, -2000, 2000) * MILLISECOND;
    new_disk(b);
}
