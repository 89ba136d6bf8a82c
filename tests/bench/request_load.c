/* SPDX-License-Identifier: Apache-2.0
 *
 * request_load native|http|mqtt PORT CONNECTIONS MILLISECONDS GREETING REQUEST
 *
 * Each connection to 127.0.0.1 sends the file GREETING, if that is not empty, and then
 * the file REQUEST again and again, one at a time. Prints the responses and the seconds.
 * With mqttN in place of mqtt the file has N messages, and a response is N PUBACKs.
 * The same loop serves all three protocols, so that the client costs the same. */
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

enum { RESPONSE_MAX = 4096, PREFACE = 8, EVENTS = 256 };

struct client {
    int fd;
    size_t len;
    char received[RESPONSE_MAX + 1];
};

static const char *protocol;
static size_t mqtt_packets = 1; /* of a response, 4 bytes each */

static double seconds_now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static struct writer read_file(const char *path)
{
    struct writer all = writer_growing();
    FILE *file = fopen(path, "rb");
    char piece[65536];
    size_t len;

    CHECK(file != NULL);
    while ((len = fread(piece, 1, sizeof piece, file)) > 0)
        write_bytes(&all, piece, len);
    CHECK(!all.failed && fclose(file) == 0);
    return all;
}

static bool response_is_whole(const struct client *c)
{
    const uint8_t *data = (const uint8_t *)c->received;
    const size_t skip = strncmp(c->received, "LEAT", 4) == 0 ? PREFACE : 0;

    if (protocol[0] == 'n')
        return c->len >= skip + 4 && c->len == skip + 4 + load_u32(data + skip);
    if (protocol[0] == 'm')
        return c->len == 4 * mqtt_packets;
    CHECK(c->len < 12 || strncmp(c->received, "HTTP/1.1 200", 12) == 0);
    return c->len > 2 && strcmp(c->received + c->len - 2, "}\n") == 0;
}

/* One read; true when that completes a response. */
static bool client_receive(struct client *c)
{
    const ssize_t n = read(c->fd, c->received + c->len, RESPONSE_MAX - c->len);

    CHECK(n > 0);
    c->len += (size_t)n;
    c->received[c->len] = '\0';
    if (!response_is_whole(c))
        return false;
    c->len = 0;
    return true;
}

static void client_send(const struct client *c, const struct writer *data)
{
    CHECK(write(c->fd, data->data, data->len) == (ssize_t)data->len);
}

static void client_connect(struct client *c, uint16_t port, const struct writer *greeting)
{
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int one = 1;

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(c->fd >= 0 && connect(c->fd, (const struct sockaddr *)&to, sizeof to) == 0);
    CHECK(setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) == 0);
    if (greeting->len == 0)
        return;
    client_send(c, greeting);
    while (!client_receive(c))
        continue;
}

int main(int argc, char **argv)
{
    struct epoll_event events[EVENTS];
    struct writer greeting, request;
    struct client *clients;
    const int poller = epoll_create1(0);
    double began, until;
    size_t count, responses = 0;

    CHECK(argc == 7 && poller >= 0);
    protocol = argv[1];
    count = strtoul(argv[3], NULL, 10);
    greeting = read_file(argv[5]);
    request = read_file(argv[6]);
    clients = must_zalloc(count * sizeof *clients);
    for (size_t i = 0; i < count; i++) {
        struct epoll_event wanted = {.events = EPOLLIN, .data.ptr = &clients[i]};

        client_connect(&clients[i], (uint16_t)strtoul(argv[2], NULL, 10), &greeting);
        CHECK(epoll_ctl(poller, EPOLL_CTL_ADD, clients[i].fd, &wanted) == 0);
    }
    if (protocol[0] == 'm' && protocol[4] != '\0')
        mqtt_packets = strtoul(protocol + 4, NULL, 10);
    began = seconds_now();
    until = began + strtod(argv[4], NULL) / 1000;
    for (size_t i = 0; i < count; i++)
        client_send(&clients[i], &request);
    while (count > 0) {
        const int ready = epoll_wait(poller, events, EVENTS, -1);
        const bool goes_on = seconds_now() < until;

        for (int i = 0; i < ready; i++) {
            if (!client_receive(events[i].data.ptr))
                continue;
            responses++;
            if (goes_on)
                client_send(events[i].data.ptr, &request);
            else
                count--;
        }
    }
    printf("%zu %f\n", responses, seconds_now() - began);
    free(clients);
    writer_release(&greeting);
    writer_release(&request);
    return 0;
}
