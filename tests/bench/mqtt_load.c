/* SPDX-License-Identifier: Apache-2.0
 *
 * mqtt_load PORT PUBLISHERS SUBSCRIBERS MESSAGES NAME
 *
 * MQTT 3.1.1 clients on 127.0.0.1. The subscribers have persistent sessions, and
 * subscribe unless theirs is present. Each publisher sends MESSAGES of 100 bytes with QoS
 * 1, 20 at a time, and each subscriber gets all of them; without publishers each has a
 * filter of its own, NAME/NUMBER/#, and waits for MESSAGES. Prints the seconds until all
 * were connected, how many sessions were present, and the seconds until all was
 * delivered. Then it waits for the end of its input. */
#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum {
    IN_FLIGHT = 20,
    PAYLOAD = 100,
    INPUT_MAX = 4096,
    EVENTS = 256,
    CONNECTING_MAX = 1000
};
enum { CONNACK = 2, PUBLISH = 3, PUBACK = 4, SUBACK = 9 };

struct client {
    int fd;
    bool publishes;
    size_t number, sent, len;
    uint8_t input[INPUT_MAX];
};

static const char *name;
static size_t publishers, messages, ready, present, delivered, acknowledged;
static struct writer out;

static double seconds_now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void put_text(const char *text)
{
    write_u16(&out, (uint16_t)strlen(text));
    write_text(&out, text);
}

static void client_flush(const struct client *c)
{
    CHECK(out.len == 0 || write(c->fd, out.data, out.len) == (ssize_t)out.len);
    out.len = 0;
}

static void put_message(struct client *c)
{
    if (c->sent == messages)
        return;
    write_u8(&out, PUBLISH << 4 | 2);
    write_uvarint(&out, (uint32_t)(strlen(name) + 4 + PAYLOAD));
    put_text(name);
    write_u16(&out, (uint16_t)(c->sent++ % UINT16_MAX + 1));
    memset(write_reserve(&out, PAYLOAD), 'x', PAYLOAD);
}

static void put_subscribe(const struct client *c)
{
    char filter[64];

    (void)snprintf(filter, sizeof filter, publishers > 0 ? "%s" : "%s/%zu/#", name,
                   c->number);
    write_u8(&out, 0x82);
    write_u8(&out, (uint8_t)(strlen(filter) + 5));
    write_u16(&out, 1);
    put_text(filter);
    write_u8(&out, 1);
}

static void client_take(struct client *c, int type, const uint8_t *body)
{
    if (type == PUBLISH) {
        write_u16(&out, PUBACK << 12 | 2);
        write_bytes(&out, body + 2 + load_u16(body), 2);
        delivered++;
    } else if (type == PUBACK) {
        put_message(c);
        acknowledged++;
    } else if (type == CONNACK && !c->publishes && body[0] == 0) {
        CHECK(body[1] == 0);
        put_subscribe(c);
    } else {
        CHECK(type == CONNACK ? body[1] == 0 : type == SUBACK && body[2] == 1);
        present += type == CONNACK && body[0] == 1;
        ready++;
    }
}

/* All packets of this load are shorter than 128 bytes. */
static void client_receive(struct client *c)
{
    const ssize_t n = read(c->fd, c->input + c->len, INPUT_MAX - c->len);
    size_t at = 0;

    CHECK(n > 0);
    c->len += (size_t)n;
    for (; c->len - at >= 2 && c->len - at >= 2U + c->input[at + 1];
         at += 2U + c->input[at + 1]) {
        CHECK(c->input[at + 1] < 128);
        client_take(c, c->input[at] >> 4, c->input + at + 2);
    }
    memmove(c->input, c->input + at, c->len -= at);
    client_flush(c);
}

static void client_connect(struct client *c, int poller, uint16_t port)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = c};
    const int one = 1;
    char id[64];

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(c->fd >= 0 && connect(c->fd, (const struct sockaddr *)&to, sizeof to) == 0);
    CHECK(setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) == 0);
    CHECK(epoll_ctl(poller, EPOLL_CTL_ADD, c->fd, &wanted) == 0);
    (void)snprintf(id, sizeof id, "%s-%zu", name, c->number);
    write_u8(&out, 0x10);
    write_u8(&out, (uint8_t)(strlen(id) + 12));
    put_text("MQTT");
    write_u32(&out, 0x04000000U | (c->publishes ? 0x020000U : 0));
    put_text(id);
    client_flush(c);
}

static void serve(int poller)
{
    struct epoll_event events[EVENTS];
    const int count = epoll_wait(poller, events, EVENTS, 60000);

    CHECK(count > 0);
    for (int i = 0; i < count; i++)
        client_receive(events[i].data.ptr);
}

int main(int argc, char **argv)
{
    const int poller = epoll_create1(0);
    struct client *clients;
    double began, connected;
    size_t subscribers, count;

    CHECK(argc == 6 && poller >= 0 && strlen(argv[5]) <= 16);
    publishers = strtoul(argv[2], NULL, 10);
    subscribers = strtoul(argv[3], NULL, 10);
    messages = strtoul(argv[4], NULL, 10);
    name = argv[5];
    count = publishers + subscribers;
    clients = must_zalloc(count * sizeof *clients);
    out = writer_growing();
    began = seconds_now();
    for (size_t i = 0; ready < count;) {
        for (; i < count && i - ready < CONNECTING_MAX; i++) {
            clients[i].publishes = i < publishers;
            clients[i].number = i;
            client_connect(&clients[i], poller, (uint16_t)strtoul(argv[1], NULL, 10));
        }
        serve(poller);
    }
    connected = seconds_now();
    for (size_t i = 0; i < publishers; i++) {
        for (size_t k = 0; k < IN_FLIGHT; k++)
            put_message(&clients[i]);
        client_flush(&clients[i]);
    }
    while (delivered < (publishers > 0 ? publishers : 1) * messages * subscribers ||
           acknowledged < publishers * messages)
        serve(poller);
    printf("%f %zu %f\n", connected - began, present, seconds_now() - connected);
    CHECK(fflush(stdout) == 0 && getchar() == EOF);
    free(clients);
    writer_release(&out);
    return 0;
}
