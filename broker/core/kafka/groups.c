/* SPDX-License-Identifier: Apache-2.0
 *
 * FindCoordinator, and what operators ask: ListGroups, DescribeGroups, DeleteGroups.
 * Groups whose members get their partitions from the broker are shown as if these were
 * Kafka's consumers, so that Kafka's tools show who works on what. */
#include "broker/core/kafka/groups.h"

#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/kafka/transactions.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/addresses.h"
#include "broker/core/shard/node_state.h"

#include <string.h>
#include <strings.h>

int16_t kafka_group_error(int status)
{
    switch (status) {
    case STATUS_SHUTTING_DOWN: return STATUS_NOT_COORDINATOR;
    case STATUS_NOT_READY:
    case STATUS_STORAGE_FAILED:
    case STATUS_DISK_FULL: return STATUS_COORDINATOR_NOT_AVAILABLE;
    case STATUS_THROTTLED: return STATUS_COORDINATOR_LOADING; /* wait, then try again */
    case STATUS_TOO_MANY: return STATUS_POLICY_VIOLATION;
    default: return kafka_error(status);
    }
}

char *kafka_client_name(struct kafka_call *c)
{
    enum { NAME_MAX_BYTES = 249 };
    const char *name = kafka_text(c->carrier->client_id);
    size_t len = strnlen(name, NAME_MAX_BYTES);

    return memcpy(kafka_alloc(c, len + 1), name, len); /* plain text, so cut anywhere */
}

/* ---- FindCoordinator -----------------------------------------------------------------
 */

enum { SEVERAL_KEYS = 4 }; /* version */
enum { KEY_GROUP, KEY_TRANSACTION };

static struct kafka_coordinator coordinator_of_group(struct kafka_call *c,
                                                     const char *key)
{
    const struct image *image = c->node->image;
    const struct image_broker *b = internal_leader(
        &internal_groups, image, internal_partition_of(&internal_groups, image, key));
    struct kafka_coordinator found = {.node_id = -1, .host = "", .port = -1};
    const struct endpoint *at;

    if (b == NULL) {
        found.error = STATUS_COORDINATOR_NOT_AVAILABLE;
        return found;
    }
    at = address_of(c->node, b, c->carrier->listener);
    found.node_id = b->node_id;
    found.host = kafka_format(c, "%s", at->host);
    found.port = (int32_t)at->port;
    found.error_message = c->version >= SEVERAL_KEYS ? "" : "NONE"; /* as Kafka's */
    return found;
}

/* `like`, or the group's coordinator if that is NULL; unless the client may not know. */
static struct kafka_coordinator coordinator_of(struct kafka_call *c, const char *key,
                                               const struct kafka_coordinator *like)
{
    const int8_t key_type = KAFKA_BODY(find_coordinator_request, c)->key_type;
    struct kafka_coordinator none = {.key = key, .node_id = -1, .host = "", .port = -1};
    struct kafka_coordinator found = like != NULL ? *like : coordinator_of_group(c, key);

    if (key_type == KEY_GROUP)
        none.error = kafka_may(c, ACL_GROUP, key);
    else if (key_type == KEY_TRANSACTION)
        none.error = kafka_may(c, ACL_TRANSACTIONAL_ID, key);
    if (none.error)
        none.error_message = status_text((enum status)none.error);
    found.key = key;
    return none.error ? none : found;
}

/* `like` for each key. */
static void tell_coordinators(struct kafka_call *c, const struct kafka_coordinator *like)
{
    const struct kafka_find_coordinator_request *q =
        KAFKA_BODY(find_coordinator_request, c);
    struct kafka_find_coordinator_response *out =
        KAFKA_ANSWER(find_coordinator_response, c, 1);
    struct kafka_coordinator only;

    if (c->version >= SEVERAL_KEYS) {
        out->coordinators = KAFKA_ANSWER(coordinator, c, q->n_keys);
        for (; out->n_coordinators < q->n_keys; out->n_coordinators++)
            out->coordinators[out->n_coordinators] =
                coordinator_of(c, q->keys[out->n_coordinators], like);
    } else {
        only = coordinator_of(c, q->key, like);
        out->error = only.error;
        out->error_message = only.error_message;
        out->node_id = only.node_id;
        out->host = only.host;
        out->port = only.port;
    }
    kafka_answer(c, out);
}

