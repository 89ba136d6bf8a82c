/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups: list, describe, delete, and their offsets with the lag. */
#include "broker/core/rest/stats_routes.h"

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

/* Opens the response. NULL: the call has failed. */
static const Leat__GroupInfo *group_take_description(struct rest_call *c,
                                                     struct gateway_step *s,
                                                     bool must_exist)
{
    const Leat__GroupInfo *group;

    if (rest_step_failed(c, s))
        return NULL;
    CHECK(GATEWAY_ANSWER(Leat__GroupDescribeResponse, s)->n_groups == 1);
    group = GATEWAY_ANSWER(Leat__GroupDescribeResponse, s)->groups[0];
    if (group->error && (must_exist || group->error != STATUS_GROUP_NOT_FOUND)) {
        rest_fail_status(c, (enum status)group->error, NULL);
        return NULL;
    }
    json_put_open(&c->out, NULL, '{');
    return group;
}

static void group_on_permitted(struct gateway_call *g, struct gateway_step *s)
{
    if (group_take_description(rest_of(g), s, false) != NULL)
        rest_respond_with_lag(rest_of(g), rest_of(g)->names[0]);
}

static void group_on_described(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const Leat__GroupInfo *group = group_take_description(c, s, true);

    if (group == NULL)
        return;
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
    rest_respond_with_lag(c, c->names[0]);
}

/* This authorizes the client, and waits for a coordinator. */
static void group_describe(struct rest_call *c, gateway_then *then)
{
    Leat__GroupDescribeRequest header = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    char *name = answer_constant(c->names[0]);

    header.groups = &name;
    header.n_groups = 1;
    header.omits_subscriptions = true;
    gateway_request(&c->gateway, RPC_GROUP_DESCRIBE, &header.base, then);
}

void rest_describe_group(struct rest_call *c)
{
    group_describe(c, group_on_described);
}

void rest_get_offsets(struct rest_call *c)
{
    group_describe(c, group_on_permitted);
}

void rest_delete_group(struct rest_call *c)
{
    Leat__GroupDeleteRequest header = LEAT__GROUP_DELETE_REQUEST__INIT;

    header.group = answer_constant(c->names[0]);
    gateway_request(&c->gateway, RPC_GROUP_DELETE, &header.base, rest_on_changed);
}
