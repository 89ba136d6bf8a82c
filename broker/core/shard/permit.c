/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/permit.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/audit.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"

static enum acl_mode mode_of(const struct request *r)
{
    return r->who == NULL ? ACL_MODE_OFF
                          : (enum acl_mode)config_number(r->node->o.config, CONFIG_ACL);
}

bool permit_is_enforced(const struct request *r)
{
    return mode_of(r) == ACL_MODE_ENFORCE;
}

struct acl_table *permit_rules(struct node *n)
{
    struct acl_table *t = &n->image->security.acls;

    t->open = config_number(n->o.config, CONFIG_ACL_OPEN) != 0;
    return t;
}

/* ---- the log -------------------------------------------------------------------------
 */

/* It names what was asked about, also where a rule about the cluster has decided. */
static void write_line(struct request *r, const struct permit_question *q,
                       const struct needs_answer *a, const char *event, const char *verb)
{
    const bool has_name = q->type != ACL_CLUSTER;
    const size_t len = q->name.len < AUDIT_NAME_MAX ? q->name.len : AUDIT_NAME_MAX;
    char why[2 * AUDIT_NAME_MAX];

    acl_answer_format(&a->answer, why, sizeof why);
    audit_write(r, a->error ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, event, q->request,
                "%s %s %s%s%.*s (%s): %s", verb, acl_operation_name(a->need->operation),
                acl_resource_name(q->type), has_name ? " " : "", has_name ? (int)len : 0,
                len > 0 ? (const char *)q->name.data : "", q->request, why);
}

static void write_denial(struct request *r, const struct permit_question *q,
                         const struct needs_answer *a, bool is_enforced)
{
    const char *event = is_enforced ? "denied" : "would_deny";
    struct request *whole = r->carrier != NULL ? r->carrier : r;
    const uint32_t before = __atomic_fetch_add(&whole->denials, 1, __ATOMIC_RELAXED);

    metric_add(r->node->o.metrics, METRIC_DENIED, 1);
    if (before < AUDIT_ITEMS_MAX)
        write_line(r, q, a, event, is_enforced ? "may not" : "would not be allowed to");
    else if (before == AUDIT_ITEMS_MAX)
        audit_write(r, LOG_LEVEL_WARN, event, q->request,
                    "is not authorized for more than %d items of one request; the others "
                    "are only counted in leat_requests_denied_total",
                    AUDIT_ITEMS_MAX);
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
    else if (is_change(a.need) && !r->is_confirming && !r->is_forwarded)
        write_line(r, q, &a, "allowed", "may");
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

bool permit_shows(struct request *r, enum acl_resource type, struct bytes name)
{
    const struct permit_question q = question(r, type, name);

    return !permit_is_enforced(r) || !ask(r, &q).error;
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
