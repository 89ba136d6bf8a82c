/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/log_history.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

struct history_line {
    TAILQ_ENTRY(history_line) link;
    size_t len;
    char text[];
};

/* Says which line of its kind is removed next. */
struct history_ring {
    struct history_line **lines;
    size_t size, next;
};

static struct history_line *access_lines[LOG_HISTORY_ACCESS_LINES],
    *other_lines[LOG_HISTORY_LINES];

static struct {
    pthread_mutex_t lock;
    TAILQ_HEAD(history_lines, history_line) lines; /* oldest first */
    struct history_ring access, other;
} history = {.lock = PTHREAD_MUTEX_INITIALIZER,
             .lines = TAILQ_HEAD_INITIALIZER(history.lines),
             .access = {access_lines, LOG_HISTORY_ACCESS_LINES, 0},
             .other = {other_lines, LOG_HISTORY_LINES, 0}};

static bool history_is_access(const char *event)
{
    return strncmp(event, "login.", strlen("login.")) == 0 ||
           strcmp(event, "allowed") == 0 || strcmp(event, "denied") == 0 ||
           strcmp(event, "would_deny") == 0;
}

void log_history_add(const char *event, const char *line, size_t len)
{
    struct history_ring *ring =
        history_is_access(event) ? &history.access : &history.other;
    struct history_line *added = malloc(sizeof *added + len), *removed;

    if (added == NULL)
        return;
    added->len = len;
    memcpy(added->text, line, len);
    pthread_mutex_lock(&history.lock);
    removed = ring->lines[ring->next];
    if (removed != NULL)
        TAILQ_REMOVE(&history.lines, removed, link);
    ring->lines[ring->next] = added;
    ring->next = (ring->next + 1) % ring->size;
    TAILQ_INSERT_TAIL(&history.lines, added, link);
    pthread_mutex_unlock(&history.lock);
    free(removed);
}

void log_history_write(size_t count, struct writer *out)
{
    const struct history_line *first = NULL;

    pthread_mutex_lock(&history.lock);
    for (const struct history_line *line = TAILQ_LAST(&history.lines, history_lines);
         line != NULL && count-- > 0; line = TAILQ_PREV(line, history_lines, link))
        first = line;
    for (; first != NULL; first = TAILQ_NEXT(first, link))
        write_bytes(out, first->text, first->len);
    pthread_mutex_unlock(&history.lock);
}
