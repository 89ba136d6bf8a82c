/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/turns.h"

#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"
#include "proto/base/check.h"

void turns_init(struct turns *t)
{
    STAILQ_INIT(&t->calls);
}

bool turns_are_held(const struct turns *t)
{
    return t->next != NULL || (t->under_way > 0 && t->company == COMPANY_NONE);
}

static void turns_report_blocked(struct connection *c)
{
    if (c->turns.next != NULL && c->turns.under_way > 0 &&
        c->protocol->on_blocked != NULL)
        c->protocol->on_blocked(STAILQ_FIRST(&c->turns.calls));
}

/* Some may be done inside: then the next one follows at once. */
static void ask_due(struct connection *c)
{
    struct turns *t = &c->turns;
    struct call *call;
    int64_t began_ns;

    t->running = true;
    while ((call = t->next) != NULL) {
        const int company = c->protocol->company(call);

        if (t->under_way > 0 && (company == COMPANY_NONE || company != t->company))
            break;
        t->next = STAILQ_NEXT(call, turn);
        t->company = company;
        t->under_way++;
        began_ns = quotas_work_begins(c);
        c->protocol->ask(c, call);
        quotas_work_ends(c, began_ns);
    }
    t->running = false;
    turns_report_blocked(c);
}

void turns_add(struct connection *c, struct call *call)
{
    struct turns *t = &c->turns;

    STAILQ_INSERT_TAIL(&t->calls, call, turn);
    if (t->next != NULL) {
        turns_report_blocked(c);
        return;
    }
    t->next = call;
    ask_due(c);
}

void turns_done(struct connection *c, struct call *call)
{
    struct turns *t = &c->turns;

    CHECK(t->under_way > 0);
    t->under_way--;
    call->answered = true;
    while ((call = STAILQ_FIRST(&t->calls)) != NULL && call->answered) {
        STAILQ_REMOVE_HEAD(&t->calls, turn);
        connection_put_answer(c, call);
    }
    if (t->next == NULL || t->under_way > 0 || t->running || t->is_due)
        return;
    t->is_due = true;
    TAILQ_INSERT_TAIL(&c->set->due, c, turns.due_link);
}

static void leave_due(struct connection *c)
{
    if (!c->turns.is_due)
        return;
    c->turns.is_due = false;
    TAILQ_REMOVE(&c->set->due, c, turns.due_link);
}

void turns_run(struct connections *s)
{
    struct connection *c;

    while ((c = TAILQ_FIRST(&s->due)) != NULL) {
        leave_due(c);
        c->running = true;
        ask_due(c);
        c->running = false;
        if (c->is_paused)
            connection_touch(c); /* it may be read from again */
        connection_free_when_done(c);
    }
}

void turns_forget(struct connection *c)
{
    struct turns *t = &c->turns;
    struct call *call;

    leave_due(c);
    while ((call = t->next) != NULL) {
        t->next = STAILQ_NEXT(call, turn);
        STAILQ_REMOVE(&t->calls, call, call, turn);
        connection_end_call(c, call);
    }
    connection_account(c);
    connection_free_when_done(c);
}
