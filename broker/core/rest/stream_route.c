/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /v1/topics/TOPIC/events: server-sent events. An event's id is the cursor after it.
 */
#include "broker/core/metadata/image.h"
#include "broker/core/rest/cursor.h"
#include "broker/core/rest/reading.h"
#include "broker/core/shard/lease.h"

#include <string.h>

enum {
    FETCH_WAIT_MS = 2000,
    TICK_MS = 1000,
    KEEP_ALIVE_MS = 15000,
    BACKLOG_BYTES_MAX = 256 * 1024,
    /* With more partitions only the last event of each write has an id. */
    ID_PER_EVENT_PARTITIONS_MAX = 32,
    /* With more partitions records have short ids, and a full one ends each write. */
    FULL_ID_PARTITIONS_MAX = 4,
};

struct stream {
    struct reading reading;
    uint64_t advances; /* when the last id was written */
    int64_t sent_ms;
    enum status status; /* of the last fetch */
    bool has_begun;
    bool has_reported_wait; /* for the schema registry */
};

static struct stream *stream_of(struct reading *r)
{
    return container_of(r, struct stream, reading);
}

/* Otherwise only the last event of each write has one. */
static bool stream_has_id_per_event(const struct reading *r)
{
    return r->count <= ID_PER_EVENT_PARTITIONS_MAX && r->call->job == NULL;
}

static void stream_put_id(struct reading *r, bool is_short)
{
    write_text(&r->call->out, "id: ");
    reading_put_cursor(r, is_short);
    write_u8(&r->call->out, '\n');
}

static void stream_put_range(struct reading *r, const char *name, int32_t partition,
                             struct reading_range *range)
{
    if (range->to == 0)
        return;
    write_format(&r->call->out, "event: %s\ndata: ", name);
    reading_put_range(r, partition, range);
    write_text(&r->call->out, "\n\n");
}

static void stream_put_ranges(struct reading *r)
{
    for (struct reading_partition *p = r->partitions; p < r->partitions + r->count; p++) {
        stream_put_range(r, "rewound", p->partition, &p->rewound);
        stream_put_range(r, "skipped", p->partition, &p->skipped);
    }
}

static void stream_put(struct reading *r, int32_t partition, const struct record *record)
{
    if (stream_has_id_per_event(r)) {
        stream_put_ranges(r); /* the id lies behind those records */
        stream_put_id(r, r->count > FULL_ID_PARTITIONS_MAX);
    }
    write_text(&r->call->out, "data: ");
    reading_put_record(r, partition, record);
    write_text(&r->call->out, "\n\n");
}

static bool stream_has_more(const struct reading *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->partitions[i].has_more)
            return true;
    return false;
}

/* Sends the output. False: the stream has ended. */
static bool stream_flush(struct stream *stream)
{
    struct rest_call *c = stream->reading.call;
    size_t backlog;

    if (c->out.len > 0 || c->shared.len > 0)
        stream->sent_ms = c->gateway.node->now.mono_ms;
    backlog = c->flush(c);
    slice_release(&c->shared);
    if (!c->out.failed) /* the front end must still see a failure */
        writer_release(&c->out);
    stream->reading.is_paused = backlog > BACKLOG_BYTES_MAX;
    if (backlog == SIZE_MAX || c->gateway.node->stopping ||
        (lease_must_redirect(c->gateway.node) && !stream_has_more(&stream->reading))) {
        gateway_finish(&c->gateway);
        return false;
    }
    return true;
}

static void stream_fail(struct reading *r, const struct rest_error *e);

static void stream_add_partitions(struct reading *r)
{
    struct gateway_call *g = &r->call->gateway;
    const struct topic *topic = image_topic_by_id(g->node->image, r->topic_id);
    const size_t count = topic != NULL ? (size_t)topic->partition_count : 0;
    struct reading_partition *grown;

    if (!r->has_all_partitions || count <= r->count)
        return;
    if (count > CURSOR_PARTITIONS_MAX) {
        const struct rest_error e =
            rest_error_of(STATUS_INVALID_REQUEST,
                          "the topic has grown beyond what one stream can read");

        stream_fail(r, &e);
        return;
    }
    if (!reading_admit(r, count, true))
        return;
    grown = gateway_alloc(g, count * sizeof *grown);
    r->partitions = memcpy(grown, r->partitions, r->count * sizeof *grown);
    for (; r->count < count; r->count++)
        grown[r->count] = (struct reading_partition){.partition = (int32_t)r->count};
    while (r->unknown_count > 0 && (size_t)r->unknown->partition < count) {
        grown[r->unknown->partition].at = r->unknown->at;
        r->unknown++;
        r->unknown_count--;
    }
}

static void stream_on_tick(struct gateway_call *g, struct gateway_step *s)
{
    struct stream *stream = s->ctx;

    if (g->node->now.mono_ms - stream->sent_ms >= KEEP_ALIVE_MS)
        write_text(&rest_of(g)->out, ":\n\n");
    if (!stream_flush(stream))
        return;
    gateway_delay(g, TICK_MS, stream_on_tick)->ctx = stream;
    stream_add_partitions(&stream->reading);
}

