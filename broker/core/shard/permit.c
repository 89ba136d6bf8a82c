/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/permit.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static enum acl_mode mode_of(const struct request *r)
{
    return r->who == NULL ? ACL_MODE_OFF
                          : (enum acl_mode)config_number(r->node->o.config, CONFIG_ACL);
}

struct acl_table *permit_rules(struct node *n)
{
    struct acl_table *t = &n->image->security.acls;

    t->open = config_number(n->o.config, CONFIG_ACL_OPEN) != 0;
    return t;
}

/* ---- the log -------------------------------------------------------------------------
 */

enum { PART = 72 }; /* of a line, for each name that somebody else chose */

static uint64_t mix(uint64_t hash, struct bytes b)
{
    for (size_t i = 0; i < b.len; i++)
        hash = (hash ^ b.data[i]) * UINT64_C(0x100000001b3);
    return (hash ^ 0xff) * UINT64_C(0x100000001b3);
}

/* Without the port: the next connection is no news. */
static struct bytes address_of(const struct request *r)
{
    const char *host = r->host != NULL ? r->host : "";
    const char *end = strrchr(host, ':');

    return (struct bytes){(const uint8_t *)host,
                          end != NULL ? (size_t)(end - host) : strlen(host)};
}

static uint64_t hash_of(const struct request *r, const struct permit_question *q,
                        const struct needs_answer *a)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) + (uint64_t)a->need->operation * 31 +
                    (uint64_t)q->type;

    hash = mix(mix(hash, r->who->principal), address_of(r));
    return mix(mix(hash, q->name), bytes_of(q->request)) | 1;
}

static int part_of(struct bytes name)
{
    return (int)(name.len < PART ? name.len : PART);
}

/* It names what was asked about, also where a rule about the cluster has decided. */
static void write_line(struct request *r, const struct permit_question *q,
                       const struct needs_answer *a, const char *event, const char *verb,
                       const char *more)
{
    const bool has_name = q->type != ACL_CLUSTER;
    const struct bytes address = address_of(r);
    char why[PART];

    acl_answer_format(&a->answer, why, sizeof why);
    node_log(r->node, a->error ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, event,
             "%.*s from %.*s %s %s %s%s%.*s (%s): %s%s", part_of(r->who->principal),
             (const char *)r->who->principal.data, (int)address.len,
             (const char *)address.data, verb, acl_operation_name(a->need->operation),
             acl_resource_name(q->type), has_name ? " " : "",
             has_name ? part_of(q->name) : 0, (const char *)q->name.data, q->request, why,
             more);
}

void permit_tell_wish(struct request *r, const char *what)
{
    const struct bytes address = address_of(r);

    node_log(r->node, LOG_LEVEL_INFO, "change_requested", "%.*s from %.*s asks to %s",
             part_of(r->who->principal), (const char *)r->who->principal.data,
             (int)address.len, (const char *)address.data, what);
}

static void write_denial(struct request *r, const struct permit_question *q,
                         const struct needs_answer *a, bool is_enforced)
{
    struct node *n = r->node;
    char more[48] = "";
    uint64_t silent;

    metric_add(n->o.metrics, METRIC_DENIED, 1);
    if (!audit_is_news(&n->audit, hash_of(r, q, a), n->now.mono_ms, &silent))
        return;
    if (silent > 0)
        snprintf(more, sizeof more, "; %" PRIu64 " more since the last line", silent);
    write_line(r, q, a, is_enforced ? "denied" : "would_deny",
               is_enforced ? "may not" : "would not be allowed to", more);
}

static bool is_change(const struct need *need)
{
    return need->operation == ACL_CREATE || need->operation == ACL_DELETE ||
           need->operation == ACL_ALTER || need->operation == ACL_ALTER_CONFIGS;
}

/* ---- asking --------------------------------------------------------------------------
 */

static struct needs_answer ask(const struct request *r, const struct permit_question *q)
{
    return needs_ask(q->needs, permit_rules(r->node), r->who,
                     q->part != 0 ? q->part : ACL_ANY_OPERATION, q->type, q->name);
}

enum status permit_ask(struct request *r, const struct permit_question *q)
{
    const enum acl_mode mode = mode_of(r);
    struct needs_answer a;

    if (mode == ACL_MODE_OFF)
        return STATUS_OK;
    a = ask(r, q);
    if (a.error)
        write_denial(r, q, &a, mode == ACL_MODE_ENFORCE);
    else if (is_change(a.need))
        write_line(r, q, &a, "allowed", "may", "");
    return mode == ACL_MODE_ENFORCE ? (enum status)a.error : STATUS_OK;
}

static struct permit_question question(const struct request *r, enum acl_resource type,
                                       struct bytes name)
{
    return (struct permit_question){.needs = needs_of_leat(r->row->api),
                                    .request = r->row->name,
                                    .type = type,
                                    .name = name};
}

enum status permit(struct request *r, enum acl_resource type, struct bytes name)
{
    const struct permit_question q = question(r, type, name);

    return permit_ask(r, &q);
}

bool permit_would(struct request *r, enum acl_resource type, struct bytes name)
{
    const struct permit_question q = question(r, type, name);

    return r->who == NULL || !ask(r, &q).error;
}

bool permit_shows(struct request *r, enum acl_resource type, struct bytes name)
{
    return mode_of(r) != ACL_MODE_ENFORCE || permit_would(r, type, name);
}

enum status permit_topic(struct request *r, const struct image *image, struct bytes name,
                         struct bytes id, struct topic **out)
{
    enum status st = name.len > 0 ? permit(r, ACL_TOPIC, name) : STATUS_OK;

    if (!st)
        st = image_find(image, name, id, out);
    if (!st && name.len == 0)
        st = permit(r, ACL_TOPIC, bytes_of((*out)->name));
    return st;
}

uint32_t permit_operations(const struct request *r, enum acl_resource type,
                           struct bytes name)
{
    return mode_of(r) == ACL_MODE_ENFORCE
               ? acl_operations(permit_rules(r->node), r->who, type, name)
               : acl_possible(type);
}
