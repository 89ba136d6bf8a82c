/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/shard.h"

#include "broker/core/metadata/change.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/problems.h"
#include "broker/io/controllers_watch.h"
#include "broker/io/net/certificates.h"
#include "broker/io/peer/cluster_adoption.h"
#include "broker/io/shard_recover.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/fatal.h"
#include "broker/io/sys/large.h"
#include "broker/core/shard/audit.h"
#include "broker/io/sys/log_history.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/auth/logins.h"
#include "broker/io/datadir/spare.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    SWEEP_MS = 1000,
    STOPPING_SWEEP_MS = 20,
    MAIL_PER_TURN = 256,
    BROKERS_RESERVE = 256, /* connections */
    SPARE_CHECK_MS = 60000,
    STARVED_OVER_MS = 60000,
    LAST_PASSES = 8,
    LARGE_KEPT = 16 * 1024 * 1024, /* bytes */
};

static void report(struct shard *s, enum shard_state state)
{
    atomic_store(&s->state, (int)state);
    CHECK(eventfd_write(s->news_fd, 1) == 0);
}

enum shard_state shard_state(const struct shard *s)
{
    return (enum shard_state)atomic_load(&s->state);
}

static enum shard_order order_of(const struct shard *s)
{
    return (enum shard_order)atomic_load(&s->order);
}

static void nudge(struct shard *s)
{
    const uint64_t one = 1;

    CHECK(write(s->wake_fd, &one, sizeof one) == sizeof one);
}

void shard_command(struct shard *s, enum shard_order order)
{
    atomic_store(&s->order, (int)order);
    nudge(s);
}

void shard_raise_format(struct shard *s, unsigned format)
{
    atomic_store(&s->format_raised, format);
    nudge(s);
}

/* ---- the node's wire -----------------------------------------------------------------
 */

static void wire_answer(struct wire *w, struct request *r)
{
    (void)w;
    connection_answer(r);
}

static void wire_post(struct wire *w, unsigned shard, struct errand *e)
{
    struct shard *s = container_of(w, struct shard, wire);

    atomic_store_explicit(&s->sent,
                          atomic_load_explicit(&s->sent, memory_order_relaxed) + 1,
                          memory_order_release);
    mailbox_post(&s->all[shard].mail[s->index], e);
    doorbell_ring(s->all[shard].doorbell, s->index);
    s->posted |= UINT64_C(1) << shard;
}

static bool wire_allow(struct wire *w, struct allowance *a)
{
    struct shard *s = container_of(w, struct shard, wire);

    return connection_allow(&s->connections, a);
}

static void wire_call(struct wire *w, struct peer_call *c)
{
    struct shard *s = container_of(w, struct shard, wire);

    peers_call(s->peers, c, s->now);
}

/* Wake those who sleep over mail of ours. Who has a full mailbox gets the rest later. */
static void deliver(struct shard *s)
{
    uint64_t to = s->posted;

    s->posted = 0;
    for (; to != 0; to &= to - 1) {
        const unsigned i = (unsigned)__builtin_ctzll(to);
        struct mailbox *m = &s->all[i].mail[s->index];

        if (mailbox_push(m))
            s->posted |= UINT64_C(1) << i;
        if (mailbox_is_empty(m))
            continue;
        doorbell_ring(s->all[i].doorbell, s->index);
        loop_wake(&s->all[i].loop);
    }
}

static void take_mail(struct shard *s)
{
    uint64_t from = doorbell_answer(s->doorbell);

    for (; from != 0; from &= from - 1) {
        const unsigned i = (unsigned)__builtin_ctzll(from);
        struct errand *e;

        for (unsigned n = 0; n < MAIL_PER_TURN; n++) {
            e = mailbox_take(&s->mail[i]);
            if (e == NULL)
                break;
            node_errand(s->node, e, s->now);
            atomic_fetch_add_explicit(&s->received, 1, memory_order_release);
        }
        if (!mailbox_is_empty(&s->mail[i]))
            doorbell_ring(s->doorbell, i);
    }
}

/* ---- new connections -----------------------------------------------------------------
 */

/* A socket on its way to the shard that will serve it. */
struct newcomer {
    struct errand errand;
    struct shard *to;
    const struct door *door;
    int fd;
    char host[CONNECTION_HOST];
};

