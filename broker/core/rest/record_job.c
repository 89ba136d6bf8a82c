/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/record_job.h"

#include "broker/core/rest/record_json.h"

#include <string.h>

void record_job_add(struct record_job *job, const struct held_record *held)
{
    const struct record *r = &held->record;

    CHECK(job->wait == NULL);
    write_bytes(&job->input, held, sizeof *held);
    write_bytes(&job->input, r->key.data, r->key.len);
    write_bytes(&job->input, r->value.data, r->value.len);
    write_bytes(&job->input, r->headers.data, r->headers.len);
    CHECK(!job->input.failed);
}

bool record_job_next(const struct record_job *job, size_t *at, struct held_record *out)
{
    struct bytes *const parts[] = {&out->record.key, &out->record.value,
                                   &out->record.headers};

    if (*at == job->input.len)
        return false;
    memcpy(out, job->input.data + *at, sizeof *out);
    *at += sizeof *out;
    for (size_t n = 0; n < sizeof parts / sizeof *parts; n++) {
        if (parts[n]->data != NULL)
            parts[n]->data = job->input.data + *at;
        *at += parts[n]->len;
    }
    return true;
}

/* With decode=true, `key` also matches the key as people write it. */
static bool record_job_accepts_key(const struct record_job *job, struct bytes stored,
                                   struct bytes decoded)
{
    struct writer buffer = writer_growing();
    const bool is_accepted =
        record_filter_accepts_key(job->filter, stored) ||
        (job->decodes &&
         record_filter_accepts_key(job->filter, where_key_text(decoded, &buffer)));

    writer_release(&buffer);
    return is_accepted;
}

static bool record_job_must_wait(struct record_job *job, const struct decoded *part,
                                 bool is_key)
{
    const struct record_filter *f = job->filter;
    const bool has_filter =
        f->key.data != NULL || f->text.data != NULL || f->where != NULL;

    if (part->lookup == REGISTRY_POSTPONED)
        return !is_key || f->key.data != NULL || where_reads_key(f->where) ||
               (has_filter && part->why[0] != '\0');
    if (!has_filter ||
        (part->lookup != REGISTRY_UNAVAILABLE && part->lookup != REGISTRY_FORBIDDEN))
        return false;
    memcpy(job->why, part->why, sizeof job->why);
    return true;
}

/* `parts` are the value and the key. False: the record is left for another job. */
static bool record_job_do(struct record_job *job, const struct record_decoder *decoder,
                          const struct held_record *held, struct decoded parts[static 2])
{
    struct record_json json = {
        job->topic, held->partition, &held->record, job->embeds_json, NULL, NULL, false};
    struct record content = held->record;
    enum where_result result;

    for (int is_key = 0; job->decodes && is_key <= 1; is_key++) {
        struct bytes *data = is_key ? &content.key : &content.value;

        record_decode_part(
            decoder, job->topic, is_key, *data,
            record_find_header(&content, bytes_of(record_decoder_header_name(is_key))),
            &parts[is_key]);
        if (record_job_must_wait(job, &parts[is_key], is_key))
            return false;
        if (parts[is_key].json.data != NULL)
            *data = parts[is_key].json;
        json.value = &parts[0];
        json.key = &parts[1];
        json.is_transactional = held->is_transactional;
    }
    if (!record_job_accepts_key(job, held->record.key, content.key))
        return true;
    result = record_filter_test_content(job->filter, held->partition, &content);
    if (result != WHERE_MATCHES) {
        job->unreadable += result == WHERE_UNREADABLE || parts[0].why[0] != '\0';
        return true;
    }
    if (job->writes_events)
        write_text(&job->output, "data: ");
    record_json_write(&job->output, &json);
    if (job->writes_events)
        write_text(&job->output, "\n\n");
    return true;
}

void record_job_run(struct record_job *job, const struct record_decoder *decoder,
                    bool (*is_late)(void *ctx), void *ctx)
{
    struct decoded parts[2] = {{.buffer = writer_growing()},
                               {.buffer = writer_growing()}};
    struct held_record held;

    CHECK(job->done == 0);
    for (size_t at = 0;
         record_job_next(job, &at, &held) && record_job_do(job, decoder, &held, parts);) {
        job->done = at;
        if (job->output.len >= RECORD_JOB_OUTPUT_BYTES ||
            (is_late != NULL && is_late(ctx)))
            break;
    }
    writer_release(&parts[0].buffer);
    writer_release(&parts[1].buffer);
}

void record_job_return(struct record_job *job)
{
    struct gateway_step *wait = job->wait;

    CHECK(wait != NULL);
    if (job->is_abandoned) {
        job->wait = NULL;
        record_job_release(job);
    }
    gateway_wake(wait);
}

void record_job_release(struct record_job *job)
{
    if (job == NULL)
        return;
    job->is_abandoned = true;
    if (job->wait != NULL)
        return;
    writer_release(&job->input);
    writer_release(&job->output);
}
