/* SPDX-License-Identifier: Apache-2.0
 *
 * Whoever is answered sends the next request: at once, or with a rate when it is due. */
#include "tests/bench/load/protocol.h"
#include "proto/base/memory.h"
#include "tools/leat/bench/probe.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { REQUESTS_MAX = 1000, EVENTS = 256, STUCK_MS = 20000 };

struct producer {
    struct wire wire;
    struct writer *requests; /* the same ones over and over */
    size_t next;             /* of them */
    size_t sent;             /* bytes of that one */
    int64_t owed;            /* requests to send as soon as the socket takes them */
    int64_t heard;           /* answers to the oldest one under way */
    uint64_t *at_us;         /* when each left; a ring of `in_flight` */
    uint64_t left, done;     /* requests */
};

struct run {
    const struct load *load;
    size_t requests; /* of each producer */
    int epoll;
    int64_t flying;
    int64_t records, refused;
    uint64_t began_us, end_us;
    int64_t issued; /* requests, with a rate */
    struct histogram times;
};

static void watch(const struct run *r, struct producer *p, int how, uint32_t events)
{
    struct epoll_event e = {.events = events, .data.ptr = p};

    epoll_ctl(r->epoll, how, p->wire.fd, &e);
}

static void begin(struct run *r, struct producer *p, int number)
{
    const struct load *l = r->load;

    memset(p, 0, sizeof *p);
    wire_open(&p->wire, l, number);
    p->at_us = must_zalloc((size_t)l->in_flight * sizeof *p->at_us);
    p->requests = must_alloc(r->requests * sizeof *p->requests);
    for (size_t n = 0; n < r->requests; n++) {
        const struct cargo c = {.partition =
                                    l->first + number * l->own + (int64_t)n * l->spread,
                                .records = l->records};

        p->requests[n] = writer_growing();
        l->protocol->produce(l, &p->wire, &c, &p->requests[n]);
    }
    /* Each begins elsewhere. */
    p->next = (size_t)number * r->requests / (size_t)l->connections;
    watch(r, p, EPOLL_CTL_ADD, EPOLLIN);
}

static void end(const struct run *r, struct producer *p)
{
    for (size_t n = 0; n < r->requests; n++)
        writer_release(&p->requests[n]);
    free(p->requests);
    free(p->at_us);
    wire_close(&p->wire);
}

/* Send what is owed; the rest when the socket has room again. */
static void pump(struct run *r, struct producer *p)
{
    while (p->owed > 0) {
        const struct writer *request = &p->requests[p->next];
        ssize_t n;

        if (p->sent == 0)
            p->at_us[p->left % (uint64_t)r->load->in_flight] = now_us();
        n = send(p->wire.fd, request->data + p->sent, request->len - p->sent,
                 MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN)
            load_die("send", strerror(errno));
        p->sent += (size_t)(n > 0 ? n : 0);
        if (p->sent < request->len) {
            watch(r, p, EPOLL_CTL_MOD, EPOLLIN | EPOLLOUT);
            return;
        }
        p->sent = 0;
        p->left++;
        p->owed--;
        p->next = (p->next + 1) % r->requests;
    }
}

/* A request was answered: its place is free for another, as long as there is a reason. */
static void answered(struct run *r, struct producer *p, uint64_t now)
{
    const struct load *l = r->load;
    int64_t each = l->records * l->spread;

    histogram_add(&r->times, now - p->at_us[p->done++ % (uint64_t)l->in_flight]);
    r->records += each;
    r->flying--;
    if (l->rate > 0)
        return;
    if (l->total > 0 ? r->records + r->flying * each < l->total : now < r->end_us) {
        p->owed++;
        r->flying++;
    }
}

static void listen_to(struct run *r, struct producer *p)
{
    const struct load *l = r->load;
    int64_t answers = l->protocol->answers_each && !l->atomic ? l->records : 1;
    struct answer a;
    uint64_t now;
    size_t at = 0;

    wire_receive(&p->wire, MSG_DONTWAIT);
    now = now_us();
    while (p->wire.in.len > at) {
        a = l->protocol->answer(
            l, &p->wire, (struct bytes){p->wire.in.data + at, p->wire.in.len - at});
        if (a.len == 0)
            break;
        at += a.len;
        r->refused += a.refused;
        if (a.counts && ++p->heard == answers) {
            p->heard = 0;
            answered(r, p, now);
        }
    }
    wire_drop(&p->wire, at);
    pump(r, p);
}

