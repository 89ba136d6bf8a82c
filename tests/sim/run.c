/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/run.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/report.h"
#include "broker/core/quorum/quorum_inner.h"
#include "tests/sim/admin.h"
#include "tests/sim/bounds.h"
#include "tests/sim/guest.h"
#include "tests/sim/hogs.h"
#include "tests/sim/http_client.h"
#include "tests/sim/keeper.h"
#include "tests/sim/laggard.h"
#include "tests/sim/member.h"
#include "tests/sim/mqtt_devices.h"
#include "tests/sim/producer.h"
#include "tests/sim/progress.h"
#include "tests/sim/rest.h"
#include "tests/sim/consumer.h"
#include "tests/sim/transactions.h"
#include "tests/support/thresholds.h"

#include <errno.h>
#include <inttypes.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CALM_DOWN_SECONDS = 40, SETTLE_SECONDS = 5, LAST_NOTES = 40, LAST_STEPS = 25 };

struct run {
    const struct run_options *o;
    struct run_result *result;
    struct world world;
    struct net *net;
    struct oracle *oracle;
    struct trouble *trouble;
    struct progress *progress;
    struct prng slow_readers;
    struct town town;
    struct sim_broker brokers[BROKERS_MAX];
    struct broker_hooks hooks;
    struct producer *producers[CLIENTS_MAX];
    struct consumer *consumers[CLIENTS_MAX];
    struct keeper *keepers[CLIENTS_MAX];
    struct member *members[CLIENTS_MAX];
    struct crew *crew;
    struct admin *admin;
    struct guest *guest;                      /* or NULL */
    struct http_client *http;                 /* or NULL */
    struct mqtt_devices *devices;             /* or NULL */
    struct transaction_clients *transactions; /* or NULL */
    size_t producer_count, consumer_count, keeper_count, member_count;
    int clients;
    jmp_buf out;
};

static struct run *current;

/* ---- violations ----------------------------------------------------------------------
 */

static void print_quorum(const struct sim_broker *b)
{
    const struct quorum *q = b->shards[0].node->quorum;
    struct endpoint at;

    printf("    quorum role %d%s%s, epoch %d, leader %d, watermark %" PRId64
           ", log %" PRId64 "..%" PRId64 ", voters",
           (int)q->raft.role, q->raft.may_stand ? "" : ", may not stand",
           raft_is_saved(&q->raft) ? "" : ", not saved", (int)quorum_epoch(q),
           (int)quorum_leader(q, &at), quorum_high_watermark(q), log_start(quorum_log(q)),
           log_end(quorum_log(q)));
    for (int32_t i = sim_id(0); i < sim_id(b->swarm->brokers); i++)
        if (quorum_is_voter(q, i))
            printf(" %d", (int)i);
    printf("\n");
}

/* What to type next. A run is the same each time, so it can be looked at again and again,
 * from an earlier event. */
static void print_ways_on(const struct run *r)
{
    const char *sim = program_invocation_name, *again = r->o->again;

    printf("  all messages up to here, with what they say:\n"
           "    %s %s --until %" PRIu64 " --log full\n"
           "  a smaller case that violates the same:\n"
           "    %s %s --shrink\n"
           "  in the debugger, just before the last event, or before any other above:\n"
           "    gdb -ex run --args %s %s --halt %" PRIu64 "\n",
           sim, again, r->world.event_count + 1, sim, again, sim, again,
           r->world.event_count);
}

static void report(const struct run *r)
{
    const struct run_result *v = r->result;
    char words[2048];

    swarm_format(&r->o->swarm, words, sizeof words);
    printf("\nVIOLATION %s: %s\n  seed %" PRIu64 ", event %" PRIu64 ", %.3f s\n  %s\n",
           v->id, v->text, r->o->seed, r->world.event_count, (double)r->world.now / 1e9,
           words);
    thresholds_print(stdout);
    oracle_print(r->oracle);
    for (int64_t i = 0; i < r->o->swarm.brokers; i++) {
        printf("  broker %d:\n", (int)i + 1);
        if (r->brokers[i].life == BROKER_UP)
            print_quorum(&r->brokers[i]);
        world_print(&r->world, (int32_t)i + 1, 12);
    }
    printf("  all:\n");
    world_print(&r->world, -1, LAST_NOTES);
    printf("  the newest messages (brokers from 1, clients from 100), and finished "
           "disks:\n");
    world_print_steps(&r->world, LAST_STEPS);
    print_ways_on(r);
    fflush(stdout);
}

