/* SPDX-License-Identifier: Apache-2.0
 *
 * The latency that this machine allows, to be measured beside the brokers:
 *
 *     bare_server DIR MS RATE
 *
 * RATE requests a second go over loopback to a server that only writes 1 KiB for each
 * durably and answers. Prints one line of JSON. */
#include "storage/disk/disk_uring.h"
#include "tests/bench/load/load.h"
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

/* Both ends of a connection over loopback. */
static bool connect_pair(int *ours, int *theirs)
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool ok = listener >= 0 && bind(listener, (struct sockaddr *)&a, len) == 0 &&
                    listen(listener, 1) == 0 &&
                    getsockname(listener, (struct sockaddr *)&a, &len) == 0 &&
                    (*ours = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) >= 0 &&
                    connect(*ours, (struct sockaddr *)&a, len) == 0 &&
                    (*theirs = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;

    close(listener);
    return ok;
}

/* A byte is a request to store 1 KiB. The server writes the blocks for all that have come
 * through io_uring, as the broker does, and answers each with a byte. */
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
    int ours;
    pthread_t thread;

    if (!connect_pair(&ours, &s->fd) || pthread_create(&thread, NULL, serve, s) != 0)
        return;
    setsockopt(ours, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(s->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    ask_at_rate(ours, ms, rate, times);
    close(ours);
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
        fprintf(stderr, "bare_server: %s/bare cannot be removed\n", dir);
    disk_close(s.disk);
}

int main(int argc, char **argv)
{
    static struct histogram acks;
    const int64_t ms = argc == 4 ? strtol(argv[2], NULL, 10) : 0;
    const uint64_t rate = argc == 4 ? strtoull(argv[3], NULL, 10) : 0;

    if (ms <= 0 || rate == 0) {
        fprintf(stderr, "usage: bare_server DIR MS RATE\n");
        return 2;
    }
    measure_bare_server(argv[1], ms, rate, &acks);
    printf("{\"requests\": %llu", (unsigned long long)acks.count);
    load_print_times("ack", &acks);
    printf("}\n");
    return acks.count == 0;
}