/* Sends what is due. Returns the microseconds until more is, or -1 after the end. */
static int64_t produce_at_rate(struct run *r, struct producer *producers)
{
    const struct load *l = r->load;
    const uint64_t now = now_us();

    while (l->rate > 0 && now < r->end_us) {
        struct producer *p = &producers[r->issued % l->connections];
        const uint64_t due = r->began_us + (uint64_t)(r->issued * l->records * l->spread *
                                                      1000000 / l->rate);

        if (due > now)
            return (int64_t)(due - now);
        if (p->owed + (int64_t)(p->left - p->done) >= l->in_flight)
            return (int64_t)(r->end_us - now);
        r->issued++;
        r->flying++;
        p->owed++;
        pump(r, p);
    }
    return -1;
}

static void work(struct run *r, struct producer *producers)
{
    struct epoll_event events[EVENTS];
    int64_t due_us;

    while ((due_us = produce_at_rate(r, producers)) >= 0 || r->flying > 0) {
        const int64_t us = due_us >= 0 ? due_us : STUCK_MS * INT64_C(1000);
        int n = epoll_pwait2(r->epoll, events, EVENTS,
                             &(struct timespec){us / 1000000, us % 1000000 * 1000}, NULL);

        if (n == 0 && due_us < 0)
            load_die("produce", "nothing is answered any more");
        for (int i = 0; i < n; i++) {
            struct producer *p = events[i].data.ptr;

            if (events[i].events & EPOLLOUT) {
                watch(r, p, EPOLL_CTL_MOD, EPOLLIN);
                pump(r, p);
            }
            if (events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR))
                listen_to(r, p);
        }
    }
}

void load_produce(struct load *l)
{
    static struct run r;
    struct producer *producers = must_alloc((size_t)l->connections * sizeof *producers);
    int64_t requests = (l->own > 0 ? l->own : l->partitions) / l->spread;
    struct cost cost;
    uint64_t began;

    r.load = l;
    r.requests = (size_t)(requests < 1              ? 1
                          : requests < REQUESTS_MAX ? requests
                                                    : REQUESTS_MAX);
    r.epoll = epoll_create1(EPOLL_CLOEXEC);
    for (int n = 0; n < l->connections; n++)
        begin(&r, &producers[n], n);
    cost = load_cost(l);
    r.began_us = began = now_us();
    r.end_us = began + (uint64_t)l->ms * 1000;
    for (int64_t n = 0; l->rate == 0 && n < l->connections; n++) {
        r.flying += l->in_flight;
        producers[n].owed = l->in_flight;
        pump(&r, &producers[n]);
    }
    work(&r, producers);
    began = now_us() - began;
    printf("{\"refused\": %lld", (long long)r.refused);
    load_print_times("ack", &r.times);
    load_print_sums(l, r.records - r.refused, (r.records - r.refused) * l->size, began,
                    cost);
    for (int64_t n = 0; n < l->connections; n++)
        end(&r, &producers[n]);
    free(producers);
    close(r.epoll);
}

void load_create(struct load *l)
{
    struct wire w;

    wire_open(&w, l, 0);
    if (l->protocol->create) /* else the first record does it */
        l->protocol->create(l, &w);
    wire_close(&w);
    printf("{}\n");
}

void load_idle(struct load *l)
{
    struct wire *wires = must_alloc((size_t)l->connections * sizeof *wires);

    for (int n = 0; n < l->connections; n++)
        wire_open(&wires[n], l, n);
    printf("{\"connections\": %lld}\n", (long long)l->connections);
    fflush(stdout);
    usleep((useconds_t)l->ms * 1000);
    for (int64_t n = 0; n < l->connections; n++)
        wire_close(&wires[n]);
    free(wires);
}
