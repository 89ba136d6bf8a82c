/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/http/probe.h"

#include "broker/core/settings/endpoint.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PATIENCE_S = 5, EXIT_GOOD = 0, EXIT_BAD = 1, EXIT_USAGE = 2 };

/* -1 with errno. Both directions give up after PATIENCE_S. */
static int connect_to(const struct endpoint *at)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval patience = {PATIENCE_S, 0};
    struct addrinfo *found;
    char port[8];
    int fd = -1;

    snprintf(port, sizeof port, "%u", at->port);
    if (getaddrinfo(endpoint_is_every(at) ? "127.0.0.1" : at->host, port, &hints,
                    &found)) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    for (const struct addrinfo *i = found; i != NULL && fd < 0; i = i->ai_next) {
        fd = socket(i->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0)
            continue;
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
        if (connect(fd, i->ai_addr, i->ai_addrlen) != 0) {
            int error = errno;

            close(fd);
            fd = -1;
            errno = error;
        }
    }
    freeaddrinfo(found);
    return fd;
}

/* Print what follows the head; whether the head says 200. */
static bool print_answer(FILE *from)
{
    char line[1024];
    unsigned status = 0;

    if (fgets(line, sizeof line, from) == NULL ||
        sscanf(line, "HTTP/%*u.%*u %u", &status) != 1)
        return false;
    while (fgets(line, sizeof line, from) != NULL && strcspn(line, "\r\n") > 0)
        continue;
    while (fgets(line, sizeof line, from) != NULL)
        fputs(line, stdout);
    return status == 200 && !ferror(from);
}

int probe_run(const struct config *c, const char *page)
{
    const char *text = config_text(c, CONFIG_HTTP_LISTEN);
    struct endpoint at;
    FILE *connection;
    bool good;
    int fd;

    if (text[0] == '\0' || endpoint_parse(text, &at)) {
        fprintf(stderr, "leatd: --probe needs http.listen, which is not set\n");
        return EXIT_USAGE;
    }
    fd = connect_to(&at);
    if (fd < 0) {
        fprintf(stderr, "leatd: no response from %s (http.listen): %s\n", text,
                strerror(errno));
        return EXIT_BAD;
    }
    dprintf(fd, "GET /%s HTTP/1.0\r\n\r\n", page);
    connection = fdopen(fd, "r");
    good = connection != NULL && print_answer(connection);
    if (connection != NULL)
        fclose(connection);
    return good ? EXIT_GOOD : EXIT_BAD;
}