static void arrive(struct node *node, struct errand *e)
{
    struct newcomer *n = container_of(e, struct newcomer, errand);

    (void)node;
    connections_add(&n->to->connections, n->fd, n->host, n->door);
    free(n);
}

static bool has_time(const struct shard *s, unsigned shard)
{
    return effort_of(&s->all[shard].effort, s->now.mono_ms) < EFFORT_MUCH;
}

/* Each in turn, but none that hangs, and none with much to do if others have less. */
static unsigned next_shard(struct shard *s)
{
    unsigned to = s->next_shard++ % s->count;

    for (unsigned i = 1; i < s->count && !has_time(s, to); i++)
        to = s->next_shard++ % s->count;
    while (node_shard_hangs(s->node, to))
        to = s->next_shard++ % s->count;
    return to;
}

static void on_accepted(void *ctx, int fd, const char *host)
{
    const struct entrance *by = ctx;
    struct shard *s = by->shard;
    unsigned to = next_shard(s);
    struct newcomer *n;

    if (to == s->index) {
        s->connections.now = s->now;
        connections_add(&s->connections, fd, host, by->door);
        return;
    }
    n = must_zalloc(sizeof *n);
    n->errand.next = arrive;
    n->to = &s->all[to];
    n->door = by->door;
    n->fd = fd;
    snprintf(n->host, sizeof n->host, "%s", host);
    wire_post(&s->wire, to, &n->errand);
}

void shard_hand_over(struct shard *s, const struct handover *h, const struct door *door)
{
    struct handover *copy = must_alloc(sizeof *copy);

    *copy = *h;
    pthread_mutex_lock(&s->handovers_lock);
    STAILQ_INSERT_TAIL(&s->handovers, copy, link);
    s->handovers_door = door;
    atomic_store(&s->has_handovers, true);
    pthread_mutex_unlock(&s->handovers_lock);
    nudge(s);
}

static void shard_adopt_connections(struct shard *s)
{
    struct handovers taken = STAILQ_HEAD_INITIALIZER(taken);
    const struct door *door;
    struct handover *h;

    if (!atomic_load(&s->has_handovers))
        return;
    pthread_mutex_lock(&s->handovers_lock);
    STAILQ_CONCAT(&taken, &s->handovers);
    door = s->handovers_door;
    atomic_store(&s->has_handovers, false);
    pthread_mutex_unlock(&s->handovers_lock);
    while ((h = STAILQ_FIRST(&taken)) != NULL) {
        STAILQ_REMOVE_HEAD(&taken, link);
        connections_adopt(&s->connections, h, door);
        free(h);
    }
}

/* ---- connections that move -----------------------------------------------------------
 */

static struct connections *neighbour(void *ctx, unsigned shard)
{
    const struct shard *s = ctx;

    return has_time(s, shard) ? &s->all[shard].connections : NULL;
}

/* Somebody else may have time for some of our connections. */
static void look_for_relief(struct shard *s)
{
    unsigned least = EFFORT_LITTLE;
    struct shard *to = NULL;

    effort_note(&s->effort, clock_thread_us(), s->now.mono_ms);
    if (effort_of(&s->effort, s->now.mono_ms) < EFFORT_FULL)
        return;
    for (unsigned i = 0; i < s->count; i++) {
        const unsigned theirs = effort_of(&s->all[i].effort, s->now.mono_ms);

        if (theirs >= least)
            continue;
        least = theirs;
        to = &s->all[i];
    }
    if (to != NULL)
        moves_relieve(&s->connections, &to->connections);
}

static void settle_in(struct node *node, struct errand *e)
{
    (void)node;
    moves_arrive(container_of(e, struct connection, move.errand));
}

static void pass_on(struct node *node, struct errand *e)
{
    const struct connection *c = container_of(e, struct connection, move.errand);
    const struct shard *to = container_of(c->move.to, struct shard, connections);

    (void)node;
    e->next = settle_in;
    wire_post(&to->all[0].wire, to->index, e);
}

/* By way of shard 0, which tells the others of changes to the metadata: its mail arrives
 * in order, so the connection finds nothing older than what it has seen here. */
static void on_move(void *ctx, struct connection *c)
{
    struct shard *s = ctx;
    const struct shard *to = container_of(c->move.to, struct shard, connections);
    const bool is_direct = s->index == 0 || to->index == 0;

    c->move.errand.next = is_direct ? settle_in : pass_on;
    wire_post(&s->wire, is_direct ? to->index : 0, &c->move.errand);
}