/* Producers stop at TRANSACTIONS_NOT_ALLOWED; librdkafka retries other errors for ever.
 */
static void on_coordinator(struct kafka_call *c, struct kafka_ask *a)
{
    const int8_t key_type = KAFKA_BODY(find_coordinator_request, c)->key_type;
    const enum status st = a->request.status;
    struct kafka_coordinator none = {.node_id = -1, .host = "", .port = -1};

    if (st && st != STATUS_COORDINATOR_NOT_AVAILABLE) {
        none.error = kafka_group_error(st);
    } else if (key_type == KEY_TRANSACTION && !kafka_has_transactions(c)) {
        none.error = STATUS_TRANSACTIONS_NOT_ALLOWED;
        none.error_message = "transactions are possible once " LEVEL_WAY;
    }
    tell_coordinators(c, none.error ? &none : NULL);
}

static const struct kafka_coordinator unknown_key_type = {
    .node_id = -1,
    .host = "",
    .port = -1,
    .error = STATUS_INVALID_REQUEST,
    .error_message = "only consumer groups and transactions have a coordinator here"};

/* The native request only finds out whether this broker knows its cluster. */
KAFKA_HANDLER(find_coordinator)
{
    const struct kafka_find_coordinator_request *q =
        KAFKA_BODY(find_coordinator_request, c);
    Leat__FindCoordinatorRequest *m =
        KAFKA_NATIVE(Leat__FindCoordinatorRequest, leat__find_coordinator_request, c);

    m->group = (char *)"any";
    if (q->key_type == KEY_GROUP || q->key_type == KEY_TRANSACTION)
        kafka_ask_freely(c, RPC_FIND_COORDINATOR, &m->base, on_coordinator);
    else
        tell_coordinators(c, &unknown_key_type);
}

/* ---- states --------------------------------------------------------------------------
 */

static const char *kafka_state(const char *ours)
{
    static const struct {
        const char *ours, *kafkas;
    } states[] = {{"empty", "Empty"},
                  {"joining", "PreparingRebalance"},
                  {"reconciling", "PreparingRebalance"},
                  {"syncing", "CompletingRebalance"}};

    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        if (strcmp(states[i].ours, ours) == 0)
            return states[i].kafkas;
    return "Stable";
}

const char *kafka_consumer_state(const char *ours, bool is_assigning)
{
    if (is_assigning)
        return "Assigning";
    return strcmp(ours, "reconciling") == 0 ? "Reconciling" : kafka_state(ours);
}

/* What committed offsets only has no type. */
static const char *kafka_type(const char *protocol_type, const char *assignor)
{
    if (protocol_type[0] != '\0' || assignor[0] == '\0')
        return protocol_type;
    return CONSUMER_PROTOCOL;
}

/* ---- ListGroups ----------------------------------------------------------------------
 */

#define CLASSIC "classic" /* the type of what DescribeGroups describes */

static bool is_wanted(const char **wanted, size_t count, const char *what)
{
    for (size_t i = 0; i < count; i++)
        if (strcasecmp(wanted[i], what) == 0)
            return true;
    return count == 0;
}

/* Tools ask every broker, and put together what each looks after. One that looks after
 * nothing says so, unless nobody else does at the moment: then they ask again. */
static int16_t list_error(const struct kafka_call *c, int status)
{
    const struct image *image = c->node->image;
    const struct image_broker *leader = internal_leader(&internal_groups, image, 0);

    if (status != STATUS_NOT_COORDINATOR)
        return kafka_group_error(status);
    return image_topic_by_id(image, groups_topic_id) == NULL ||
                   (internal_partition_count(&internal_groups, image) == 1 &&
                    leader != NULL && leader->node_id != c->node->o.node_id)
               ? STATUS_OK
               : STATUS_COORDINATOR_NOT_AVAILABLE;
}

