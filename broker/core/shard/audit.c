/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/audit.h"

#include "broker/core/security/acl_table.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void audit_write(struct request *r, enum log_level level, const char *event,
                 const char *request, const char *format, ...)
{
    struct node *n = r->node;
    const char *host = r->host != NULL ? r->host : "";
    const char *port = strrchr(host, ':');
    char principal[AUDIT_NAME_MAX + 1], address[64], text[6 * AUDIT_NAME_MAX];
    va_list args;
    int len;

    CHECK(r->who != NULL);
    if (r->audit_id == 0)
        r->audit_id = ++n->audited_requests * n->o.shards + n->o.shard;
    snprintf(principal, sizeof principal, "%.*s", (int)r->who->principal.len,
             (const char *)r->who->principal.data);
    snprintf(address, sizeof address, "%.*s",
             (int)(port != NULL ? (size_t)(port - host) : strlen(host)), host);
    len = snprintf(text, sizeof text, "%s from %s ", principal, address);
    va_start(args, format);
    vsnprintf(text + len, sizeof text - (size_t)len, format, args);
    va_end(args);
    if (n->o.on_audit == NULL) {
        node_log(n, level, event, "%s", text);
        return;
    }
    n->o.on_audit(n->o.ctx,
                  &(struct audit_line){.level = level,
                                       .event = event,
                                       .text = text,
                                       .principal = principal,
                                       .address = address,
                                       .request = request ? request : r->row->name,
                                       .request_id = r->audit_id});
}
