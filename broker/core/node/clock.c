/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/clock.h"

#include "broker/core/settings/config.h"
#include "broker/core/settings/replace_file.h"
#include "broker/core/shard/problems.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { HISTORY_BYTES_MAX = 8 + CLOCK_STEPS_MAX * 16 + 4, WRITE_RETRY_MS = 10 * 1000 };

static const char history_path[] = "clock";

struct history_bytes {
    uint8_t data[HISTORY_BYTES_MAX];
    size_t len;
};

struct clock_monitor {
    struct node *node;
    struct clock_check check;
    struct clock_comparison latest;
    unsigned published; /* the version of `check` that the shards have */
    bool has_problem;

    struct history_bytes wanted, writing;
    struct replace_file replace;
    bool is_unsaved, is_writing;
    bool has_write_failed;
    int64_t write_after_ms;
};

bool node_clock_is_suspect(const struct node *n)
{
    return !n->clock.is_confirmed ||
           !clock_is_close(clock_offset(n->now), n->clock.reference_ms);
}

/* ---- the file ------------------------------------------------------------------------
 */

static void clock_history_encode(const struct clock_history *h, struct history_bytes *out)
{
    struct writer w = writer_fixed(out->data, sizeof out->data);

    write_i64(&w, h->behind_ms);
    for (uint32_t i = 0; i < h->steps.count; i++) {
        write_i64(&w, h->steps.list[i].from_ms);
        write_i64(&w, h->steps.list[i].by_ms);
    }
    write_u32(&w, crc32c(0, w.data, w.len));
    CHECK(!writer_status(&w));
    out->len = w.len;
}

static bool clock_history_decode(struct bytes in, struct clock_history *h)
{
    struct reader r = reader_of(in.data, in.len);
    bool valid;

    h->behind_ms = read_i64(&r);
    valid = h->behind_ms >= 0 && h->behind_ms < CLOCK_RANGE_MS;
    while (reader_left(&r) >= 16 && h->steps.count < CLOCK_STEPS_MAX) {
        struct clock_step *step = &h->steps.list[h->steps.count++];

        step->from_ms = read_i64(&r);
        step->by_ms = read_i64(&r);
        valid &= step->from_ms > -CLOCK_RANGE_MS && step->from_ms < CLOCK_RANGE_MS &&
                 step->by_ms > 0 && step->by_ms < CLOCK_RANGE_MS;
    }
    return valid && reader_left(&r) == 4 && !reader_status(&r) &&
           read_u32(&r) == crc32c(0, in.data, in.len - 4);
}

static struct clock_history clock_history_read(struct node *n)
{
    struct clock_history history = {0};
    uint8_t *data;
    size_t len;
    enum status st =
        disk_read_all(n->o.disk, history_path, HISTORY_BYTES_MAX, &data, &len);

    if (!st) {
        if (!clock_history_decode((struct bytes){data, len}, &history))
            st = STATUS_CORRUPT;
        free(data);
    }
    if (st && st != STATUS_NOT_FOUND)
        node_log(n, LOG_LEVEL_WARN, "clock_history",
                 "the file '%s' cannot be read (%s): retention counts the time that "
                 "earlier jumps of the wall clock skipped",
                 history_path, status_text(st));
    return st ? (struct clock_history){0} : history;
}

static void clock_monitor_on_written(struct replace_file *r, enum status status)
{
    struct clock_monitor *m = container_of(r, struct clock_monitor, replace);

    if (status && !m->has_write_failed)
        node_log(m->node, LOG_LEVEL_WARN, "clock_history",
                 "the file '%s' cannot be written (%s): trying again every %d s",
                 history_path, status_text(status), WRITE_RETRY_MS / 1000);
    m->is_writing = false;
    m->has_write_failed = status != STATUS_OK;
    m->is_unsaved |= m->has_write_failed;
    m->write_after_ms = m->node->now.mono_ms + (status ? WRITE_RETRY_MS : 0);
}

static void clock_monitor_write(struct clock_monitor *m)
{
    CHECK(m->is_unsaved && !m->is_writing);
    m->is_unsaved = false;
    m->is_writing = true;
    m->writing = m->wanted;
    m->replace.content = (struct bytes){m->writing.data, m->writing.len};
    replace_file_start(&m->replace);
}

static void clock_monitor_await_write(struct clock_monitor *m)
{
    while (m->is_writing)
        disk_poll(m->node->o.disk, true);
}

struct clock_monitor *clock_monitor_open(struct node *n)
{
    const struct clock_history history = clock_history_read(n);
    struct clock_monitor *m = must_zalloc(sizeof *m);

