/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of a reading that hands its records to a record_job. */
#include "broker/core/rest/reading.h"

bool reading_read_filters(struct reading *r, bool writes_events)
{
    struct rest_call *c = r->call;
    const struct bytes decode = rest_parameter(c, "decode");
    const bool decodes = bytes_equal(decode, bytes_of("true"));

    if (decode.data != NULL && !decodes && !bytes_equal(decode, bytes_of("false"))) {
        rest_fail_invalid(c, "'decode' must be true or false");
        return false;
    }
    if (!record_filter_read(c, &r->filter))
        return false;
    /* The output of a stream without a job may be shared with other streams. */
    if (!decodes && r->filter.where == NULL &&
        (!writes_events || (r->filter.key.data == NULL && r->filter.text.data == NULL)))
        return true;
    c->job = gateway_alloc(&c->gateway, sizeof *c->job);
    *c->job = (struct record_job){.topic = c->names[0],
                                  .filter = &r->filter,
                                  .decodes = decodes,
                                  .writes_events = writes_events,
                                  .input = writer_growing(),
                                  .output = writer_growing()};
    return true;
}

void reading_deliver(struct reading *r, const struct held_record *held)
{
    struct record_job *job = r->call->job;

    if ((job == NULL || !job->decodes) &&
        !record_filter_accepts_key(&r->filter, held->record.key))
        return;
    if (job != NULL)
        record_job_add(job, held);
    else if (record_filter_test_content(&r->filter, held->partition, &held->record) ==
             WHERE_MATCHES)
        r->mode->put(r, held->partition, &held->record);
}

bool reading_awaits_job(const struct reading *r)
{
    return r->call->job != NULL && r->call->job->wait != NULL;
}

size_t reading_output_bytes(const struct reading *r)
{
    return r->call->out.len + (r->call->job != NULL ? r->call->job->input.len : 0);
}

/* Goes back to before the records that the job has not done. */
static void reading_undo(struct reading *r, const struct record_job *job)
{
    struct held_record held;

    for (size_t at = job->done; record_job_next(job, &at, &held);) {
        struct reading_partition *p =
            &r->partitions[held.partition - r->partitions[0].partition];

        if (held.before.offset < p->at.offset)
            p->at = held.before;
        p->has_more = true;
        if (held.records_left > r->records_left)
            r->records_left = held.records_left;
    }
}

static void reading_on_job_returned(struct gateway_call *g, struct gateway_step *s)
{
    struct reading *r = s->ctx;
    struct record_job *job = r->call->job;
    const bool has_run = job->done > 0;

    job->wait = NULL;
    reading_undo(r, job);
    job->done = 0;
    writer_release(&job->input);
    CHECK(r->call->out.len == 0);
    writer_release(&r->call->out);
    r->call->out = job->output;
    job->output = writer_growing();
    r->mode->job_returned(r, has_run);
}

bool reading_start_job(struct reading *r)
{
    struct rest_call *c = r->call;
    struct record_job *job = c->job;

    if (job == NULL || job->wait != NULL || job->input.len == 0)
        return reading_awaits_job(r);
    job->embeds_json = r->embeds_json;
    job->unreadable = 0;
    job->why[0] = '\0';
    job->output = c->out; /* what precedes the records */
    c->out = writer_growing();
    job->wait = gateway_wait(&c->gateway, reading_on_job_returned);
    job->wait->ctx = r;
    if (c->run_job != NULL) {
        c->run_job(c);
    } else {
        record_job_run(job, &(struct record_decoder){.bytes_max = RECORD_JOB_DECODED_MAX},
                       NULL, NULL);
        record_job_return(job);
    }
    return true;
}

void reading_fail_job(struct reading *r)
{
    const char *why = r->call->job->why;

    if (why[0] != '\0')
        rest_fail(
            r->call,
            &(struct rest_error){
                503, "REGISTRY_UNAVAILABLE", why,
                "try again later; without a filter, records are returned as bytes"});
    else
        rest_fail(r->call,
                  &(struct rest_error){503, "THROTTLED",
                                       "too many reads wait to be decoded or filtered",
                                       "try again later, or at another broker"});
}