static void fill(struct run *r)
{
    r->result->hash = r->world.hash;
    r->result->events = r->world.event_count;
    r->result->at = r->world.now;
    r->result->messages = net_messages(r->net);
    r->result->losses = net_losses(r->net);
    r->result->acked = oracle_acked_records(r->oracle);
    r->result->leader_changes = oracle_leader_changes(r->oracle);
    r->result->unclean_elections = oracle_unclean_elections(r->oracle);
    memcpy(r->result->faults, trouble_counts(r->trouble), sizeof r->result->faults);
}

static void violated(void *ctx, const char *id, const char *text)
{
    struct run *r = ctx;

    r->result->violated = true;
    snprintf(r->result->id, sizeof r->result->id, "%s", id);
    snprintf(r->result->text, sizeof r->result->text, "%s", text);
    fill(r);
    if (!r->o->quiet)
        report(r);
    longjmp(r->out, 1);
}

/* Which CHECK of the product failed. Where many lives are tried to find one they are
 * quiet about it. */
static void on_check(const char *file, int line, const char *func, const char *claim,
                     const void *from)
{
    if (current == NULL || !current->o->quiet)
        report_check(file, line, func, claim, from);
    if (current != NULL)
        snprintf(current->result->text, sizeof current->result->text, "%s:%d: %s: %s",
                 file, line, func, claim);
}

/* A CHECK of the product failed, or worse. */
static void on_signal(int number)
{
    if (current != NULL) {
        struct run *r = current;

        current = NULL;
        r->result->violated = true;
        snprintf(r->result->id, sizeof r->result->id, "CHECK");
        if (r->result->text[0] == '\0')
            snprintf(r->result->text, sizeof r->result->text,
                     "the broker stopped itself (signal %d)", number);
        fill(r);
        if (!r->o->quiet)
            report(r);
        longjmp(r->out, 1);
    }
    signal(number, SIG_DFL);
    raise(number);
}

/* ---- what the parts ask --------------------------------------------------------------
 */

static void deliver(void *ctx, int broker, unsigned way, struct request *q)
{
    struct run *r = ctx;

    sim_broker_deliver(&r->brokers[broker], way, q);
}

static bool is_up(void *ctx, int broker, unsigned *life)
{
    struct run *r = ctx;

    *life = r->brokers[broker].lives;
    return r->brokers[broker].life == BROKER_UP && !r->brokers[broker].stopping;
}

static bool has_power(void *ctx, int broker)
{
    return !((struct run *)ctx)->brokers[broker].dark;
}

static bool is_paused(void *ctx, int party)
{
    struct run *r = ctx;

    return party < BROKERS_MAX && r->brokers[party].life == BROKER_PAUSED;
}

static void turned(void *ctx, struct sim_broker *b)
{
    oracle_turned(((struct run *)ctx)->oracle, b);
    bounds_judge(((struct run *)ctx)->oracle, b);
}

static void promises(void *ctx, struct sim_broker *b)
{
    oracle_promises(((struct run *)ctx)->oracle, b);
}

static void voted(void *ctx, struct sim_broker *b, const struct request *q)
{
    oracle_voted(((struct run *)ctx)->oracle, b, q);
}

static void died(void *ctx, struct sim_broker *b)
{
    const struct run *r = ctx;

    oracle_turned(r->oracle, b);
    if (r->devices != NULL)
        mqtt_links_on_died(mqtt_devices_links(r->devices), b);
}

static void run_serve(void *ctx, struct sim_broker *b, struct instant now)
{
    const struct run *r = ctx;

    if (r->devices != NULL)
        mqtt_links_serve(mqtt_devices_links(r->devices), b, now);
}

static void run_on_closed(void *ctx, struct sim_broker *b)
{
    bounds_judge_closed(((struct run *)ctx)->oracle, b);
}

static void started(void *ctx, struct sim_broker *b)
{
    oracle_started(((struct run *)ctx)->oracle, b);
}

static void wiped(void *ctx, struct sim_broker *b)
{
    oracle_wiped(((struct run *)ctx)->oracle, b);
}

static void broken(void *ctx, struct sim_broker *b, const char *why)
{
    oracle_violation(((struct run *)ctx)->oracle, "B1", "broker %d: %s", b->number + 1,
                     why);
}

