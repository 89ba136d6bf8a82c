/* SPDX-License-Identifier: Apache-2.0
 *
 * Consumers, each on a thread of its own; and, for `tail`, a producer beside them that
 * does not wait for anybody: a record counts from the moment at which it was due, so a
 * broker that falls behind cannot hide it. */
#include "tests/bench/load/protocol.h"
#include "proto/base/memory.h"
#include "tools/leat/bench/probe.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    MARK = 8,
    QUIET_MS = 400,       /* nobody sends any more */
    SETTLE_US = 300000,   /* until consumers wait for records */
    WARM_US = 200000,     /* the first ones open files */
    REQUEST_MAX = 900000, /* bytes; brokers refuse more than a megabyte */
    UNDER_WAY = 64,       /* requests */
};
static const uint8_t mark[MARK + 1] = "@LeatAt:";

static atomic_bool over;
static bool again; /* who has read all begins anew */

struct bytes cargo_value(const struct cargo *c, const struct load *l, int64_t n)
{
    if (c->due_us > 0) {
        uint64_t due = c->due_us + (uint64_t)((double)n * c->step_us);

        memcpy(l->value, mark, MARK);
        memcpy(l->value + MARK, &due, sizeof due);
    }
    return (struct bytes){l->value, (size_t)l->size};
}

int64_t consumer_see(struct consumer *c, struct bytes records)
{
    const uint8_t *at = records.data, *end = records.data + records.len;
    uint64_t now = now_us(), due;
    int64_t seen = 0;

    while (c->watches && at < end &&
           (at = memmem(at, (size_t)(end - at), mark, MARK)) != NULL) {
        memcpy(&due, at + MARK, sizeof due);
        if (due >= c->since_us)
            histogram_add(&c->late, now > due ? now - due : 0);
        seen++;
        at += c->load->size;
    }
    if (records.len > 0 && (seen > 0 || !c->watches)) {
        c->first_us = c->first_us ? c->first_us : now;
        c->last_us = now;
        c->bytes += (int64_t)records.len;
    }
    return seen;
}

static void *consume(void *arg)
{
    struct consumer *c = arg;
    const struct protocol *p = c->load->protocol;
    struct writer question = writer_growing();
    bool asked = false;

    while (!atomic_load(&over) &&
           (again || c->load->total == 0 || c->records < c->load->total)) {
        size_t len;

        if (!asked) {
            question.len = 0;
            p->ask(c, &question);
            wire_send(&c->wire, &question);
            asked = true;
        }
        if (!wire_receive(&c->wire, 0))
            continue;
        len = p->take(c, (struct bytes){c->wire.in.data, c->wire.in.len});
        wire_drop(&c->wire, len);
        asked = !p->asks || len == 0;
        if (again && c->offset >= c->load->total)
            c->offset = 0;
        if (!c->watches && c->last_us > 0 && now_us() - c->last_us > QUIET_MS * 1000)
            break;
    }
    writer_release(&question);
    return NULL;
}

struct crew {
    struct consumer *members;
    pthread_t *threads;
};

/* They tell how late records are that are due after `since_us`; 0: they only read. */
static void crew_begin(struct crew *crew, const struct load *l, uint64_t since_us)
{
    crew->members = must_zalloc((size_t)l->consumers * sizeof *crew->members);
    crew->threads = must_alloc((size_t)l->consumers * sizeof *crew->threads);
    for (int n = 0; n < l->consumers; n++) {
        struct consumer *c = &crew->members[n];

        c->load = l;
        c->watches = since_us > 0;
        c->since_us = since_us;
        wire_open(&c->wire, l, n + 1);
        wire_be_patient(&c->wire, QUIET_MS);
        if (pthread_create(&crew->threads[n], NULL, consume, c) != 0)
            load_die("consumers", "no thread for one");
    }
}

/* All are done; `sum` gets what they have seen. */
static void crew_end(struct crew *crew, const struct load *l, struct consumer *sum)
{
    for (int64_t n = 0; n < l->consumers; n++) {
        struct consumer *c = &crew->members[n];

        pthread_join(crew->threads[n], NULL);
        sum->records += c->records;
        sum->bytes += c->bytes;
        if (c->first_us > 0 && (sum->first_us == 0 || c->first_us < sum->first_us))
            sum->first_us = c->first_us;
        if (c->last_us > sum->last_us)
            sum->last_us = c->last_us;
        for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++)
            sum->late.buckets[i] += c->late.buckets[i];
        sum->late.count += c->late.count;
        if (c->late.max_us > sum->late.max_us)
            sum->late.max_us = c->late.max_us;
        wire_close(&c->wire);
    }
    free(crew->members);
    free(crew->threads);
}

void load_read(struct load *l)
{
    static struct consumer sum;
    struct cost cost = load_cost(l);
    struct crew crew;

    crew_begin(&crew, l, 0);
    crew_end(&crew, l, &sum);
    if (sum.records == 0)
        load_die(l->topic, "has no records");
    printf("{\"consumers\": %lld", (long long)l->consumers);
    load_print_sums(l, sum.records, sum.bytes, sum.last_us - sum.first_us, cost);
}

void load_again(struct load *l)
{
    static struct consumer sum;
    struct cost cost = load_cost(l);
    struct crew crew;

    if (l->total == 0)
        load_die("total", "says how many records are read again and again");
    again = true;
    crew_begin(&crew, l, 0);
    usleep((useconds_t)l->ms * 1000);
    atomic_store(&over, true);
    crew_end(&crew, l, &sum);
    printf("{\"consumers\": %lld", (long long)l->consumers);
    load_print_sums(l, sum.records, sum.bytes, sum.last_us - sum.first_us, cost);
}

/* ---- the producer that keeps its pace ------------------------------------------------
 */

