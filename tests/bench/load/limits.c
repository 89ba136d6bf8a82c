/* SPDX-License-Identifier: Apache-2.0
 *
 * What this machine can do at best, to be measured beside the brokers:
 *
 *     limits DIR MS [RATE]
 *
 * Durable writes and a round trip over loopback, as `leat bench` measures them, and both
 * in one; how many bytes one thread gives to ten readers; and for how long threads that
 * do nothing but look at the clock are held up, which no broker can help. One line of
 * JSON. With RATE, only the latency of the bare server: for so many requests of 1 KiB a
 * second, or with 0 for one request at a time. */
#include "proto/base/memory.h"
#include "storage/disk/disk_uring.h"
#include "tools/leat/bench/histogram.h"
#include "tools/leat/bench/probe.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

enum { READERS = 10, PIECE = 256 * 1024, HELD_UP_US = 500 };

/* ---- one to many ---------------------------------------------------------------------
 */

static void *swallow(void *fd)
{
    char *memory = must_alloc(PIECE);

    while (read((int)(intptr_t)fd, memory, PIECE) > 0)
        continue;
    free(memory);
    return NULL;
}

/* Both ends of so many connections over loopback. */
static bool connect_all(struct pollfd *ours, int *theirs, int count)
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool ok = listener >= 0 && bind(listener, (struct sockaddr *)&a, len) == 0 &&
              listen(listener, READERS) == 0 &&
              getsockname(listener, (struct sockaddr *)&a, &len) == 0;

    for (int n = 0; ok && n < count; n++) {
        ours[n] =
            (struct pollfd){socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), POLLOUT, 0};
        ok = connect(ours[n].fd, (struct sockaddr *)&a, len) == 0 &&
             (theirs[n] = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;
    }
    close(listener);
    return ok;
}

static double fan_out(int64_t ms)
{
    struct pollfd ours[READERS];
    int theirs[READERS];
    pthread_t threads[READERS];
    struct iovec piece = {must_zalloc(PIECE), PIECE};
    const struct msghdr message = {.msg_iov = &piece, .msg_iovlen = 1};
    uint64_t began, took, bytes = 0;

    if (!connect_all(ours, theirs, READERS))
        return 0;
    for (int n = 0; n < READERS; n++)
        if (pthread_create(&threads[n], NULL, swallow, (void *)(intptr_t)theirs[n]) != 0)
            return 0;
    began = now_us();
    while ((took = now_us() - began) < (uint64_t)ms * 1000 &&
           poll(ours, READERS, 1000) > 0)
        for (int n = 0; n < READERS; n++) {
            ssize_t sent =
                ours[n].revents & POLLOUT
                    ? sendmsg(ours[n].fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL)
                    : 0;

            bytes += (uint64_t)(sent > 0 ? sent : 0);
        }
    for (int n = 0; n < READERS; n++) {
        shutdown(ours[n].fd, SHUT_RDWR);
        pthread_join(threads[n], NULL);
        close(ours[n].fd);
        close(theirs[n]);
    }
    free(piece.iov_base);
    return (double)bytes * 1e6 / (double)took;
}

/* ---- a bare server -------------------------------------------------------------------
 *
 * A byte is a request to store 1 KiB. It writes the blocks for all that have come through
 * io_uring, as the broker does, and answers each with a byte.
 */

enum { BLOCKS = 1024, REQUESTS_MAX = 1024, REQUEST_BYTES = 1024 };

struct server {
    struct disk *disk;
    struct disk_op write;
    struct iovec blocks;
    int fd;
};

static void *serve(void *arg)
{
    struct server *s = arg;
    char requests[REQUESTS_MAX];
    ssize_t count;

    for (size_t block = 0; (count = read(s->fd, requests, sizeof requests)) > 0;) {
        const size_t blocks =
            ((size_t)count * REQUEST_BYTES + DISK_ALIGN - 1) / DISK_ALIGN;

        block = block + blocks <= BLOCKS ? block : 0;
        s->write.offset = block * DISK_ALIGN;
        s->blocks.iov_len = blocks * DISK_ALIGN;
        block += blocks;
        if (disk_call(s->disk, &s->write) != STATUS_OK ||
            write(s->fd, requests, (size_t)count) != count)
            break;
    }
    close(s->fd);
    return NULL;
}

static void ask_singly(int fd, int64_t ms, struct histogram *times)
{
    const uint64_t end = now_us() + (uint64_t)ms * 1000;
    char byte = 0;
    uint64_t at;

    while ((at = now_us()) < end && write(fd, &byte, 1) == 1 && read(fd, &byte, 1) == 1)
        histogram_add(times, now_us() - at);
}

/* A request's time counts from when it was due. */
static void ask_at_rate(int fd, int64_t ms, uint64_t rate, struct histogram *times)
{
    const uint64_t began = now_us(), total = rate * (uint64_t)ms / 1000;
    char bytes[REQUESTS_MAX] = {0};

    prctl(PR_SET_TIMERSLACK, 1);
    for (uint64_t sent = 0, answered = 0; answered < total;) {
        const uint64_t now = now_us(),
                       next = sent < total ? began + sent * 1000000 / rate : now + 100000;
        const uint64_t due = (now - began) * rate / 1000000 + 1;
        const struct timespec wait = {0, next > now ? (long)(next - now) * 1000 : 0};
        ssize_t count = 0;

        if (sent < total && sent < due) {
            const uint64_t left = (due < total ? due : total) - sent;

            if ((count = write(fd, bytes, left < sizeof bytes ? left : sizeof bytes)) <=
                0)
                return;
            sent += (uint64_t)count;
        }
        if (ppoll(&(struct pollfd){fd, POLLIN, 0}, 1, &wait, NULL) <= 0)
            continue;
        if ((count = read(fd, bytes, sizeof bytes)) <= 0)
            return;
        for (const uint64_t at = now_us(); count > 0; count--)
            histogram_add(times, at - (began + answered++ * 1000000 / rate));
    }
}