static void on_starved(void *ctx)
{
    struct shard *s = ((const struct entrance *)ctx)->shard;

    s->starved_ms = s->now.mono_ms;
    problem_begin(s->node, PROBLEM_FILES_SHORT, "", NULL);
}

/* ---- opening -------------------------------------------------------------------------
 */

/* No promise can be kept any more, and none may be given: the next start trusts only
 * what it reads. */
static void on_failed(void *ctx, enum status status, const char *what)
{
    const struct shard *s = ctx;

    if (status != STATUS_IO && status != STATUS_NO_SPACE &&
        status != STATUS_STORAGE_FAILED) {
        SAY(ERROR, "broker.failed",
            "the broker cannot continue; it stops immediately and acknowledges nothing "
            "more",
            TEXT("what", what), TEXT("error", status_name(status)),
            NUM("shard", s->index));
        sink_flush();
        _exit(1);
    }
    SAY(ERROR, "disk.failed",
        "the disk failed; the broker stops immediately and acknowledges nothing more",
        TEXT("what", what), TEXT("error", disk_why(s->loop.disk, status)),
        NUM("shard", s->index));
    sink_flush();
    _exit(1);
}

static void on_log(void *ctx, int level, const char *event, const char *text)
{
    (void)ctx;
    sink_write((enum log_level)level, event, text, NULL, 0);
}

static void shard_on_audit(void *ctx, const struct audit_line *line)
{
    const struct sink_field fields[] = {
        TEXT("request", line->request), NUM("request_id", line->request_id),
        TEXT("address", line->address), TEXT("principal", line->principal)};

    sink_write_audit(line->level, line->event, line->text, fields,
                     sizeof fields / sizeof fields[0]);
}

static void shard_write_metrics(void *ctx, struct writer *out)
{
    const struct shard *s = ctx;

    s->write_metrics(s->broker, out);
}

/* The directory's identity is the main thread's. */
static void on_format(void *ctx, unsigned format)
{
    struct shard *s = ctx;

    atomic_store(&s->format_wanted, format);
    CHECK(eventfd_write(s->news_fd, 1) == 0);
}

static void follow_format(struct shard *s)
{
    unsigned format = atomic_load(&s->format_raised);

    if (format <= s->format)
        return;
    s->format = format;
    node_raise_format(s->node, format);
}

static enum status open_node(struct shard *s)
{
    struct node_options options = {
        .config = s->config,
        .cluster_id = s->cluster_id,
        .node_id = (int32_t)config_number(s->config, CONFIG_NODE_ID),
        .shard = s->index,
        .shards = s->count,
        .directory = s->directory,
        .incarnation = s->incarnation,
        .bootstrap = s->bootstrap,
        .bootstrap_count = s->bootstrap_count,
        .has_other_cluster_id = s->has_other_cluster_id,
        .first_records = s->first_users->records,
        .first_record_count = s->first_users->count,
        .listeners = doors_addresses(s->doors),
        .machine = s->machine,
        .doubtful = s->recovery.doubtful,
        .was_stopped = s->recovery.groups == 0,
        .checkpoint_damaged = s->recovery.checkpoint_damaged,
        .checkpoint_lost = s->recovery.checkpoint_lost,
        .rack = config_text(s->config, CONFIG_RACK),
        .format = s->format,
        .seed = s->seed,
        .journal_seed = s->journal_seed,
        .disk = s->loop.disk,
        .wire = &s->wire,
        .metrics = &s->metrics,
        .memory = s->budget->memory,
        .metrics_clock_us = clock_mono_us,
        .on_failed = on_failed,
        .on_log = on_log,
        .on_audit = shard_on_audit,
        .on_format = on_format,
        .write_metrics = shard_write_metrics,
        .write_log_lines = log_history_write,
        .ctx = s,
    };
    const struct image *source = s->index == 0 ? NULL : node_image(s->all[0].node);

    CHECK(getrandom(options.hash_secret, sizeof options.hash_secret, 0) ==
          sizeof options.hash_secret);
    return node_open(&s->node, &options, source, clock_now(), s->why);
}