static void run_on_starting(void *ctx, struct sim_broker *b)
{
    progress_starting(((struct run *)ctx)->progress, b);
}

static void run_on_logged(void *ctx, struct sim_broker *b, int level, const char *event,
                          const char *text)
{
    progress_logged(((struct run *)ctx)->progress, b, level, event, text);
}

static void run_on_lent(void *ctx, const struct slice *lent)
{
    struct run *r = ctx;

    if (r->o->swarm.laggard)
        laggard_read_slowly(&r->town, &r->slow_readers, lent);
}

static void run_on_overwritten(void *ctx)
{
    oracle_violation(((struct run *)ctx)->oracle, "S23",
                     "an answer has other bytes than were lent");
}

/* ---- building ------------------------------------------------------------------------
 */

static void build_cluster(struct run *r)
{
    const struct swarm *s = &r->o->swarm;
    const struct net_options net = {.latency = s->latency_us * MICROSECOND,
                                    .rate = s->link_kb * 1024,
                                    .loss_ppm = s->loss_ppm,
                                    .deliver = deliver,
                                    .is_up = is_up,
                                    .has_power = has_power,
                                    .is_paused = is_paused,
                                    .lent = run_on_lent,
                                    .overwritten = run_on_overwritten,
                                    .ctx = r};

    sim_first_id = !r->o->swarm.zero;
    world_init(&r->world, r->o->seed);
    r->world.until = r->o->until;
    r->world.halt = r->o->halt;
    r->world.loud = r->o->loud;
    r->world.faults = r->o->show_faults;
    r->net = net_new(&r->world, r->o->seed, &net);
    r->oracle = oracle_new(&r->world, s, r->brokers, violated, r);
    r->trouble = trouble_new(&r->world, r->net, s, r->brokers, r->oracle, r->o->seed);
    r->hooks = (struct broker_hooks){
        turned, promises,        voted,         died,      started,       wiped,
        broken, run_on_starting, run_on_logged, run_serve, run_on_closed, r};
    r->progress = progress_new(&r->world, r->oracle, r->brokers, s);
    r->slow_readers = world_stream(r->o->seed, "slow readers", 0);
    for (int i = 0; i < (int)s->brokers; i++) {
        struct sim_broker *b = &r->brokers[i];

        b->world = &r->world;
        b->net = r->net;
        b->swarm = s;
        b->hooks = &r->hooks;
        b->number = i;
        sim_broker_init(b, r->o->seed);
    }
    for (int i = 0; i < (int)s->brokers; i++)
        sim_broker_start(&r->brokers[i]);
}

static void build_clients(struct run *r)
{
    const struct swarm *s = &r->o->swarm;

    r->town = (struct town){.world = &r->world, .net = r->net, .swarm = s};
    r->town.oracle = r->oracle;
    r->admin = admin_new(&r->town, r->clients++, r->o->seed);
    for (int64_t i = 0; i < s->producers + s->careless; i++)
        r->producers[r->producer_count++] =
            producer_new(&r->town, r->clients++, r->o->seed, i < s->producers);
    for (int64_t i = 0; i < s->keepers; i++)
        r->keepers[r->keeper_count++] = keeper_new(&r->town, r->clients++, r->o->seed);
    for (int64_t i = 0; i < s->readers; i++)
        r->consumers[r->consumer_count++] =
            consumer_new(&r->town, r->clients++, r->o->seed);
    r->crew = crew_new(&r->town);
    for (int64_t i = 0; i < s->members; i++)
        r->members[r->member_count++] =
            member_new(&r->town, r->crew, r->clients++, r->o->seed);
    if (s->laggard)
        laggard_new(&r->town, r->clients++, r->o->seed);
    if (s->guest)
        r->guest = guest_new(&r->town, r->clients++, r->o->seed);
    if (s->http)
        r->http = http_client_new(&r->town, r->clients++, r->o->seed);
    if (s->transactions > 0)
        r->transactions =
            transaction_clients_new(&r->town, r->clients, r->o->seed, r->members);
    if (s->mqtt > 0)
        r->devices = mqtt_devices_new(&r->town, r->brokers, CLIENTS_MAX - 1, r->o->seed);
    for (int i = 0; s->memory_kb > 0 && i < (int)s->hogs; i++)
        hog_new(&r->town, r->brokers, i, r->o->seed);
}

