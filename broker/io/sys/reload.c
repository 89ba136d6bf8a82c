/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/reload.h"

#include "broker/io/sys/file_version.h"
#include "proto/base/memory.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

struct watched {
    char *path; /* "": reload_watch_requests */
    reload_again *again;
    reload_again *retry; /* NULL: none is due */
    bool is_output;      /* its removal is a change */
    bool has_settled;    /* the last two looks agree */
    void *ctx;
    struct file_version read, seen; /* when it was read, and lately */
};

struct reload {
    struct event *timer;
    struct watched *list;
    size_t count;
};

/* An input that is not there just now has not changed. */
static struct file_version look_at(const struct watched *w)
{
    return file_version_of(w->path, w->is_output ? (struct file_version){0} : w->read);
}

static bool reload_is_same_reader(const struct watched *a, const struct watched *b)
{
    return a->again == b->again && a->ctx == b->ctx;
}

/* What belongs together is read together. */
static void read_again(struct reload *r, const struct watched *one, reload_again *read)
{
    for (size_t i = 0; i < r->count; i++) {
        struct watched *w = &r->list[i];

        if (reload_is_same_reader(w, one)) {
            w->read = w->seen = look_at(w);
            w->retry = NULL;
            w->has_settled = false; /* at most one read per look */
        }
    }
    read(one->ctx);
}

static bool reload_all_have_settled(const struct reload *r, const struct watched *one)
{
    for (size_t i = 0; i < r->count; i++)
        if (reload_is_same_reader(&r->list[i], one) && !r->list[i].has_settled)
            return false;
    return true;
}

static void on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct reload *r = arg;

    for (size_t i = 0; i < r->count; i++) {
        struct watched *w = &r->list[i];
        const struct file_version now = look_at(w);

        w->has_settled = file_version_equal(&now, &w->seen);
        w->seen = now;
    }
    for (size_t i = 0; i < r->count; i++) {
        const struct watched *w = &r->list[i];

        if (w->has_settled && (!file_version_equal(&w->seen, &w->read) ||
                               (w->is_output && w->seen.inode == 0)))
            read_again(r, w, w->again);
    }
    for (size_t i = 0; i < r->count; i++) {
        const struct watched *w = &r->list[i];

        if (w->retry != NULL && reload_all_have_settled(r, w))
            read_again(r, w, w->retry);
    }
}

struct reload *reload_new(struct event_base *base, int interval_ms)
{
    const struct timeval interval = {interval_ms / 1000, interval_ms % 1000 * 1000};
    struct reload *r = must_zalloc(sizeof *r);

    r->timer = event_new(base, -1, EV_PERSIST, on_timer, r);
    event_add(r->timer, &interval);
    return r;
}

void reload_free(struct reload *r)
{
    if (r == NULL)
        return;
    event_free(r->timer);
    while (r->count > 0)
        free(r->list[--r->count].path);
    free(r->list);
    free(r);
}

static void reload_add(struct reload *r, const char *path, reload_again *again, void *ctx)
{
    struct watched *w;

    r->list = must_realloc(r->list, (r->count + 1) * sizeof *r->list);
    w = &r->list[r->count++];
    *w = (struct watched){.path = must_text(path), .again = again, .ctx = ctx};
    w->read = w->seen = look_at(w);
}

void reload_watch(struct reload *r, const char *path, reload_again *again, void *ctx)
{
    if (path[0] != '\0')
        reload_add(r, path, again, ctx);
}

void reload_watch_output(struct reload *r, const char *path, reload_again *again,
                         void *ctx)
{
    reload_add(r, path, again, ctx);
    r->list[r->count - 1].is_output = true;
}

void reload_watch_requests(struct reload *r, reload_again *again, void *ctx)
{
    reload_add(r, "", again, ctx);
}

void reload_retry(struct reload *r, reload_again *retry, void *ctx)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->list[i].ctx == ctx)
            r->list[i].retry = retry;
}

size_t reload_all(struct reload *r)
{
    size_t files = 0;

    for (size_t i = 0; i < r->count; i++) {
        bool is_first = true;

        for (size_t j = 0; j < i; j++)
            if (reload_is_same_reader(&r->list[j], &r->list[i]))
                is_first = false;
        if (is_first)
            read_again(r, &r->list[i], r->list[i].again);
        files += r->list[i].path[0] != '\0';
    }
    return files;
}