    m->node = n;
    m->replace = (struct replace_file){.disk = n->o.disk,
                                       .path = history_path,
                                       .temporary_path = "clock.tmp",
                                       .done = clock_monitor_on_written};
    clock_check_init(&m->check, &history, n->now);
    clock_history_encode(&history, &m->wanted);
    return m;
}

void clock_monitor_close(struct clock_monitor *m)
{
    clock_monitor_await_write(m);
    if (m->is_unsaved)
        clock_monitor_write(m);
    clock_monitor_await_write(m);
    free(m);
}

/* ---- the result ----------------------------------------------------------------------
 */

static void clock_monitor_publish(struct clock_monitor *m)
{
    const struct clock_check *k = &m->check;
    struct node *n = m->node;
    struct history_bytes history;

    m->published = k->version;
    n->clock = (struct clock_view){.has_reference = k->has_reference,
                                   .is_confirmed = k->has_reference && !k->is_disputed,
                                   .reference_ms = k->reference_ms,
                                   .steps = k->history.steps};
    errand_copy_to_shards(n, &n->clock, sizeof n->clock);
    clock_history_encode(&k->history, &history);
    m->is_unsaved |= history.len != m->wanted.len ||
                     memcmp(history.data, m->wanted.data, history.len) != 0;
    m->wanted = history;
}

static int64_t clock_seconds(int64_t ms)
{
    return (imaxabs(ms) + 500) / 1000;
}

static void clock_monitor_begin_problem(struct clock_monitor *m)
{
    const struct clock_comparison *c = &m->latest;

    if (c->has_majority)
        problem_begin(m->node, PROBLEM_CLOCK_DISAGREES, "",
                      "the clock is %" PRId64 " s %s most brokers' clocks",
                      clock_seconds(c->ahead_ms),
                      c->ahead_ms > 0 ? "ahead of" : "behind");
    else if (c->differing > 0)
        problem_begin(m->node, PROBLEM_CLOCK_DISAGREES, "",
                      "%u of %u brokers have a different time, and none has a majority",
                      c->differing, c->brokers);
    else
        problem_begin(m->node, PROBLEM_CLOCK_DISAGREES, "",
                      "the clock jumped, and no majority has confirmed the new time");
}

static int64_t clock_monitor_settle_ms(const struct clock_monitor *m)
{
    return config_number(m->node->o.config, CONFIG_BROKER_SESSION);
}

/* Waiting for the first comparison is no problem, and neither is the time that brokers
 * need to report a step that all of them made. */
static void clock_monitor_report(struct clock_monitor *m)
{
    const struct clock_check *k = &m->check;

    if (m->has_problem && clock_check_is_trusted(k)) {
        m->has_problem = false;
        problem_end(m->node, PROBLEM_CLOCK_DISAGREES, "");
    } else if (!m->has_problem && (k->has_reference || k->dissent_ms != INT64_MIN) &&
               m->node->now.mono_ms - k->trusted_ms > clock_monitor_settle_ms(m)) {
        m->has_problem = true;
        clock_monitor_begin_problem(m);
    }
}

static void clock_monitor_observe(struct clock_monitor *m)
{
    const int64_t step_ms = clock_check_observe(&m->check, m->node->now);

    if (step_ms == 0)
        return;
    m->latest = (struct clock_comparison){0};
    node_log(m->node, LOG_LEVEL_WARN, "clock_jumped",
             "the wall clock jumped %s by %" PRId64
             " s; unless that was a correction, fix the time and check its "
             "synchronisation (timedatectl)",
             step_ms > 0 ? "forward" : "back", clock_seconds(step_ms));
}

void clock_monitor_on_comparison(struct clock_monitor *m,
                                 const struct clock_comparison *c, struct instant sent)
{
    const struct instant now = m->node->now;

    clock_monitor_observe(m);
    if (!clock_is_close(clock_offset(sent), clock_offset(now)))
        return; /* the comparison is about the clock before a step */
    m->latest = *c;
    clock_check_compare(&m->check, c, now, clock_monitor_settle_ms(m));
}

void clock_monitor_turn(struct clock_monitor *m, bool is_alone)
{
    struct node *n = m->node;

    if (n->stopping)
        return;
    clock_monitor_observe(m);
    if (is_alone && !clock_check_is_trusted(&m->check))
        clock_check_accept_alone(&m->check, n->now);
    clock_monitor_report(m);
    if (m->published != m->check.version)
        clock_monitor_publish(m);
    if (m->is_unsaved && !m->is_writing && n->now.mono_ms >= m->write_after_ms)
        clock_monitor_write(m);
}