/* ---- phases --------------------------------------------------------------------------
 */

static bool run_until(struct run *r, moment end)
{
    while (r->world.now < end)
        if (!world_step(&r->world))
            return false;
    return true;
}

static bool is_well(struct run *r, char why[static 200])
{
    for (int64_t i = 0; i < r->o->swarm.brokers; i++)
        if (r->brokers[i].life != BROKER_UP && !r->brokers[i].absent)
            return snprintf(why, 200, "L1 broker %d is not up", (int)i + 1) < 0;
    if (!admin_is_done(r->admin, why) ||
        (r->guest != NULL && !guest_is_done(r->guest, why)))
        return false;
    for (size_t i = 0; i < r->producer_count; i++)
        if (!producer_is_done(r->producers[i], why))
            return false;
    if (!oracle_is_settled(r->oracle, why) ||
        (r->transactions != NULL && !transaction_clients_are_done(r->transactions, why)))
        return false;
    for (size_t i = 0; i < r->keeper_count; i++)
        if (!keeper_is_done(r->keepers[i], why))
            return false;
    for (size_t i = 0; i < r->consumer_count; i++)
        if (!consumer_is_done(r->consumers[i], why))
            return false;
    return (r->http == NULL || http_client_is_done(r->http, why)) &&
           (r->devices == NULL || mqtt_devices_are_done(r->devices, why)) &&
           members_are_done(r->members, r->member_count, why);
}

/* Nothing new is begun; what was begun must end well. A slow reader with much before it
 * may take longer, as long as it gets on. */
static bool become_well(struct run *r)
{
    const moment patience = CALM_DOWN_SECONDS * SECOND;
    const moment last = r->world.now + 10 * patience;
    moment end = r->world.now + patience;
    char why[200] = "", before[200] = "";
    char id[VIOLATION_ID] = "L1";

    r->town.resting = true;
    while (!is_well(r, why)) {
        /* Members that work off a backlog keep the groups' log growing. */
        if ((memcmp(why, "L4", 2) == 0 || strstr(why, "L3 __groups/") == why) &&
            strcmp(why, before) != 0)
            end = r->world.now + patience < last ? r->world.now + patience : last;
        memcpy(before, why, sizeof before);
        if (r->world.now > end) {
            snprintf(id, sizeof id, "%.2s", why);
            oracle_violation(r->oracle, id, "%s", why + 3);
        }
        if (!run_until(r, r->world.now + 250 * MILLISECOND))
            return false;
    }
    return true;
}

/* How many there are whose disk is the one that the set names. */
static int true_voters(const struct run *r)
{
    const struct quorum *q = r->brokers[0].shards[0].node->quorum;
    int n = 0;

    for (int64_t i = 0; i < r->o->swarm.brokers; i++) {
        const struct sim_broker *b = &r->brokers[i];
        const struct raft_key key = {sim_id(b->number), b->directory};

        n += voter_find(voters_newest(&q->voters), key) != NULL;
    }
    return n == (int)voters_newest(&q->voters)->count ? n : 0;
}

/* What the cluster can do without, it must go on without: enough voters are left, and
 * enough replicas of everything. */
static bool go_on_without_one(struct run *r)
{
    const struct swarm *s = &r->o->swarm;
    struct sim_broker *b = &r->brokers[r->o->seed % (uint64_t)s->brokers];

    if (!s->absent || true_voters(r) < 3 || s->replication <= s->min_in_sync)
        return true;
    note(&r->world, 0, "absent", b->number + 1, 0, 0);
    b->absent = true;
    sim_broker_kill(b, SIMDISK_POWER, -1);
    r->town.settled = true;
    r->town.resting = false;
    if (!run_until(r, r->world.now + 3 * SECOND) || !become_well(r))
        return false;
    b->absent = false;
    sim_broker_start(b);
    return become_well(r);
}

/* Everything that is on no disk is gone; then the logs are read again from their
 * beginnings and compared with what was committed. */
static bool end_in_the_dark(struct run *r)
{
    if (!r->o->swarm.dark_end)
        return true;
    note(&r->world, 0, "dark end", 0, 0, 0);
    if (r->o->swarm.scatter)
        oracle_scatter_damage(r->oracle);
    for (int64_t i = 0; i < r->o->swarm.brokers; i++)
        sim_broker_kill(&r->brokers[i], SIMDISK_POWER, 100 * MILLISECOND);
    oracle_forget_logs(r->oracle);
    return run_until(r, r->world.now + SECOND) && become_well(r);
}