struct sender {
    const struct load *load;
    struct wire wire;
    struct writer out;
    uint64_t began_us;
    uint64_t end_us; /* no record leaves after that, due or not */
    int64_t total, sent, acknowledged, refused;
    struct {
        uint64_t due_us;
        int64_t records;
    } under_way[UNDER_WAY];
    unsigned left, done; /* requests */
    int64_t heard;       /* answers to the oldest one under way */
    struct histogram times;
};

static uint64_t due_at(const struct sender *s, int64_t record)
{
    return s->began_us + (uint64_t)record * 1000000 / (uint64_t)s->load->rate;
}

static bool is_over(const struct sender *s, uint64_t now)
{
    return s->sent == s->total || now >= s->end_us;
}

static bool has_room(const struct sender *s)
{
    return s->left - s->done < (unsigned)s->load->in_flight;
}

/* How many records may leave now. Without a rate, a full request whenever there is room.
 */
static int64_t due_now(const struct sender *s, uint64_t now)
{
    const struct load *l = s->load;
    int64_t most = REQUEST_MAX / (l->size + 20), due;

    if (!has_room(s) || is_over(s, now))
        return 0;
    if (l->rate == 0)
        return l->records;
    due = now < s->began_us
              ? 0
              : (int64_t)((now - s->began_us) * (uint64_t)l->rate / 1000000) + 1;
    due = (due < s->total ? due : s->total) - s->sent;
    return due < most ? due : most;
}

static void send_due(struct sender *s, uint64_t now, int64_t records)
{
    const struct load *l = s->load;
    const struct cargo cargo = {.records = records,
                                .due_us = l->rate ? due_at(s, s->sent) : now,
                                .step_us = l->rate ? 1e6 / (double)l->rate : 0};

    s->out.len = 0;
    l->protocol->produce(l, &s->wire, &cargo, &s->out);
    s->under_way[s->left % UNDER_WAY].due_us = cargo.due_us;
    s->under_way[s->left++ % UNDER_WAY].records = records;
    s->sent += records;
    wire_send(&s->wire, &s->out);
}

static void hear(struct sender *s)
{
    const struct protocol *p = s->load->protocol;
    uint64_t now;
    size_t at = 0;

    wire_receive(&s->wire, 0);
    now = now_us();
    while (s->wire.in.len > at) {
        int64_t records = s->under_way[s->done % UNDER_WAY].records;
        struct answer a = p->answer(
            s->load, &s->wire, (struct bytes){s->wire.in.data + at, s->wire.in.len - at});

        if (a.len == 0)
            break;
        at += a.len;
        s->refused += a.refused;
        if (!a.counts || ++s->heard < (p->answers_each && !s->load->atomic ? records : 1))
            continue;
        s->heard = 0;
        for (int64_t i = 0; i < records; i++)
            histogram_add(&s->times,
                          now - (s->load->rate > 0
                                     ? due_at(s, s->acknowledged + i)
                                     : s->under_way[s->done % UNDER_WAY].due_us));
        s->done++;
        s->acknowledged += records;
    }
    wire_drop(&s->wire, at);
}

/* Until an answer comes, or the next record is due. */
static void wait_for_news(const struct sender *s, uint64_t now)
{
    struct pollfd p = {.fd = s->wire.fd, .events = POLLIN};
    bool may_send = s->load->rate > 0 && has_room(s) && !is_over(s, now);
    uint64_t next = may_send ? due_at(s, s->sent) : now + 20000000;
    uint64_t wait = next > now ? next - now : 0;
    const struct timespec t = {(time_t)(wait / 1000000), (long)(wait % 1000000) * 1000};

    if (ppoll(&p, 1, &t, NULL) == 0 && !may_send)
        load_die("tail", "nothing is answered any more");
}

static void keep_pace(struct sender *s)
{
    for (;;) {
        uint64_t now = now_us();
        int64_t records = due_now(s, now);
        struct pollfd p = {.fd = s->wire.fd, .events = POLLIN};

        if (records > 0)
            send_due(s, now, records);
        else if (s->left == s->done && is_over(s, now))
            return;
        else
            wait_for_news(s, now);
        if (poll(&p, 1, 0) > 0)
            hear(s);
    }
}

void load_tail(struct load *l)
{
    static struct sender s;
    static struct consumer sum;
    struct crew crew;
    struct cost cost;
    uint64_t took;

    if (l->in_flight > UNDER_WAY)
        load_die("in-flight", "is too much for one producer");
    s.load = l;
    s.out = writer_growing();
    s.total = l->rate > 0 ? l->rate * l->ms / 1000 : -1;
    wire_open(&s.wire, l, 0);
    s.began_us = now_us() + SETTLE_US;
    /* Who is behind at a fixed rate may catch up for a while. */
    s.end_us = s.began_us + (uint64_t)l->ms * (l->rate > 0 ? 1500 : 1000);
    crew_begin(&crew, l, s.began_us + WARM_US);
    usleep(SETTLE_US);
    cost = load_cost(l);
    keep_pace(&s);
    took = now_us() - s.began_us;
    usleep(SETTLE_US);
    atomic_store(&over, true);
    crew_end(&crew, l, &sum);
    printf("{\"refused\": %lld, \"received\": %lld, \"received_bytes\": %lld, "
           "\"receiving_s\": %.4f",
           (long long)s.refused, (long long)sum.records, (long long)sum.bytes,
           (double)(sum.last_us - sum.first_us) / 1e6);
    load_print_times("ack", &s.times);
    load_print_times("late", &sum.late);
    load_print_sums(l, s.acknowledged - s.refused, (s.acknowledged - s.refused) * l->size,
                    took, cost);
    wire_close(&s.wire);
    writer_release(&s.out);
}