/* Some EventSources ignore the id of an event without data. So where records have no ids,
 * the empty line that ends the last event is taken back, for the id to join it. */
static void stream_reopen_event(struct reading *r)
{
    struct rest_call *c = r->call;

    if (!stream_has_id_per_event(r) && c->out.len > 0)
        c->out.len--;
    else if (!stream_has_id_per_event(r) && c->shared.len > 0)
        c->shared.len--;
}

/* The first id lets a client that has seen no record yet resume without a gap. */
static void stream_begin(struct stream *stream)
{
    struct rest_call *c = stream->reading.call;

    stream->has_begun = true;
    c->status = 200;
    c->content_type = "text/event-stream";
    if (c->out.len == 0 && c->shared.len == 0 && c->request.is_event_source)
        write_text(&c->out, "event: start\ndata: \n"); /* or its id could be ignored */
    else
        stream_reopen_event(&stream->reading);
    write_text(&c->out, "retry: 1000\n");
    stream_put_id(&stream->reading, false);
    write_u8(&c->out, '\n');
    gateway_delay(&c->gateway, TICK_MS, stream_on_tick)->ctx = stream;
}

/* The records before the error are still delivered. */
static void stream_fail(struct reading *r, const struct rest_error *e)
{
    struct rest_call *c = r->call;

    if (reading_start_job(r)) /* the error comes again after its records */
        return;
    if (!stream_of(r)->has_begun && c->out.len == 0) {
        rest_fail(c, e);
        return;
    }
    if (!stream_of(r)->has_begun)
        stream_begin(stream_of(r));
    write_text(&c->out, "event: failure\ndata: ");
    rest_error_write(&c->out, c->request.path, e);
    write_text(&c->out, "\n\n");
    gateway_finish(&c->gateway);
}

/* A leader whose records were dropped is asked alone, or the quickest would get all of a
 * quota or of a slow client. */
static void stream_fetch(struct reading *r, int64_t wait_ms)
{
    r->asks = r->has_dropped ? ASK_FIRST : ASK_ALL;
    r->first = r->dropped;
    reading_fetch(r, wait_ms, false);
}

static void stream_resume(struct reading *r)
{
    struct stream *stream = stream_of(r);

    if (reading_start_job(r) || (stream->has_begun && !stream_flush(stream)))
        return;
    /* It may be far behind, so this fetch keeps its memory, and must not wait. And a
     * refusal of the first one still gets its HTTP status. */
    if (r->is_paused)
        reading_resume_later(r);
    else
        stream_fetch(r, 0);
}

static void stream_fetched(struct reading *r, enum status status)
{
    struct stream *stream = stream_of(r);

    stream->status = status;
    if (reading_start_job(r))
        return;
    stream_put_ranges(r);
    if (!stream->has_begun) {
        stream_begin(stream);
    } else if (r->advances != stream->advances &&
               (r->count > FULL_ID_PARTITIONS_MAX || r->call->job != NULL)) {
        stream_reopen_event(r);
        stream_put_id(r, false);
        write_u8(&r->call->out, '\n');
    }
    stream->advances = r->advances;
    if (!stream_flush(stream))
        return;
    if (status || r->is_paused)
        reading_resume_later(r);
    else
        stream_fetch(r, FETCH_WAIT_MS);
}

static void stream_on_job_returned(struct reading *r, bool has_run)
{
    struct rest_call *c = r->call;

    if (!has_run && c->job->why[0] != '\0' && !stream_of(r)->has_begun) {
        reading_fail_job(r);
        return;
    }
    if (c->job->why[0] != '\0' && !stream_of(r)->has_reported_wait) {
        write_text(&c->out, "event: waiting\ndata: {");
        json_put_text(&c->out, "reason", c->job->why);
        write_text(&c->out, "}\n\n");
    }
    stream_of(r)->has_reported_wait = c->job->why[0] != '\0';
    if (c->job->unreadable > 0)
        write_format(&c->out, "event: unreadable\ndata: {\"count\":%lld}\n\n",
                     (long long)c->job->unreadable);
    stream_fetched(r, has_run ? stream_of(r)->status : STATUS_THROTTLED);
}

static void stream_on_turn(struct gateway_call *g, struct gateway_step *s)
{
    reading_start(&((struct stream *)s->ctx)->reading);
}

void rest_stream_records(struct rest_call *c)
{
    static const struct reading_mode mode = {"latest",    stream_resume,
                                             stream_put,  stream_fetched,
                                             stream_fail, stream_on_job_returned};
    struct stream *stream = gateway_alloc(&c->gateway, sizeof *stream);

    stream->reading = (struct reading){
        .call = c, .mode = &mode, .is_stream = true, .records_left = INT64_MAX};
    if (!reading_read_filters(&stream->reading, true))
        return;
    stream->reading.shares_fetches = c->job == NULL;
    /* The first fetch is never shared, so a crowd's would take whole turns of the shard.
     */
    gateway_yield_low_priority(&c->gateway, stream_on_turn)->ctx = stream;
}
