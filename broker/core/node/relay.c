/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/relay.h"

#include "broker/core/node/node.h"
#include "broker/core/shard/node_state.h"

enum { RELAY_ARENA_BYTES = 64 * 1024 * 1024 };

static void relay_on_finished(struct request *enclosed)
{
    struct request *r = enclosed->carrier;
    Leat__RelayResponse *answer;
    struct writer packed;

    arena_join(&r->arena, &enclosed->arena);
    arena_lift(&r->arena);
    r->slices = enclosed->slices;
    r->slice_count = enclosed->slice_count;
    if (enclosed->status) {
        request_refuse(r, enclosed->status, enclosed->message != NULL ? "%s" : NULL,
                       enclosed->message);
        return;
    }
    const size_t bytes = rpc_packed_size(enclosed->answer);

    if (bytes > RELAY_HEADER_MAX) {
        request_refuse(
            r, STATUS_FRAME_TOO_LARGE,
            "the response is too large to be passed from one broker to another");
        return;
    }
    answer = ANSWER_NEW(Leat__RelayResponse, leat__relay_response, r);
    if (answer != NULL) {
        answer->header.len = bytes;
        answer->header.data = arena_alloc(&r->arena, answer->header.len + 1);
    }
    if (answer == NULL || answer->header.data == NULL) {
        request_refuse_memory(r);
        return;
    }
    packed = writer_fixed(answer->header.data, answer->header.len);
    rpc_pack(enclosed->answer, &packed);
    request_answer(r, &answer->base);
}

void handle_relay(struct node *n, struct request *r)
{
    const Leat__RelayRequest *q = REQUEST_AS(Leat__RelayRequest, r);
    const struct rpc_api_row *row =
        q->api <= UINT16_MAX ? rpc_api_row((uint16_t)q->api) : NULL;
    struct request *enclosed = request_alloc(r, sizeof *enclosed);
    ProtobufCMessage *header;

    if (enclosed == NULL) {
        request_refuse_memory(r);
        return;
    }
    route_adopt_client(r);
    arena_init(&enclosed->arena, RELAY_ARENA_BYTES);
    if (row == NULL || (r->who == NULL && !q->is_direct) ||
        rpc_unpack(row->request, (struct bytes){q->header.data, q->header.len},
                   &enclosed->arena, &header)) {
        arena_release(&enclosed->arena);
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "a relayed request needs a known type, its message and a client");
        return;
    }
    enclosed->row = row;
    enclosed->header = header;
    enclosed->payload = r->payload; /* borrowed */
    enclosed->client_id = r->client_id;
    enclosed->host = r->host;
    enclosed->who = r->who;
    enclosed->peer = -1;
    enclosed->is_direct = enclosed->is_forwarded = q->is_direct;
    enclosed->arrived = r->arrived;
    enclosed->finished = relay_on_finished;
    enclosed->carrier = r;
    node_request(n, enclosed, n->now);
}
