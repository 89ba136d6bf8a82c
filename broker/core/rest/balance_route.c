/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /v1/balance: the plan of `leat cluster balance`, as moves for POST /v1/moves. It is
 * made in one turn from this broker's metadata, so its size is limited. */
#include "broker/core/balance/balance_plan.h"
#include "broker/core/metadata/image.h"
#include "broker/core/rest/handler.h"

/* Planning takes about 20 ns times partitions times the square of the brokers. */
enum { PLAN_WORK_MAX = 2000000 };

struct plan {
    struct balance_broker brokers[BALANCE_BROKERS_MAX];
    size_t broker_count;
    struct balance_partition *partitions; /* in the order of the image */
    size_t count;
};

static void plan_refuse(struct rest_call *c, const char *message, const char *hint)
{
    rest_fail(c, &(struct rest_error){409, "CANNOT_BALANCE", message, hint});
}

static bool plan_may_use(const struct image_broker *b)
{
    return b != NULL && b->state == BROKER_ACTIVE && !b->draining;
}

/* False: the call has failed. */
static bool plan_check_partition(struct rest_call *c, const struct topic *topic,
                                 int32_t number)
{
    const struct image_partition *p = &topic->partitions[number];
    struct gateway_call *g = &c->gateway;

    for (size_t i = 0; i < p->replica_count; i++) {
        if (plan_may_use(image_broker(g->node->image, p->replicas[i])))
            continue;
        plan_refuse(
            c,
            gateway_format(g, "broker %d is down or draining, and has a replica of %s/%d",
                           p->replicas[i], topic->name, number),
            "start the broker, or wait until it is drained");
        return false;
    }
    if (p->leader >= 0 && p->adding_count + p->removing_count == 0)
        return true;
    plan_refuse(c,
                gateway_format(g, "%s/%d %s", topic->name, number,
                               p->leader < 0 ? "has no leader" : "is being moved"),
                "try again when the cluster is healthy and no partition is being moved");
    return false;
}

static bool plan_read(struct rest_call *c, struct plan *plan)
{
    const struct image *image = c->gateway.node->image;
    const struct topic *topic;
    size_t count = 0;

    for (size_t at = 0; (topic = map_next(&image->by_name, &at)) != NULL;)
        count += (size_t)topic->partition_count;
    if (image->broker_count > BALANCE_BROKERS_MAX ||
        count * image->broker_count * image->broker_count > PLAN_WORK_MAX) {
        plan_refuse(
            c, "the cluster has too many partitions and brokers for a broker to plan",
            "run 'leat cluster balance'");
        return false;
    }
    for (size_t i = 0; i < image->broker_count; i++)
        if (plan_may_use(&image->brokers[i]))
            plan->brokers[plan->broker_count++] = (struct balance_broker){
                image->brokers[i].node_id, image->brokers[i].rack};
    plan->partitions = gateway_alloc(&c->gateway, count * sizeof *plan->partitions);
    for (size_t at = 0; (topic = map_next(&image->by_name, &at)) != NULL;) {
        for (int32_t i = 0; i < topic->partition_count; i++) {
            if (!plan_check_partition(c, topic, i))
                return false;
            plan->partitions[plan->count].replicas = topic->partitions[i].replicas;
            plan->partitions[plan->count++].count = topic->partitions[i].replica_count;
        }
    }
    return true;
}

void rest_plan_balance(struct rest_call *c)
{
    struct plan *plan = gateway_alloc(&c->gateway, sizeof *plan);
    const struct image *image = c->gateway.node->image;
    const struct balance_partition *p;
    struct writer *out = &c->out;
    const struct topic *topic;

    if (!rest_require_administrator(c, rpc_api_row(RPC_MOVE_PARTITIONS)->name) ||
        !plan_read(c, plan))
        return;
    if (plan->count > 0)
        balance_plan(plan->brokers, plan->broker_count, plan->partitions, plan->count, 0);
    json_put_open(out, NULL, '{');
    json_put_open(out, "moves", '[');
    p = plan->partitions;
    for (size_t at = 0; (topic = map_next(&image->by_name, &at)) != NULL;) {
        for (int32_t i = 0; i < topic->partition_count; i++, p++) {
            if (!balance_is_changed(p))
                continue;
            json_put_open(out, NULL, '{');
            json_put_text(out, "topic", topic->name);
            json_put_number(out, "partition", i);
            json_put_numbers(out, "from", p->replicas, p->count);
            json_put_numbers(out, "to", p->target, p->target_count);
            json_put_close(out, '}');
        }
    }
    write_text(out, "]}");
    rest_respond(c, 200);
}