static void shard_on_other_cluster_id(void *ctx, int32_t node_id, struct uuid id)
{
    struct shard *s = ctx;

    if (s->index == 0 && config_text(s->config, CONFIG_CLUSTER_ID)[0] == '\0' &&
        node_is_unused(s->node) && cluster_adoption_count(s->adoption, node_id, id))
        CHECK(eventfd_write(s->news_fd, 1) == 0);
}

static void open_peers(struct shard *s)
{
    const struct peers_options options = {
        .base = s->loop.base,
        .node = s->node,
        .config = s->config,
        .secret = s->secret,
        .certificates = s->certificates,
        .memory = s->budget->memory,
        .cluster_id = s->cluster_id,
        .node_id = (int32_t)config_number(s->config, CONFIG_NODE_ID),
        .shard = s->index,
        .on_other_cluster_id = shard_on_other_cluster_id,
        .ctx = s,
    };

    s->peers = peers_new(&options);
}

static enum status open_shard(struct shard *s)
{
    enum disk_io io = (enum disk_io)config_number(s->config, CONFIG_DISK_IO);
    enum status st = loop_open(&s->loop, s->data, io, s->wake_fd, s->why);

    if (st)
        return st;
    s->disk_kind = s->loop.disk->kind;
    s->disk_reason = s->loop.disk_reason;
    if (s->index == 0) {
        st = shard_recover(s);
        if (st)
            goto fail_loop;
        atomic_store(&s->state, SHARD_RECOVERED);
    }
    st = open_node(s);
    if (st)
        goto fail_loop;
    open_peers(s);
    return STATUS_OK;

fail_loop:
    loop_close(&s->loop);
    return st;
}

static void wait_for_order(const struct shard *s)
{
    struct pollfd wake = {.fd = s->wake_fd, .events = POLLIN};

    while (order_of(s) == SHARD_OPEN)
        poll(&wake, 1, -1);
}

static void open_entrance(struct shard *s, size_t i)
{
    struct entrance *e = &s->entrances[i];
    const struct listener_options options = {
        .base = s->loop.base,
        .fd = s->doors->fds[i],
        .config = s->config,
        .metrics = &s->metrics,
        .total = s->total,
        .memory = s->budget->memory,
        .reserve = s->secret->len > 0 ? BROKERS_RESERVE : 0,
        .accepted = on_accepted,
        .starved = on_starved,
        .ctx = e,
    };

    *e = (struct entrance){.shard = s, .door = &s->doors->list[i]};
    e->listener = listener_new(&options);
    if (e->listener == NULL) {
        SAY(ERROR, "broker.listen", "another process listens on the port now",
            NUM("port", e->door->at.port));
        sink_flush();
        _exit(1);
    }
}

static void close_entrances(struct shard *s)
{
    for (size_t i = 0; i < DOORS_MAX; i++) {
        listener_free(s->entrances[i].listener);
        s->entrances[i].listener = NULL;
    }
}

static void start_serving(struct shard *s)
{
    const struct connections_options connections = {
        .base = s->loop.base,
        .node = s->node,
        .metrics = &s->metrics,
        .config = s->config,
        .total = s->total,
        .quotas = s->quotas,
        .budget = s->budget,
        .secret = s->secret,
        .certificates = s->certificates,
        .logins = s->logins,
        .wake_fd = s->wake_fd,
        .cluster_id = s->cluster_id,
        .node_id = (int32_t)config_number(s->config, CONFIG_NODE_ID),
        .shard = s->index,
        .neighbour = s->count > 1 ? neighbour : NULL,
        .move = on_move,
        .ctx = s,
    };

    s->now = clock_now();
    connections_init(&s->connections, &connections);
    for (size_t i = 0; s->index == 0 && i < s->doors->count; i++)
        open_entrance(s, i);
    if (s->sampler != NULL)
        sampler_start(s->sampler, s->node);
    report(s, SHARD_SERVING);
}

/* ---- turns ---------------------------------------------------------------------------
 */

static void start_stopping(struct shard *s)
{
    s->stopping = true;
    s->sweep_ms = s->now.mono_ms;
    close_entrances(s);
    node_stop(s->node, s->now);
    peers_flush(s->peers); /* it may have said goodbye */
    peers_stop(s->peers);
    connections_stop(&s->connections, s->now);
}

