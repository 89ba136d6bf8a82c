/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /v1/topics/TOPIC/records. The first rounds take what there is from all leaders. A
 * random one is asked before the others, or the quickest could fill every page. Only if
 * that is nothing, fetches wait, and the first one with records ends the call. */
#include "broker/core/rest/reading.h"
#include "proto/base/amount.h"

enum {
    LIMIT_DEFAULT = 100,
    LIMIT_MAX = 10000,
    WAIT_MAX_MS = 30000,
    FETCH_WAIT_MIN_MS = 20,
    PAGE_MEMORY_MS = 60000, /* beyond the deadline, it asks for memory again */
    ROUNDS_MAX = 8,         /* once there are records */
};

struct page {
    struct reading reading;
    int64_t limit; /* of the records that are examined */
    int64_t wait_until_ms, deadline_ms;
    enum status error; /* of the current round */
    uint64_t advances; /* at its beginning */
    unsigned rounds;
    bool is_waiting, has_first;
    bool is_unfinished; /* time ran out while it passed records that are never returned */
};

static struct page *page_of(struct reading *r)
{
    return container_of(r, struct page, reading);
}

static bool page_has_records(const struct page *page)
{
    return page->reading.records_left < page->limit;
}

static void page_open(struct writer *out)
{
    if (out->len > 0)
        return;
    json_put_open(out, NULL, '{');
    json_put_open(out, "records", '[');
}

static void page_put(struct reading *r, int32_t partition, const struct record *record)
{
    page_open(&r->call->out);
    reading_put_record(r, partition, record);
}

static void page_respond(struct reading *r)
{
    struct writer *out = &r->call->out;

    if (reading_awaits_job(r))
        return;
    page_open(out);
    if (reading_start_job(r))
        return;
    json_put_close(out, ']');
    json_put_open(out, "skipped", '[');
    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++)
        if (p->skipped.to > 0)
            reading_put_range(r, p->partition, &p->skipped);
    json_put_close(out, ']');
    json_put_open(out, "rewound", '[');
    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++)
        if (p->rewound.to > 0)
            reading_put_range(r, p->partition, &p->rewound);
    json_put_close(out, ']');
    /* Clients take 0 for the end of the topic. */
    json_put_number(out, "examined",
                    page_of(r)->is_unfinished ? 1 : page_of(r)->limit - r->records_left);
    if (r->call->job != NULL)
        json_put_number(out, "unreadable", r->call->job->unreadable);
    if (!r->has_all_partitions)
        json_put_number(out, "next_offset", r->partitions[0].at.offset);
    write_text(out, ",\"cursor\":\"");
    reading_put_cursor(r, false);
    write_text(out, "\"}");
    rest_respond(r->call, 200);
}

static void page_on_job_returned(struct reading *r, bool has_run)
{
    if (has_run)
        page_respond(r);
    else
        reading_fail_job(r);
}

/* A client that steps over the record which an error names must not miss those before it.
 */
static void page_fail(struct reading *r, const struct rest_error *e)
{
    if (page_has_records(page_of(r)))
        page_respond(r);
    else
        rest_fail(r->call, e);
}

/* Fetches cannot be cancelled, and keep the call after its response. So none waits longer
 * than the page has waited already. */
static int64_t page_fetch_wait_ms(const struct page *page)
{
    const struct gateway_call *g = &page->reading.call->gateway;
    const int64_t left_ms = page->wait_until_ms - g->node->now.mono_ms;
    const int64_t waited_ms = g->node->now.mono_ms - g->carrier->arrived.mono_ms;
    const int64_t most_ms = waited_ms > FETCH_WAIT_MIN_MS ? waited_ms : FETCH_WAIT_MIN_MS;

    if (!page->is_waiting || left_ms <= 0)
        return 0;
    return left_ms < most_ms ? left_ms : most_ms;
}

static void page_resume(struct reading *r)
{
    struct page *page = page_of(r);

    if (page_has_records(page)) {
        page_respond(r);
        return;
    }
    if (!page->has_first)
        r->first = (size_t)prng_below(&r->call->gateway.node->random, r->count);
    if (r->asks == ASK_OTHERS)
        r->asks = ASK_ALL;
    page->has_first = true;
    page->error = STATUS_OK;
    page->advances = r->advances;
    reading_fetch(r, page_fetch_wait_ms(page), false);
}