static void on_listed(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_list_groups_request *q = KAFKA_BODY(list_groups_request, c);
    struct kafka_list_groups_response *out = KAFKA_ANSWER(list_groups_response, c, 1);
    const Leat__GroupListResponse *in;

    out->error = list_error(c, a->request.status);
    if (a->request.status) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__GroupListResponse, a);
    out->groups = KAFKA_ANSWER(listed_group, c, in->n_groups);
    for (size_t i = 0; i < in->n_groups; i++) {
        const Leat__GroupSummary *g = in->groups[i];
        const char *type = g->consumer_protocol ? CONSUMER_PROTOCOL : CLASSIC;
        const char *state = g->consumer_protocol
                                ? kafka_consumer_state(g->state, g->is_assigning)
                                : kafka_state(g->state);

        if (is_wanted(q->states, q->n_states, state) &&
            is_wanted(q->types, q->n_types, type))
            out->groups[out->n_groups++] = (struct kafka_listed_group){
                g->name, kafka_type(g->protocol_type, g->assignor), state, type};
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(list_groups)
{
    Leat__GroupListRequest *m =
        KAFKA_NATIVE(Leat__GroupListRequest, leat__group_list_request, c);

    kafka_ask(c, RPC_GROUP_LIST, &m->base, on_listed);
}

/* ---- DescribeGroups ------------------------------------------------------------------
 */

const char *kafka_client_host(struct kafka_call *c, const char *host)
{
    const char *end = strrchr(host, ':');
    size_t len = end != NULL ? (size_t)(end - host) : strlen(host);
    char *text = kafka_alloc(c, len + 2);

    if (len >= 2 && host[0] == '[') {
        host++;
        len -= 2;
    }
    text[0] = '/';
    memcpy(text + 1, host, len);
    return text;
}

static void write_name(struct writer *w, const char *name)
{
    write_u16(w, (uint16_t)strlen(name));
    write_text(w, name);
}

static struct bytes written(const struct writer *w)
{
    return (struct bytes){w->data, w->len};
}

/* What a consumer of Kafka's would have said and been given (consumer_protocol.h). */
static struct bytes subscription(struct kafka_call *c, const Leat__MemberInfo *m)
{
    size_t size = 10;
    struct writer w;

    for (size_t i = 0; i < m->n_topics; i++)
        size += 2 + strlen(m->topics[i]);
    w = writer_fixed(kafka_alloc(c, size), size);
    write_i16(&w, 0);
    write_u32(&w, (uint32_t)m->n_topics);
    for (size_t i = 0; i < m->n_topics; i++)
        write_name(&w, m->topics[i]);
    write_i32(&w, -1);
    return written(&w);
}

static struct bytes assignment(struct kafka_call *c, const Leat__MemberInfo *m)
{
    size_t size = 10;
    struct writer w;

    for (size_t i = 0; i < m->n_assigned; i++)
        size += 6 + strlen(m->assigned[i]->topic) + 4 * m->assigned[i]->n_partitions;
    w = writer_fixed(kafka_alloc(c, size), size);
    write_i16(&w, 0);
    write_u32(&w, (uint32_t)m->n_assigned);
    for (size_t i = 0; i < m->n_assigned; i++) {
        const Leat__TopicPartitions *t = m->assigned[i];

        write_name(&w, t->topic);
        write_u32(&w, (uint32_t)t->n_partitions);
        for (size_t k = 0; k < t->n_partitions; k++)
            write_i32(&w, t->partitions[k]);
    }
    write_i32(&w, -1);
    return written(&w);
}

/* While classic members are about to agree anew, the former agreement is not shown. */
static void describe_member(struct kafka_call *c, const Leat__GroupInfo *g,
                            const Leat__MemberInfo *m,
                            struct kafka_described_group_member *out)
{
    bool is_classic = g->protocol_type[0] != '\0';

    out->member_id = m->member_id;
    out->instance_id = kafka_or_null(m->instance_id);
    out->client_id = m->client_id;
    out->client_host = kafka_client_host(c, m->host);
    if (!is_classic) {
        out->metadata = subscription(c, m);
        out->assignment = assignment(c, m);
    } else if (strcmp(g->state, "stable") == 0) {
        out->metadata = kafka_bytes(m->metadata);
        out->assignment = kafka_bytes(m->assignment);
    }
}

static void describe_group(struct kafka_call *c, const Leat__GroupInfo *g,
                           struct kafka_described_group *out)
{
    out->state = kafka_state(g->state);
    out->protocol_type = kafka_type(g->protocol_type, g->assignor);
    out->protocol_name =
        g->n_members > 0 && strcmp(g->state, "stable") == 0 ? g->assignor : "";
    out->members = KAFKA_ANSWER(described_group_member, c, g->n_members);
    for (; out->n_members < g->n_members; out->n_members++)
        describe_member(c, g, g->members[out->n_members], &out->members[out->n_members]);
}

enum { MISSING_IS_ERROR = 6 }; /* version */

/* To Kafka a group that does not exist is one that is dead, and so is one that cannot. */
static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_describe_groups_request *q =
        KAFKA_BODY(describe_groups_request, c);
    struct kafka_describe_groups_response *out =
        KAFKA_ANSWER(describe_groups_response, c, 1);
    const Leat__GroupDescribeResponse *in =
        a->request.status ? NULL : KAFKA_TOLD(Leat__GroupDescribeResponse, a);

    out->n_groups = q->n_groups;
    out->groups = KAFKA_ANSWER(described_group, c, q->n_groups);
    for (size_t i = 0; i < q->n_groups; i++) {
        struct kafka_described_group *g = &out->groups[i];
        int status = in != NULL ? in->groups[i]->error : (int)a->request.status;

        g->group_id = q->groups[i];
        g->error = kafka_named_group_error(status);
        if (status)
            g->error_message =
                in != NULL ? status_text((enum status)status) : kafka_refusal_message(a);
        else
            describe_group(c, in->groups[i], g);
        if (g->error == STATUS_GROUP_NOT_FOUND) {
            g->state = "Dead";
            if (c->version < MISSING_IS_ERROR)
                g->error = STATUS_OK;
        }
        if (q->include_authorized_operations && !status)
            g->authorized_operations = kafka_operations(c, ACL_GROUP, q->groups[i]);
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_groups)
{
    const struct kafka_describe_groups_request *q =
        KAFKA_BODY(describe_groups_request, c);
    Leat__GroupDescribeRequest *m =
        KAFKA_NATIVE(Leat__GroupDescribeRequest, leat__group_describe_request, c);

    m->groups = (char **)q->groups;
    m->n_groups = q->n_groups;
    kafka_ask(c, RPC_GROUP_DESCRIBE, &m->base, on_described);
}

/* ---- DeleteGroups --------------------------------------------------------------------
 */

/* A group that cannot exist does not. */
int16_t kafka_named_group_error(int status)
{
    return status == STATUS_INVALID_GROUP ? STATUS_GROUP_NOT_FOUND
                                          : kafka_group_error(status);
}

struct removal {
    struct kafka_delete_groups_response *out;
    size_t missing;
};

static void on_deleted(struct kafka_call *c, struct kafka_ask *a)
{
    struct removal *r = c->work;

    r->out->groups[a->index].error = kafka_named_group_error(a->request.status);
    r->out->groups[a->index].error_message = kafka_refusal_message(a);
    if (--r->missing == 0)
        kafka_answer(c, r->out);
}

/* A group that is named twice has one row: a second one would say that it is not found.
 */
KAFKA_HANDLER(delete_groups)
{
    const struct kafka_delete_groups_request *q = KAFKA_BODY(delete_groups_request, c);
    struct removal *r = c->work = kafka_alloc(c, sizeof *r);
    const struct kafka_named *named;
    size_t count = q->n_groups;

    if (q->n_groups > KAFKA_GROUP_ROWS_MAX) {
        kafka_hang_up(c, "the request names too many groups");
        return;
    }
    named = kafka_rows_named(c, q->groups, &count);
    r->out = KAFKA_ANSWER(delete_groups_response, c, 1);
    r->out->n_groups = r->missing = count;
    r->out->groups = KAFKA_ANSWER(delete_group_result, c, count);
    for (size_t i = 0; i < count; i++) {
        Leat__GroupDeleteRequest *m =
            KAFKA_NATIVE(Leat__GroupDeleteRequest, leat__group_delete_request, c);

        r->out->groups[i].group_id = m->group = kafka_text(q->groups[named[i].at]);
        kafka_ask(c, RPC_GROUP_DELETE, &m->base, on_deleted)->index = i;
    }
    if (q->n_groups == 0)
        kafka_answer(c, r->out);
}