static bool has_work(const struct shard *s)
{
    return s->loop.disk_ready || disk_has_deferred(s->loop.disk) ||
           connections_are_runnable(&s->connections) || peers_are_runnable(s->peers) ||
           doorbell_has_rung(s->doorbell) || s->posted != 0;
}

static void let_time_pass(struct shard *s)
{
    if (s->now.mono_ms >= node_deadline(s->node))
        node_tick(s->node, s->now);
    if (s->now.mono_ms >= s->sweep_ms) {
        connections_sweep(&s->connections, s->now);
        large_trim();
        if (s->count > 1 && !s->stopping)
            look_for_relief(s);
        if (s->starved_ms > 0 && s->now.mono_ms - s->starved_ms >= STARVED_OVER_MS) {
            s->starved_ms = 0;
            problem_end(s->node, PROBLEM_FILES_SHORT, "");
        }
        /* It may have been altered. */
        sink_set_level((enum log_level)config_number(s->config, CONFIG_LOG_LEVEL));
        if (s->index == 0) {
            certificates_mind(s->certificates, s->node, s->now.wall_ms);
            logins_update_problems(s->logins, s->node);
            controllers_watch_update_problem(s->controllers_watch, s->node);
        }
        if (s->index == 0 && s->now.mono_ms >= s->spare_due_ms && !s->stopping &&
            spare_keep(s->data))
            s->spare_due_ms = s->now.mono_ms + SPARE_CHECK_MS;
        s->sweep_ms = s->now.mono_ms + (s->stopping ? STOPPING_SWEEP_MS : SWEEP_MS);
    }
}

/* What the main thread asks the node about. */
static void publish(struct shard *s)
{
    char why[160];
    bool ready = node_is_ready(s->node, why);
    bool caught_up = ready && node_has_caught_up(s->node, why);
    bool may_stop = s->leaving && node_may_stop(s->node);

    if (strcmp(why, s->not_ready) != 0) {
        pthread_mutex_lock(&s->why_lock);
        memcpy(s->not_ready, why, sizeof why);
        pthread_mutex_unlock(&s->why_lock);
    }
    atomic_store(&s->has_caught_up, caught_up);
    if (ready == atomic_load(&s->is_ready) && may_stop == atomic_load(&s->may_stop))
        return;
    atomic_store(&s->is_ready, ready);
    atomic_store(&s->may_stop, may_stop);
    CHECK(eventfd_write(s->news_fd, 1) == 0);
}

/* Commit, or let some more come first. */
static void end_node_turn(struct shard *s)
{
    s->held_until_us = node_hold(s->node, &s->hold, clock_mono_us());
    node_turn_end(s->node, s->now);
}

/* Sessions are saved while this broker still leads and reaches the others. */
static void shard_end_mqtt(struct shard *s)
{
    enum { END_MQTT_MS = 2000 };

    if (s->ending_mqtt_ms == 0)
        s->ending_mqtt_ms = s->now.mono_ms;
    if ((mqtt_drain(s->node) || s->now.mono_ms - s->ending_mqtt_ms >= END_MQTT_MS) &&
        !atomic_exchange(&s->has_ended_mqtt, true))
        CHECK(eventfd_write(s->news_fd, 1) == 0);
}

static void turn(struct shard *s)
{
    s->now = clock_now();
    atomic_store_explicit(&s->turned_ms, s->now.mono_ms, memory_order_relaxed);
    if (order_of(s) == SHARD_STOP && !s->stopping)
        start_stopping(s);
    if (order_of(s) == SHARD_LEAVE && !s->leaving) {
        s->leaving = true;
        node_leave(s->node, s->now);
    }
    follow_format(s);
    s->loop.disk_ready = false;
    s->connections.now = s->now;
    node_clock(s->node, s->now);
    disk_poll(s->loop.disk, false);
    take_mail(s);
    shard_adopt_connections(s);
    peers_run(s->peers, s->now);
    connections_set_backlog(&s->connections, node_has_backlog(s->node));
    connections_run(&s->connections, s->now);
    let_time_pass(s);
    if (order_of(s) == SHARD_END_MQTT)
        shard_end_mqtt(s);
    end_node_turn(s);
    if (s->index == 0)
        publish(s);
    deliver(s);
    /* First what makes other disks work, then our own, and only then what is answered:
     * records that followers wait for, the commit, the rest. What completed already may
     * have made the next commit possible: then do not sleep. */
    connections_flush_brokers(&s->connections);
    s->loop.disk_ready = disk_poll(s->loop.disk, false) > 0;
    peers_flush(s->peers);
    connections_flush(&s->connections);
}