static void ask_server(struct server *s, int64_t ms, uint64_t rate,
                       struct histogram *times)
{
    const int on = 1;
    struct pollfd ours;
    pthread_t thread;

    if (!connect_all(&ours, &s->fd, 1) || pthread_create(&thread, NULL, serve, s) != 0)
        return;
    setsockopt(ours.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (rate > 0)
        ask_at_rate(ours.fd, ms, rate, times);
    else
        ask_singly(ours.fd, ms, times);
    close(ours.fd);
    pthread_join(thread, NULL);
}

/* Leaves `times` empty without io_uring. */
static void measure_bare_server(const char *dir, int64_t ms, uint64_t rate,
                                struct histogram *times)
{
    static _Alignas(DISK_ALIGN) char zeros[BLOCKS * DISK_ALIGN];
    struct server s = {
        .write = {.kind = DISK_OPEN, .path = "bare", .flags = DISK_CREATE | DISK_DIRECT},
        .blocks = {zeros, sizeof zeros}};

    if (disk_uring_open(dir, &s.disk) != STATUS_OK)
        return;
    if (disk_call(s.disk, &s.write) == STATUS_OK) {
        s.write = (struct disk_op){.kind = DISK_WRITE,
                                   .file = s.write.file,
                                   .iov = &s.blocks,
                                   .iov_count = 1,
                                   .sync = true};
        if (disk_call(s.disk, &s.write) == STATUS_OK)
            ask_server(&s, ms, rate, times);
        close(s.write.file);
    }
    if (disk_remove(s.disk, "bare") != STATUS_OK)
        fprintf(stderr, "limits: %s/bare cannot be removed\n", dir);
    disk_close(s.disk);
}

/* ---- pauses --------------------------------------------------------------------------
 */

struct watch {
    uint64_t end_us;
    uint64_t held_us, longest_us;
};

static void *look_at_clock(void *arg)
{
    struct watch *w = arg;
    uint64_t last = now_us(), now;

    while ((now = now_us()) < w->end_us) {
        if (now - last > HELD_UP_US)
            w->held_us += now - last;
        if (now - last > w->longest_us)
            w->longest_us = now - last;
        last = now;
    }
    return NULL;
}

/* Share of the time in which a thread did not run though it wanted to, with as many of
 * them as there are processors. */
static double pauses(int64_t ms, uint64_t *longest_us)
{
    long n = sysconf(_SC_NPROCESSORS_ONLN);
    struct watch *watches = must_zalloc((size_t)n * sizeof *watches);
    pthread_t *threads = must_alloc((size_t)n * sizeof *threads);
    uint64_t held = 0, end = now_us() + (uint64_t)ms * 1000;
    long started = 0;

    for (; started < n; started++) {
        watches[started].end_us = end;
        if (pthread_create(&threads[started], NULL, look_at_clock, &watches[started]) !=
            0)
            break;
    }
    *longest_us = 0;
    for (long i = 0; i < started; i++) {
        pthread_join(threads[i], NULL);
        held += watches[i].held_us;
        if (watches[i].longest_us > *longest_us)
            *longest_us = watches[i].longest_us;
    }
    free(watches);
    free(threads);
    return (double)held / ((double)ms * 1000 * (double)(started ? started : 1));
}

int main(int argc, char **argv)
{
    static struct histogram acks;
    int64_t ms = argc == 3 || argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    struct probe p;
    uint64_t longest;
    double fan, held;

    if (ms <= 0) {
        fprintf(stderr, "usage: limits DIR MS [RATE]\n");
        return 2;
    }
    if (argc == 4) {
        measure_bare_server(argv[1], ms, strtoull(argv[3], NULL, 10), &acks);
        printf("{\"ack_p50_us\": %llu, \"ack_p99_us\": %llu}\n",
               (unsigned long long)histogram_at(&acks, 50),
               (unsigned long long)histogram_at(&acks, 99));
        return acks.count == 0;
    }
    probe_run(&p, argv[1], ms);
    if (!p.disk) {
        fprintf(stderr, "limits: %s\n", p.why);
        return 1;
    }
    measure_bare_server(argv[1], ms / 2, 0, &acks);
    fan = fan_out(ms / 2);
    held = pauses(ms / 2, &longest);
    printf(
        "{\"write_p50_us\": %llu, \"write_p99_us\": %llu, \"trip_p50_us\": %llu, "
        "\"trip_p99_us\": %llu, \"disk_bytes_per_s\": %.0f, \"fan_bytes_per_s\": %.0f, "
        "\"held_up\": %.5f, \"held_up_max_us\": %llu, \"ack_p50_us\": %llu}\n",
        (unsigned long long)p.write_p50_us, (unsigned long long)p.write_p99_us,
        (unsigned long long)p.round_trip_p50_us, (unsigned long long)p.round_trip_p99_us,
        p.disk_bytes_per_s, fan, held, (unsigned long long)longest,
        (unsigned long long)histogram_at(&acks, 50));
    return 0;
}
