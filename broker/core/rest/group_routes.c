/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups: list, describe, delete, and their offsets with the lag. */
#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/rest/handler.h"

enum { LAG_OFFSETS_MS = 1000 }; /* a partition without a leader shows no lag */

static void groups_on_listed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__GroupListResponse *answer = GATEWAY_ANSWER(Leat__GroupListResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "groups", '[');
    for (size_t i = 0; i < answer->n_groups; i++) {
        json_put_open(&c->out, NULL, '{');
        json_put_text(&c->out, "name", answer->groups[i]->name);
        json_put_text(&c->out, "state", answer->groups[i]->state);
        json_put_number(&c->out, "members", answer->groups[i]->members);
        json_put_close(&c->out, '}');
    }
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

void rest_list_groups(struct rest_call *c)
{
    const Leat__GroupListRequest header = LEAT__GROUP_LIST_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_GROUP_LIST, &header.base, groups_on_listed);
}

/* ---- offsets and lag: they end the open object ---- */

static void group_on_end_offsets(struct offset_lookup *l)
{
    struct rest_call *c = rest_of(l->call);
    struct writer *out = &c->out;
    const int64_t *committed = l->ctx;
    int64_t total = 0;
    bool is_known = true;

    json_put_open(out, "offsets", '[');
    for (size_t i = 0; i < l->count; i++) {
        const struct lookup_row *row = &l->rows[i];
        const int64_t next =
            committed[i] > row->log_start ? committed[i] : row->log_start;
        const int64_t lag = row->high_watermark > next ? row->high_watermark - next : 0;

        json_put_open(out, NULL, '{');
        json_put_text(out, "topic", row->topic);
        json_put_number(out, "partition", row->partition);
        json_put_number(out, "offset", committed[i]);
        json_put_optional(out, "end_offset", row->status ? -1 : row->high_watermark);
        json_put_optional(out, "lag", row->status ? -1 : lag);
        json_put_close(out, '}');
        total += lag;
        is_known &= !row->status;
    }
    json_put_close(out, ']');
    json_put_optional(out, "lag", is_known ? total : -1);
    json_put_close(out, '}');
    rest_respond(c, 200);
}

static void group_on_committed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__OffsetFetchResponse *answer =
        GATEWAY_ANSWER(Leat__OffsetFetchResponse, s);
    struct offset_lookup *l;
    int64_t *committed;
    size_t count = 0;

    if (rest_step_failed(rest_of(g), s))
        return;
    gateway_keep_answer(s);
    for (size_t t = 0; t < answer->n_topics; t++)
        count += answer->topics[t]->n_partitions;
    committed = gateway_alloc(g, count * sizeof *committed);
    l = gateway_alloc(g, sizeof *l);
    *l = (struct offset_lookup){.call = g,
                                .rows = gateway_alloc(g, count * sizeof *l->rows),
                                .deadline_ms = g->node->now.mono_ms + LAG_OFFSETS_MS,
                                .then = group_on_end_offsets,
                                .ctx = committed};
    for (size_t t = 0; t < answer->n_topics; t++) {
        for (size_t i = 0; i < answer->topics[t]->n_partitions; i++) {
            const Leat__OffsetFetchResult *result = answer->topics[t]->partitions[i];

            if (result->error || result->offset < 0)
                continue;
            committed[l->count] = result->offset;
            l->rows[l->count++] = (struct lookup_row){.topic = answer->topics[t]->name,
                                                      .partition = result->partition,
                                                      .timestamp_ms = LOOKUP_LATEST};
        }
    }
    offset_lookup_start(l);
}

static void group_request_committed(struct rest_call *c)
{
    Leat__OffsetFetchRequest header = LEAT__OFFSET_FETCH_REQUEST__INIT;

    header.group = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_OFFSET_FETCH, &header.base, group_on_committed);
}

void rest_get_offsets(struct rest_call *c)
{
    json_put_open(&c->out, NULL, '{');
    group_request_committed(c);
}

/* ---- describe and delete ---- */

static void group_put_member(struct writer *out, const Leat__MemberInfo *member)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "id", member->member_id);
    json_put_text(out, "client_id", member->client_id);
    json_put_text(out, "host", member->host);
    if (member->protocol[0] != '\0')
        json_put_text(out, "protocol", member->protocol);
    json_put_open(out, "assigned", '[');
    for (size_t i = 0; i < member->n_assigned; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "topic", member->assigned[i]->topic);
        json_put_numbers(out, "partitions", member->assigned[i]->partitions,
                         member->assigned[i]->n_partitions);
        json_put_close(out, '}');
    }
    write_text(out, "]}");
}

static void group_on_described(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__GroupInfo *group;

    if (rest_step_failed(c, s))
        return;
    CHECK(GATEWAY_ANSWER(Leat__GroupDescribeResponse, s)->n_groups == 1);
    group = GATEWAY_ANSWER(Leat__GroupDescribeResponse, s)->groups[0];
    if (group->error) {
        rest_fail_status(c, (enum status)group->error, NULL);
        return;
    }
    json_put_open(&c->out, NULL, '{');
    json_put_text(&c->out, "name", group->name);
    json_put_text(&c->out, "state", group->state);
    if (group->rebalance_reason[0] != '\0') {
        json_put_open(&c->out, "last_rebalance", '{');
        json_put_text(&c->out, "reason", group->rebalance_reason);
        json_put_number(&c->out, "timestamp_ms", group->rebalance_ms);
        json_put_close(&c->out, '}');
    }
    json_put_open(&c->out, "members", '[');
    for (size_t i = 0; i < group->n_members; i++)
        group_put_member(&c->out, group->members[i]);
    json_put_close(&c->out, ']');
    group_request_committed(c);
}

void rest_describe_group(struct rest_call *c)
{
    Leat__GroupDescribeRequest header = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    char *name = answer_constant(c->names[0]);

    header.groups = &name;
    header.n_groups = 1;
    header.omits_subscriptions = true;
    gateway_request(&c->gateway, RPC_GROUP_DESCRIBE, &header.base, group_on_described);
}

void rest_delete_group(struct rest_call *c)
{
    Leat__GroupDeleteRequest header = LEAT__GROUP_DELETE_REQUEST__INIT;

    header.group = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_GROUP_DELETE, &header.base, rest_on_changed);
}
