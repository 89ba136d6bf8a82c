/* SPDX-License-Identifier: Apache-2.0
 *
 * The program that uses the member: it polls, works on what it got, mostly for
 * milliseconds, now and then for minutes, and polls again. Only then does it hear what it
 * shall give up or take, and only what it has worked on is committed. Who works for
 * longer than max.poll.interval.ms leaves the group meanwhile. */
#include "tests/sim/member_inner.h"

#include "proto/base/check.h"

static void work_at(struct member *m, moment at)
{
    const moment next = member_world(m)->now + SECOND;

    /* It looks up now and then: when all shall come to an end it hurries. */
    world_set(member_world(m), &m->work, at < next ? at : next);
}

static bool hurries(const struct member *m)
{
    return m->client.town->resting || m->client.town->settled;
}

/* ---- what has changed meanwhile ------------------------------------------------------
 */

bool portion_is_leaving(const struct portion *p)
{
    return p->leaving;
}

static bool leaves_dirty(const struct portion *p)
{
    return p->leaving && portion_is_dirty(p);
}

/* What it shall not have any more is read no further. */
static void mark_leaving(struct member *m)
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        if (p->told || p->leaving)
            continue;
        p->leaving = true;
        page_end(&p->page);
        /* A short wait leaves transactions open while the partition changes its owner. */
        m->commits_until =
            member_world(m)->now +
            (m->uses_transactions ? chance_log(&m->client.random, 1, 2000) * MILLISECOND
                                  : 30 * SECOND);
        member_write_in(m, 0);
    }
}

/* Once it is committed, or that cannot be. */
static void let_go_of_leaving(struct member *m)
{
    struct portion *p;

    if (!member_any(m, portion_is_leaving) ||
        (member_any(m, leaves_dirty) && member_world(m)->now < m->commits_until))
        return;
    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        if (p->leaving)
            member_let_go(m, p);
    member_speak_in(m, 0);
}

static void take_new(struct member *m)
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        if (p->taken || !p->told)
            continue;
        p->taken = true;
        member_speak_in(m, 0);
        member_write_in(m, 0);
    }
}

static void hear(struct member *m)
{
    if (m->lost) {
        m->lost = false;
        member_speak_in(m, member_soon(m));
    }
    if (m->stage != STAGE_IN)
        return;
    mark_leaving(m);
    let_go_of_leaving(m);
    if (!member_any(m, portion_is_leaving))
        take_new(m);
    if (m->quits && !member_any(m, portion_is_dirty))
        member_leave(m);
}

/* ---- polling -------------------------------------------------------------------------
 */

static void finish(struct member *m)
{
    struct portion *p = m->out;

    m->out = NULL;
    world_unset(member_world(m), &m->idle);
    if (p == NULL)
        return;
    if (p->taken && uuid_equal(p->id, m->out_id)) {
        p->done = m->out_to;
        p->done_epoch = m->out_epoch;
    }
    /* What was due meanwhile. */
    if (!world_is_set(&m->speak))
        member_speak_in(m, 0);
    if (!world_is_set(&m->write))
        member_write_in(m, 0);
}

static bool has_records(const struct portion *p)
{
    return p->taken && p->begun && !p->leaving && uuid_equal(p->page.id, p->id) &&
           p->page.offset > p->done;
}

static struct portion *next_records(struct member *m)
{
    struct portion *p, *found = NULL;
    uint64_t n = 0;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        if (has_records(p) && chance_one_in(&m->client.random, ++n))
            found = p;
    return found;
}

static moment work_takes(struct member *m)
{
    struct prng *random = &m->client.random;

    if (hurries(m) || !chance_one_in(random, 100))
        return chance_log(random, 1, 50) * MILLISECOND;
    return chance_log(random, 500, (int64_t)m->patience_ms * 5 / 4) * MILLISECOND;
}

static void poll(struct member *m)
{
    const moment now = member_world(m)->now;

    finish(m);
    hear(m);
    m->out = m->quits ? NULL : next_records(m);
    if (m->out == NULL) {
        work_at(m, now + chance_range(&m->client.random, 5, 100) * MILLISECOND);
        return;
    }
    m->out_id = m->out->id;
    m->out_to = m->out->page.offset;
    m->out_epoch = m->out->page.epoch;
    m->out_until = now + work_takes(m);
    world_set(member_world(m), &m->idle, now + m->patience_ms * MILLISECOND);
    work_at(m, m->out_until);
}

static void on_work(struct event *e)
{
    struct member *m = container_of(e, struct member, work);

    if (member_world(m)->now < m->silent_until)
        work_at(m, m->silent_until);
    else if (m->out != NULL && member_world(m)->now < m->out_until && !hurries(m))
        work_at(m, m->out_until);
    else
        poll(m);
}

/* max.poll.interval.ms is over: others shall have what it works on. */
static void on_idle(struct event *e)
{
    struct member *m = container_of(e, struct member, idle);

    if (member_is_still(m, e) || m->stage != STAGE_IN)
        return;
    member_tell(m, "works too long", m->epoch, m->patience_ms);
    m->lost = true;
    member_leave(m);
}

void member_begin_work(struct member *m)
{
    m->work.run = on_work;
    m->idle.run = on_idle;
    work_at(m, member_world(m)->now + member_soon(m));
}