static void sleep_until(struct shard *s, int64_t deadline_ms)
{
    atomic_store(&s->loop.asleep, true);
    if (doorbell_has_rung(s->doorbell))
        loop_look(&s->loop);
    else
        loop_sleep(&s->loop, s->now.mono_ms, deadline_ms);
    atomic_store(&s->loop.asleep, false);
}

/* The commit is held back for those who may come. */
static void wait_for_more(struct shard *s, int64_t deadline_ms)
{
    loop_nap(&s->loop, s->held_until_us);
    sleep_until(s, deadline_ms);
}

static void wait_for_work(struct shard *s)
{
    int64_t deadline_ms = node_deadline(s->node);

    if (deadline_ms > s->sweep_ms &&
        (s->stopping || connections_need_sweep(&s->connections)))
        deadline_ms = s->sweep_ms;
    if (deadline_ms > peers_deadline(s->peers))
        deadline_ms = peers_deadline(s->peers);
    if (deadline_ms > connections_deadline(&s->connections))
        deadline_ms = connections_deadline(&s->connections);
    if (has_work(s) || deadline_ms <= s->now.mono_ms)
        loop_look(&s->loop);
    else if (s->held_until_us > 0)
        wait_for_more(s, deadline_ms);
    else
        sleep_until(s, deadline_ms);
}

static void serve(struct shard *s)
{
    while (order_of(s) != SHARD_CLOSE) {
        wait_for_work(s);
        turn(s);
        if (s->stopping && shard_state(s) != SHARD_DRAINED &&
            connections_are_drained(&s->connections) && peers_are_idle(s->peers) &&
            (s->sampler == NULL || !s->sampler->is_running))
            report(s, SHARD_DRAINED);
    }
    connections_drop(&s->connections);
}

/* What the node asked others after the last turn ends now, so that nothing is left. */
static void end_calls(struct shard *s)
{
    for (unsigned i = 0; i < LAST_PASSES && !peers_are_idle(s->peers); i++)
        peers_run(s->peers, s->now);
}

static void *shard_main(void *arg)
{
    struct shard *s = arg;
    char name[16];

    snprintf(name, sizeof name, "shard-%u", s->index);
    pthread_setname_np(pthread_self(), name);
    fatal_watch_thread();
    s->status = open_shard(s);
    if (s->status) {
        report(s, SHARD_FAILED);
        return NULL;
    }
    report(s, SHARD_OPENED);
    wait_for_order(s);
    large_keep(memory_account_plan(s->budget->memory)->cache < LARGE_KEPT
                   ? memory_account_plan(s->budget->memory)->cache
                   : LARGE_KEPT);
    start_serving(s);
    serve(s);
    end_calls(s);
    s->status = node_close(s->node);
    peers_free(s->peers);
    connections_release(&s->connections);
    loop_close(&s->loop);
    large_keep(0);
    report(s, SHARD_CLOSED);
    return NULL;
}

void shard_init(struct shard *s)
{
    s->wire = (struct wire){wire_answer, wire_post, wire_call, wire_allow, true};
    s->mail = aligned_alloc(_Alignof(struct mailbox), s->count * sizeof *s->mail);
    s->doorbell = aligned_alloc(_Alignof(struct doorbell), sizeof *s->doorbell);
    CHECK(s->mail != NULL && s->doorbell != NULL);
    doorbell_init(s->doorbell);
    pthread_mutex_init(&s->why_lock, NULL);
    pthread_mutex_init(&s->handovers_lock, NULL);
    STAILQ_INIT(&s->handovers);
    for (unsigned i = 0; i < s->count; i++)
        mailbox_init(&s->mail[i]);
}

void shard_release(struct shard *s)
{
    free(s->mail);
    free(s->doorbell);
    pthread_mutex_destroy(&s->why_lock);
    pthread_mutex_destroy(&s->handovers_lock);
    close(s->wake_fd);
}

/* Signals are the main thread's business. */
enum status shard_start(struct shard *s)
{
    sigset_t all, before;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&s->thread, NULL, shard_main, s);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0 ? STATUS_OK : STATUS_NO_MEMORY;
}