/* Connections that broke without a word are noticed before the rest is judged. */
static bool stay_at_rest(struct run *r)
{
    struct rest rest = {
        .oracle = r->oracle, .brokers = r->brokers, .swarm = &r->o->swarm};

    net_lose_nothing(r->net);
    if (!run_until(r, r->world.now + SETTLE_SECONDS * SECOND) || !become_well(r))
        return false;
    rest_start(&rest, net_requests(r->net));
    if (!run_until(r, r->world.now + REST_SECONDS * SECOND))
        return false;
    rest_judge(&rest, net_requests(r->net));
    return true;
}

/* Records arrive between the restarts. The oracle judges what the third start reads. */
static bool run_restart_twice(struct run *r)
{
    struct sim_broker *b = &r->brokers[r->o->seed / 8 % (uint64_t)r->o->swarm.brokers];

    if (!r->o->swarm.restarts)
        return true;
    note(&r->world, 0, "restarts", b->number + 1, 0, 0);
    r->town.settled = true;
    r->town.resting = false;
    for (int i = 0; i < 2; i++) {
        sim_broker_leave(b, 200 * MILLISECOND, 10 * MILLISECOND);
        if (!run_until(r, r->world.now + (i == 0 ? 2 : 1) * SECOND))
            return false;
    }
    return become_well(r);
}

/* Long enough for L6 to report a log that does not get its turn. With a tiny key map a
 * log stays due for thousands of runs. */
static bool run_await_compaction(struct run *r)
{
    for (int i = 0; i < CALM_DOWN_SECONDS && progress_awaits_compaction(r->progress); i++)
        if (!run_until(r, r->world.now + SECOND))
            return false;
    return true;
}

static bool recover(struct run *r)
{
    trouble_end(r->trouble);
    return run_until(r, r->world.now + 2 * SECOND) && become_well(r) &&
           run_restart_twice(r) && go_on_without_one(r) && end_in_the_dark(r) &&
           stay_at_rest(r) && run_await_compaction(r);
}

/* Where nothing goes wrong and nobody asks for it, no leader has a reason to change. */
static void judge_calm(struct run *r)
{
    const struct swarm *s = &r->o->swarm;

    if (s->calm && !s->admins && s->crash_op == 0 && s->loss_ppm == 0 &&
        oracle_leader_changes(r->oracle) > 0)
        oracle_violation(r->oracle, "L1",
                         "leaders changed %" PRIu64 " times in a calm world",
                         oracle_leader_changes(r->oracle));
}

static void run_raise_threshold(const char *file, const char *name, uint32_t least)
{
    if (thresholds_get(file, name) < least)
        thresholds_set(file, name, least);
}

static void run_draw_thresholds(const struct swarm *s)
{
    thresholds_draw((uint64_t)s->thresholds);
    /* A segment for each batch would make thousands of files, which the simulated disk
     * searches one by one. */
    run_raise_threshold("storage/store/log/log.c", "SEGMENT_OFFSETS_MAX",
                        16 * (uint32_t)swarm_records(s));
}

bool run_once(const struct run_options *o, struct run_result *result)
{
    struct run *r = must_zalloc(sizeof *r);
    bool more;

    *result = (struct run_result){0};
    r->o = o;
    r->result = result;
    check_on_failure(on_check);
    if (setjmp(r->out) != 0) {
        current = NULL;
        return false;
    }
    run_draw_thresholds(&o->swarm);
    build_cluster(r);
    current = r;
    signal(SIGABRT, on_signal);
    signal(SIGSEGV, on_signal);
    build_clients(r);
    trouble_plan(r->trouble, &o->faults);
    more = run_until(r, o->swarm.seconds * SECOND);
    result->disk_ops = simdisk_ops(r->brokers[0].disk);
    judge_calm(r);
    if (more && recover(r))
        oracle_finish(r->oracle);
    current = NULL;
    fill(r);
    /* Most of what a life takes; the next one in this process finds it warm. */
    for (int64_t i = 0; i < o->swarm.brokers; i++)
        simdisk_free(r->brokers[i].disk);
    return true;
}
