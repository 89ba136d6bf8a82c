/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/api.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "proto/base/amount.h"

#include <string.h>

enum { CLIENT_ID_MAX = 256 };

void handle_hello(struct node *n, struct request *r)
{
    static const struct topic_config unset;
    const Leat__HelloRequest *q = REQUEST_AS(Leat__HelloRequest, r);
    Leat__HelloResponse *a = ANSWER_NEW(Leat__HelloResponse, leat__hello_response, r);
    const struct rpc_api_row *row;
    size_t count = 0;

    if (strlen(q->client_id) > CLIENT_ID_MAX) {
        request_refuse(r, STATUS_INVALID_REQUEST, "a client_id has at most %d bytes",
                       CLIENT_ID_MAX);
        return;
    }
    while (rpc_api_at(count) != NULL)
        count++;
    if (a != NULL)
        a->apis = request_alloc(r, count * sizeof *a->apis);
    if (a == NULL || a->apis == NULL || !answer_id(r, &n->o.cluster_id, &a->cluster_id)) {
        request_refuse_memory(r);
        return;
    }
    for (size_t i = 0; (row = rpc_api_at(i)) != NULL; i++)
        if (row->senders == RPC_FROM_CLIENTS)
            a->apis[a->n_apis++] = row->api;
    a->node_id = n->o.node_id;
    a->software_version = answer_constant(LEAT_VERSION);
    a->frame_bytes_max =
        (uint32_t)amount_min((uint64_t)config_number(n->o.config, CONFIG_FRAME_BYTES_MAX),
                             memory_item_max(n->o.memory));
    a->batch_bytes_max =
        (uint32_t)topic_batch_bytes_max(&unset, &n->o.config->topic_defaults);
    request_answer(r, &a->base);
}
