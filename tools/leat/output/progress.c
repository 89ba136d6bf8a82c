/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { REPAINT_MS = 200, REPEAT_MS = 10000, FIRST_MS = 1000 };

int64_t monotonic_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

void progress_start(struct progress *p, const struct output *o, const char *verb)
{
    int64_t now = monotonic_ms();

    *p = (struct progress){
        .output = o, .verb = verb, .started_ms = now, .painted_ms = now};
    p->terminal = isatty(STDERR_FILENO) && !o->quiet;
}

int64_t progress_ms(const struct progress *p)
{
    return monotonic_ms() - p->started_ms;
}

static bool is_due(const struct progress *p, int64_t now)
{
    return !p->output->quiet && now - p->started_ms >= FIRST_MS &&
           now - p->painted_ms >= (p->terminal ? REPAINT_MS : REPEAT_MS);
}

static void paint(struct progress *p, int64_t now, const char *text)
{
    fprintf(stderr, "%s%s%s", p->terminal ? "\r" : "", text,
            p->terminal ? "\033[K" : "\n");
    p->painted = true;
    p->painted_ms = now;
}

void progress_update(struct progress *p, uint64_t count, uint64_t bytes)
{
    char records[32], size[32], rate[32], text[160];
    int64_t now = p->output->quiet ? 0 : monotonic_ms(), ms = now - p->started_ms;

    p->count = count;
    p->bytes = bytes;
    if (!is_due(p, now))
        return;
    snprintf(text, sizeof text, "%s %s records  %s  %s/s", p->verb,
             count_text(count, records), bytes_text(bytes, size),
             count_text(count * 1000 / (uint64_t)ms, rate));
    paint(p, now, text);
}

void progress_tell(struct progress *p, const char *format, ...)
{
    int64_t now = monotonic_ms();
    char text[160];
    va_list args;

    if (!is_due(p, now))
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    paint(p, now, text);
}

void progress_end(struct progress *p)
{
    if (p->terminal && p->painted)
        fputs("\r\033[K", stderr);
}
