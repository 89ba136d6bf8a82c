/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/router.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

/* ---- the client ---- */

static const ProtobufCFieldDescriptor *requester_field(const ProtobufCMessage *header)
{
    const ProtobufCMessageDescriptor *d = header->descriptor;
    const ProtobufCFieldDescriptor *last =
        d->n_fields > 0 ? &d->fields[d->n_fields - 1] : NULL;

    return last != NULL && last->descriptor == &leat__requester__descriptor ? last : NULL;
}

/* Replaces what the client itself sent there. `requester` borrows from `r`. */
static void requester_attach(const struct request *r, Leat__Requester *requester,
                             ProtobufCMessage *header)
{
    const ProtobufCFieldDescriptor *field = requester_field(header);
    const void *attached = r->who != NULL ? requester : NULL;

    CHECK(field != NULL);
    leat__requester__init(requester);
    if (r->who != NULL) {
        requester->principal = answer_constant((const char *)r->who->principal.data);
        requester->host = answer_constant(r->host != NULL ? r->host : "");
        requester->alias = answer_constant(r->who->alias != NULL ? r->who->alias : "");
        requester->is_super = r->who->is_super;
    }
    memcpy((char *)header + field->offset, (const void *)&attached, sizeof attached);
}

void route_adopt_client(struct request *r)
{
    const ProtobufCFieldDescriptor *field = requester_field(r->header);
    const Leat__Requester *requester = NULL;

    if (r->peer >= 0 && field != NULL)
        memcpy((void *)&requester, (const char *)r->header + field->offset,
               sizeof(void *));
    if (requester == NULL)
        return;
    r->forwarded_for = acl_client_with_alias(
        requester->principal, requester->alias, origin_of_host(requester->host),
        config_text(r->node->o.config, CONFIG_SUPER_USERS));
    r->forwarded_for.is_super |= requester->is_super != 0;
    r->who = &r->forwarded_for;
    r->host = requester->host;
}

/* ---- sending ---- */

static void route_on_answer(struct peer_call *call)
{
    struct route *r = container_of(call, struct route, call);

    r->done(r);
}

static void route_send_as_is(struct node *n, struct route *r)
{
    const size_t size = r->header->descriptor->sizeof_message;
    ProtobufCMessage *copy = memcpy(must_alloc(size), r->header, size);
    Leat__Requester requester;

    requester_attach(r->client, &requester, copy);
    r->call.header = copy;
    node_call_for_client(n, &r->call);
    free(copy);
}

static void route_send_enclosed(struct node *n, struct route *r)
{
    Leat__RelayRequest relay = LEAT__RELAY_REQUEST__INIT;
    struct writer packed = writer_growing();
    struct bytes header = r->packed;
    Leat__Requester requester;

    if (r->header != NULL) {
        rpc_pack(r->header, &packed);
        CHECK(!writer_status(&packed)); /* as must_alloc */
        header = (struct bytes){packed.data, packed.len};
    }
    relay.api = r->api;
    relay.header = (ProtobufCBinaryData){header.len, (uint8_t *)header.data};
    relay.is_direct = r->is_direct;
    requester_attach(r->client, &requester, &relay.base);
    r->call.api = RPC_RELAY;
    r->call.header = &relay.base;
    r->call.request_payload = r->payload;
    node_call_for_client(n, &r->call);
    writer_release(&packed);
}

void route_send(struct node *n, struct route *r)
{
    const struct image_broker *broker = image_broker(n->image, r->to);

    CHECK(r->client != NULL ? r->to != n->o.node_id : r->payload.len == 0);
    r->call = (struct peer_call){.to = r->to,
                                 .api = r->api,
                                 .header = r->header,
                                 .timeout_ms = r->timeout_ms != 0 ? r->timeout_ms
                                                                  : ROUTE_TIMEOUT_MS,
                                 .done = route_on_answer};
    if (r->at == NULL && broker == NULL) {
        r->call.status = STATUS_UNREACHABLE;
        r->done(r);
        return;
    }
    r->call.at = r->at != NULL ? *r->at : broker->at;
    if (r->client == NULL)
        node_call_for_client(n, &r->call);
    else if (r->role == ROUTE_CONTROLLER)
        route_send_as_is(n, r);
    else
        route_send_enclosed(n, r);
}

/* ---- results ---- */

static enum status route_failure(const struct route *r, struct arena *arena,
                                 const char **message)
{
    static const struct {
        enum status status;
        const char *name;
    } roles[] = {[ROUTE_CONTROLLER] = {STATUS_NOT_CONTROLLER, "controller"},
                 [ROUTE_COORDINATOR] = {STATUS_NOT_COORDINATOR, "group's coordinator"},
                 [ROUTE_LEADER] = {STATUS_LEADER_NOT_AVAILABLE, "leader"}};
    const struct peer_call *c = &r->call;

    if (c->status == STATUS_UNKNOWN_API && c->api == RPC_RELAY) {
        *message = arena_format(arena,
                                "broker %d runs an older release, which serves no HTTP "
                                "or MQTT clients: upgrade it",
                                r->to);
    } else if (c->status == STATUS_TIMED_OUT && r->role == ROUTE_CONTROLLER) {
        *message =
            arena_format(arena,
                         "the controller (broker %d) did not answer in time; whether "
                         "the change was made is not known",
                         r->to);
        return STATUS_REQUEST_TIMED_OUT;
    } else if (c->status < STATUS_UNKNOWN && r->role != ROUTE_BROKER) {
        if (r->to >= 0)
            *message =
                arena_format(arena, "the %s (broker %d) cannot be reached; try again",
                             roles[r->role].name, r->to);
        return roles[r->role].status;
    } else if (c->message != NULL && c->message[0] != '\0') {
        *message = arena_format(arena, "%s", c->message);
    }
    return c->status;
}

enum status route_result(const struct route *r, struct arena *arena,
                         ProtobufCMessage **answer, const char **message)
{
    struct bytes packed = r->call.answer;
    enum status st = STATUS_OK;

    *message = NULL;
    if (r->call.status)
        return route_failure(r, arena, message);
    if (r->call.api == RPC_RELAY)
        st = rpc_unpack(&leat__relay_response__descriptor, packed, arena, answer);
    if (!st && r->call.api == RPC_RELAY) {
        const Leat__RelayResponse *relayed = (const void *)*answer;

        packed = (struct bytes){relayed->header.data, relayed->header.len};
    }
    if (!st &&
        !rpc_unpack(rpc_api_row((uint16_t)r->api)->response, packed, arena, answer))
        return STATUS_OK;
    *answer = NULL;
    *message = "another broker's response is malformed, or exceeds the memory limit for "
               "one request";
    return STATUS_THROTTLED;
}

bool route_may_retry(struct request *client, enum status status, int64_t deadline_ms)
{
    return status_is_retriable(status) && !client->node->stopping &&
           !lease_must_redirect_after(client->node, GRACE_CLIENT) &&
           !request_is_abandoned(client) &&
           client->node->now.mono_ms + ROUTE_RETRY_MS < deadline_ms;
}

int32_t route_leader_of(const struct node *n, const struct topic *topic,
                        int32_t partition)
{
    return topic != NULL && partition < topic->partition_count &&
                   topic->partitions[partition].leader >= 0
               ? topic->partitions[partition].leader
               : n->o.node_id;
}