/* While a page waits for another fetch, its output is not charged to its connection. */
static bool page_has_room(const struct reading *r)
{
    return r->records_left > 0 &&
           reading_output_bytes(r) <=
               amount_min(memory_share(node_memory(r->call->gateway.node), MEMORY_OUTPUT),
                          READING_BYTES - 1);
}

static bool page_wants_more(const struct page *page)
{
    const struct reading *r = &page->reading;
    bool has_more = false;

    for (size_t i = 0; i < r->count; i++)
        has_more |= r->partitions[i].has_more;
    return has_more && !page->is_waiting && !page->error && page->rounds < ROUNDS_MAX &&
           page_has_room(r);
}

/* False if there are none, or the page is full. */
static bool page_ask_other_leaders(struct reading *r)
{
    r->asks = ASK_OTHERS;
    if (page_has_room(r))
        reading_fetch(r, 0, false);
    return r->fetches > 0 || r->is_blocked;
}

static void page_fetched(struct reading *r, enum status status)
{
    struct page *page = page_of(r);
    const int64_t now_ms = r->call->gateway.node->now.mono_ms;

    page->error = status ? status : page->error;
    if (reading_awaits_job(r) || (r->fetches > 0 && !page->is_waiting))
        return;
    if (r->asks == ASK_FIRST && page_ask_other_leaders(r))
        return;
    r->asks = ASK_ALL;
    if (page_has_records(page)) {
        page->rounds++;
        if (page_wants_more(page))
            reading_fetch(r, 0, true);
        else
            page_respond(r);
    } else if (page->error) {
        const bool lacks_memory = page->error == STATUS_REQUEST_TIMED_OUT &&
                                  r->allowance.bytes < r->allowance.least;

        if (route_may_retry(r->call->gateway.carrier, page->error,
                            page->deadline_ms + (lacks_memory ? PAGE_MEMORY_MS : 0)))
            reading_resume_later(r);
        else
            rest_fail_status(
                r->call, page->error,
                page->error == STATUS_THROTTLED
                    ? "the quota consumer_byte_rate is exceeded, or memory is short"
                    : NULL);
    } else if (r->advances != page->advances) {
        /* It has rewound, or passed deleted or aborted records. */
        page->is_unfinished = now_ms >= page->deadline_ms;
        (page->is_unfinished ? page_respond : page_resume)(r);
    } else if (now_ms < page->wait_until_ms && !r->call->gateway.node->stopping) {
        /* A leader with too many waiting fetches answers at once. */
        const bool was_early =
            page->is_waiting && r->fetch_took_ms < FETCH_WAIT_MIN_MS / 2;

        if (!page->is_waiting && !reading_admit(r, r->count, true))
            return;
        page->is_waiting = true;
        (was_early ? reading_resume_later : page_resume)(r);
    } else {
        page_respond(r);
    }
}

void rest_read_records(struct rest_call *c)
{
    static const struct reading_mode mode = {
        "earliest", page_resume, page_put, page_fetched, page_fail, page_on_job_returned};
    struct page *page = gateway_alloc(&c->gateway, sizeof *page);
    const int64_t now_ms = c->gateway.node->now.mono_ms;
    int64_t wait_ms = 0;

    page->limit = LIMIT_DEFAULT;
    if (!rest_number(c, "limit", 1, LIMIT_MAX, &page->limit) ||
        !rest_number(c, "wait_ms", 0, WAIT_MAX_MS, &wait_ms))
        return;
    page->wait_until_ms = now_ms + wait_ms;
    page->deadline_ms =
        now_ms + (wait_ms > GATEWAY_TIMEOUT_MS ? wait_ms : GATEWAY_TIMEOUT_MS);
    page->reading = (struct reading){
        .call = c, .mode = &mode, .records_left = page->limit, .asks = ASK_FIRST};
    if (reading_read_filters(&page->reading, false))
        reading_start(&page->reading);
}
