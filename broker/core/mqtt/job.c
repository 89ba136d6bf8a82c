/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/job.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

static void mqtt_job_on_finished(struct gateway_call *c)
{
    struct mqtt_job *job = container_of(c, struct mqtt_job, call);

    LIST_REMOVE(job, link);
    job->carrier.node->mqtt->question_count -= job->is_question;
    if (job->slot != NULL)
        *job->slot = NULL;
}

static void mqtt_job_on_done(struct gateway_call *c)
{
    struct mqtt_job *job = container_of(c, struct mqtt_job, call);

    arena_release(&job->carrier.arena);
    free(job);
}

void *mqtt_job_new(struct node *n, size_t size, void *owner, struct mqtt_job **slot)
{
    struct mqtt_job *job = must_zalloc(size);

    CHECK(slot == NULL || *slot == NULL);
    job->owner = owner;
    job->slot = slot;
    job->who = acl_client("User:broker", origin_of_host("127.0.0.1:0"), "User:broker");
    job->carrier = (struct request){.node = n,
                                    .who = &job->who,
                                    .client_id = "self",
                                    .host = "127.0.0.1:0",
                                    .peer = -1};
    arena_init_small(&job->carrier.arena, 0);
    job->call = (struct gateway_call){.carrier = &job->carrier,
                                      .may_create_topics = true,
                                      .respond = mqtt_job_on_finished,
                                      .done = mqtt_job_on_done};
    LIST_INSERT_HEAD(&mqtt_shard_of(n)->jobs, job, link);

    if (slot != NULL)
        *slot = job;
    return job;
}

void mqtt_job_act_as(struct mqtt_job *job, const Leat__Requester *client)
{
    job->carrier.host = gateway_text(&job->call, bytes_of(client->host));
    job->who = acl_client_with_alias(
        client->principal, client->alias, origin_of_host(client->host),
        config_text(job->carrier.node->o.config, CONFIG_SUPER_USERS));
    job->who.is_super |= client->is_super != 0;
}

void mqtt_job_begin(struct mqtt_job *job, void (*handler)(struct gateway_call *c))
{
    struct node *n = job->carrier.node;

    gateway_begin(n, &job->call, n->now, n->stopping ? gateway_finish : handler);
}

void mqtt_job_cancel(struct mqtt_job *job)
{
    if (job != NULL)
        gateway_cancel(&job->call);
}

void mqtt_jobs_cancel(struct node *n, const void *owner)
{
    struct mqtt_job *job = n->mqtt != NULL ? LIST_FIRST(&n->mqtt->jobs) : NULL, *next;

    for (; job != NULL; job = next) {
        next = LIST_NEXT(job, link);
        if (owner == NULL || job->owner == owner)
            gateway_cancel(&job->call);
    }
}

struct gateway_step *mqtt_ask_in(struct gateway_call *c, const struct mqtt_question *q,
                                 gateway_then *then)
{
    struct gateway_step *s;

    if (image_broker(c->node->image, q->to) != NULL)
        return gateway_ask_broker(c,
                                  &(struct gateway_message){.to = q->to,
                                                            .api = q->api,
                                                            .header = q->header,
                                                            .timeout_ms = MQTT_ASK_MS},
                                  then);
    s = gateway_delay(c, 1, then);
    s->request.status = STATUS_COORDINATOR_NOT_AVAILABLE;
    return s;
}

struct question_job {
    struct mqtt_job job;
    struct mqtt_question question;
};

static void mqtt_question_end(struct gateway_call *c, const struct request *r)
{
    const struct question_job *job = container_of(c, struct question_job, job.call);

    gateway_finish(c);
    if (job->question.then != NULL)
        job->question.then(job->job.owner, r);
}

static void mqtt_on_answer(struct gateway_call *c, struct gateway_step *s)
{
    mqtt_question_end(c, &s->request);
}

/* A broker that has lost power never answers. The metadata shows it before the timeout.
 */
static void mqtt_on_question_late(struct gateway_call *c, struct gateway_step *s)
{
    const struct question_job *job = container_of(c, struct question_job, job.call);
    const struct image_broker *b = image_broker(c->node->image, job->question.to);

    if (b != NULL && b->state != BROKER_FENCED)
        gateway_delay(c, ROUTE_RETRY_MS, mqtt_on_question_late);
    else
        mqtt_question_end(c, &(struct request){.status = STATUS_TIMED_OUT});
}

static void mqtt_question_begin(struct gateway_call *c)
{
    mqtt_ask_in(c, &container_of(c, struct question_job, job.call)->question,
                mqtt_on_answer);
    gateway_delay(c, MQTT_ASK_MS / 10, mqtt_on_question_late);
}

void mqtt_ask(struct node *n, const struct mqtt_question *q)
{
    struct question_job *job = mqtt_job_new(n, sizeof *job, q->owner, q->slot);

    job->question = *q;
    job->job.is_question = true;
    n->mqtt->question_count++;
    mqtt_job_begin(&job->job, mqtt_question_begin);
}

int32_t mqtt_coordinator_of(const struct node *n, const char *key)
{
    const struct image_broker *leader =
        internal_leader(&internal_groups, n->image, internal_partition_after_split(key));

    return leader != NULL ? leader->node_id : -1;
}
