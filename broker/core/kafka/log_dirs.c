/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeLogDirs: what lies on this broker's disk. It has one directory. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"

/* `asked` names the partitions; NULL: all. */
static void add_topic(struct kafka_call *c, const Leat__LogTopic *in,
                      const struct kafka_describe_log_dirs_topic *asked,
                      struct kafka_log_dir *dir)
{
    const size_t count = asked != NULL ? asked->n_partitions : in->n_partitions;
    struct kafka_log_dir_topic *out = &dir->topics[dir->n_topics];

    out->name = in->name;
    out->partitions = KAFKA_ANSWER(log_dir_partition, c, count);
    for (size_t i = 0; i < count; i++) {
        const int32_t number = asked != NULL ? asked->partitions[i] : (int32_t)i;

        if (number < 0 || (size_t)number >= in->n_partitions ||
            in->partitions[number]->error)
            continue;
        out->partitions[out->n_partitions++] = (struct kafka_log_dir_partition){
            .partition = number, .size = (int64_t)in->partitions[number]->bytes};
    }
    dir->n_topics += out->n_partitions > 0; /* who has nothing here is not named */
}

static void on_logs(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_describe_log_dirs_request *q =
        KAFKA_BODY(describe_log_dirs_request, c);
    struct kafka_describe_log_dirs_response *out =
        KAFKA_ANSWER(describe_log_dirs_response, c, 1);
    const struct image_broker *self = image_broker(c->node->image, c->node->o.node_id);
    const Leat__DescribeLogsResponse *in;
    struct kafka_log_dir *dir;

    out->error = kafka_error(a->request.status);
    if (out->error) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__DescribeLogsResponse, a);
    dir = out->dirs = KAFKA_ANSWER(log_dir, c, 1);
    out->n_dirs = 1;
    dir->path = config_text(c->node->o.config, CONFIG_DATA);
    dir->is_cordoned = self != NULL && self->draining; /* it gets no new replicas */
    if (in->disk_bytes > 0) {
        dir->total_bytes = (int64_t)in->disk_bytes;
        dir->usable_bytes = (int64_t)in->free_bytes;
    }
    dir->topics = KAFKA_ANSWER(log_dir_topic, c, in->n_topics);
    for (size_t i = 0; i < in->n_topics; i++)
        if (q->topics_is_null || i < q->n_topics) /* no topics are all to a native one */
            add_topic(c, in->topics[i], q->topics_is_null ? NULL : &q->topics[i], dir);
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_log_dirs)
{
    const struct kafka_describe_log_dirs_request *in =
        KAFKA_BODY(describe_log_dirs_request, c);
    Leat__DescribeLogsRequest *q =
        KAFKA_NATIVE(Leat__DescribeLogsRequest, leat__describe_logs_request, c);
    const int16_t refusal = kafka_may_cluster(c);
    struct kafka_describe_log_dirs_response *out;

    if (refusal) {
        out = KAFKA_ANSWER(describe_log_dirs_response, c, 1);
        out->error = refusal;
        kafka_answer(c, out);
        return;
    }
    q->local = true;
    q->topics = kafka_alloc(c, in->n_topics * sizeof *q->topics);
    for (; q->n_topics < in->n_topics; q->n_topics++)
        q->topics[q->n_topics] = (char *)(uintptr_t)in->topics[q->n_topics].name;
    kafka_ask_freely(c, RPC_DESCRIBE_LOGS, &q->base, on_logs);
}
