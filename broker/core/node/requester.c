/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/requester.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

#include <string.h>

static const ProtobufCFieldDescriptor *requester_field(const ProtobufCMessage *header)
{
    const ProtobufCMessageDescriptor *d = header->descriptor;
    const ProtobufCFieldDescriptor *last =
        d->n_fields > 0 ? &d->fields[d->n_fields - 1] : NULL;

    return last != NULL && last->descriptor == &leat__requester__descriptor ? last : NULL;
}

void requester_attach(const struct request *r, Leat__Requester *requester,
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

void requester_adopt(struct request *r)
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
