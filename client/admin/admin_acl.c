/* SPDX-License-Identifier: Apache-2.0
 *
 * Rules of access control. Programs write words, the protocol has Kafka's numbers. */
#include "client/admin/admin.h"

#include <stdio.h>
#include <string.h>

#define OLDER        "the broker runs an older release, which does not support ACLs"
#define CLUSTER_NAME "kafka-cluster" /* the one thing of this type */

enum { ANY = 1, CLUSTER = 4 };

struct word {
    int32_t number;
    const char *text;
};

#define ACL_RESOURCE(name, number, text, error) {number, text},
#define ACL_OPERATION(name, number, text)
static const struct word resources[] = {
#include "proto/rpc/acl.def"
    {0, NULL}};
#undef ACL_RESOURCE
#undef ACL_OPERATION
#define ACL_RESOURCE(name, number, text, error)
#define ACL_OPERATION(name, number, text) {number, text},
static const struct word operations[] = {
#include "proto/rpc/acl.def"
    {0, NULL}};
#undef ACL_RESOURCE
#undef ACL_OPERATION
static const struct word patterns[] = {{3, "literal"}, {4, "prefixed"}, {0, NULL}};
static const struct word filter_patterns[] = {
    {3, "literal"}, {4, "prefixed"}, {2, "match"}, {0, NULL}};
static const struct word permissions[] = {{2, "deny"}, {3, "allow"}, {0, NULL}};

static const char *text_of(const struct word *words, int32_t number)
{
    while (words->text != NULL && words->number != number)
        words++;
    return words->text != NULL ? words->text : "unknown";
}

/* What is there instead, for who has mistyped it. */
static bool number_of(const struct word *words, const char *text, int32_t *out,
                      const char *what, char why[static 256])
{
    size_t len;

    for (const struct word *w = words; w->text != NULL; w++)
        if (strcmp(w->text, text) == 0) {
            *out = w->number;
            return true;
        }
    len = (size_t)snprintf(why, 256, "%s '%.32s': choose", what, text);
    for (; words->text != NULL && len < 256; words++)
        len += (size_t)snprintf(why + len, 256 - len, " %s%s", words->text,
                                words[1].text != NULL ? "," : "");
    return false;
}

/* ---- to the wire ---- */

static const char *or_else(const char *text, const char *otherwise)
{
    return text != NULL ? text : otherwise;
}

static bool write_filter(Leat__Acl *to, const leat_acl *f, char why[static 256])
{
    leat__acl__init(to);
    to->resource = to->pattern = to->operation = to->permission = ANY;
    to->name = (char *)(uintptr_t)or_else(f->name, "");
    to->principal = (char *)(uintptr_t)or_else(f->principal, "");
    to->host = (char *)(uintptr_t)or_else(f->host, "");
    return (f->resource == NULL ||
            number_of(resources, f->resource, &to->resource, "resource", why)) &&
           (f->pattern == NULL ||
            number_of(filter_patterns, f->pattern, &to->pattern, "pattern", why)) &&
           (f->operation == NULL ||
            number_of(operations, f->operation, &to->operation, "operation", why)) &&
           (f->permission == NULL ||
            number_of(permissions, f->permission, &to->permission, "permission", why));
}

/* A filter that leaves nothing open, but for what goes without saying. */
static bool write_rule(Leat__Acl *to, const leat_acl *acl, char why[static 256])
{
    leat_acl whole = *acl;

    whole.permission = or_else(acl->permission, "allow");
    whole.pattern = or_else(acl->pattern, "literal");
    whole.host = or_else(acl->host, "*");
    if (acl->principal == NULL || acl->operation == NULL || acl->resource == NULL) {
        snprintf(why, 256, "an ACL needs a principal, an operation and a resource");
        return false;
    }
    if (!write_filter(to, &whole, why))
        return false;
    if (acl->name == NULL && to->resource == CLUSTER)
        to->name = (char *)(uintptr_t)CLUSTER_NAME;
    if (to->name[0] != '\0' && to->pattern != 2)
        return true;
    snprintf(why, 256, "an ACL needs the name of the %s, or a name prefix",
             acl->resource);
    return false;
}

typedef bool write_fn(Leat__Acl *to, const leat_acl *acl, char why[static 256]);

/* The caller's may go before the answer comes. */
static char *keep(struct admin *a, const char *text)
{
    char *copy = arena_text(&a->arena, text, strlen(text));

    a->out_of_memory = a->out_of_memory || copy == NULL;
    return copy;
}

/* NULL: `why` says what is wrong with one of them, or there is no memory. */
static Leat__Acl **write_all(struct admin *a, const leat_acl *acls, size_t count,
                             write_fn *write, char why[static 256])
{
    Leat__Acl **list = admin_alloc(a, count, sizeof *list);
    Leat__Acl *rows = admin_alloc(a, count, sizeof *rows);

    for (size_t i = 0; i < count && !a->out_of_memory; i++) {
        if (!write(&rows[i], &acls[i], why))
            return NULL;
        rows[i].name = keep(a, rows[i].name);
        rows[i].principal = keep(a, rows[i].principal);
        rows[i].host = keep(a, rows[i].host);
        list[i] = &rows[i];
    }
    return list;
}

/* ---- from the wire ---- */

static enum status take_acl(struct leat_reply *r, const Leat__Acl *acl, bool removed,
                            int code, const char *text)
{
    leat_acl_row *row = reply_row(r);

    row->acl = (leat_acl){
        .principal = reply_text(r, acl->principal),
        .permission = text_of(permissions, acl->permission),
        .operation = text_of(operations, acl->operation),
        .resource = text_of(resources, acl->resource),
        .pattern = text_of(patterns, acl->pattern),
        .name = reply_text(r, acl->name),
        .host = reply_text(r, acl->host),
    };
    row->removed = removed;
    row->code = code;
    row->text = reply_text(r, text);
    return row->acl.principal && row->acl.name && row->acl.host && row->text
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}

static enum status take_acls(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeAclsResponse *m = (const void *)message;
    const char **mode = a->fill[0];
    enum status st = STATUS_OK;

    if (!reply_reserve(a->reply, m->n_acls))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_acls && !st; i++)
        st = take_acl(a->reply, m->acls[i], false, LEAT_OK, "");
    if (!st && mode != NULL && (*mode = reply_text(a->reply, m->mode)) == NULL)
        st = STATUS_NO_MEMORY;
    return st;
}

int leat_acls_describe(leat_client *client, const leat_acl *filter, leat_reply **reply,
                       const char **mode, int timeout_ms, leat_error *error)
{
    Leat__DescribeAclsRequest m = LEAT__DESCRIBE_ACLS_REQUEST__INIT;
    char why[256] = "";
    Leat__Acl wire;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && filter != NULL && !write_filter(&wire, filter, why))
        code = error_set(error, LEAT_E_INVALID_ARGUMENT, why, "describe ACLs");
    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_ACLS)) == NULL;
        a.call.repeat = true;
        a.older = OLDER;
        a.fill[0] = mode;
        m.filter = filter != NULL ? &wire : NULL;
        code = admin_ask(&a, RPC_DESCRIBE_ACLS, &m.base, take_acls, timeout_ms, error,
                         "describe ACLs");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- changes ---- */

/* What was asked for, for the rows of rules that come to be; the broker names those that
 * go. */
struct asked {
    size_t add_count;
    Leat__Acl **add, **remove;
};

static enum status take_changes(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__AlterAclsResponse *m = (const void *)message;
    const struct asked *asked = a->fill[0];
    enum status st = STATUS_OK;
    size_t count = m->n_outcomes;

    for (size_t i = 0; i < m->n_outcomes; i++)
        count += m->outcomes[i]->n_removed;
    if (!reply_reserve(a->reply, count))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_outcomes && !st; i++) {
        const Leat__SecurityOutcome *o = m->outcomes[i];
        const bool is_new = i < asked->add_count;

        if (is_new || o->error)
            st = take_acl(a->reply,
                          is_new ? asked->add[i] : asked->remove[i - asked->add_count],
                          !is_new, o->error, o->error_message);
        for (size_t j = 0; j < o->n_removed && !st; j++)
            st = take_acl(a->reply, o->removed[j], true, LEAT_OK, "");
    }
    return st;
}

int leat_acls_alter(leat_client *client, const leat_acl *add, size_t add_count,
                    const leat_acl *remove, size_t remove_count, bool validate_only,
                    leat_reply **reply, int timeout_ms, leat_error *error)
{
    Leat__AlterAclsRequest m = LEAT__ALTER_ACLS_REQUEST__INIT;
    struct asked *asked;
    char why[256] = "";
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        asked = admin_alloc(&a, 1, sizeof *asked);
        m.add = write_all(&a, add, add_count, write_rule, why);
        if (m.add != NULL)
            m.remove = write_all(&a, remove, remove_count, write_filter, why);
        if (why[0] != '\0')
            code = error_set(error, LEAT_E_INVALID_ARGUMENT, why, "alter ACLs");
        else if (asked != NULL)
            *asked = (struct asked){add_count, m.add, m.remove};
    }
    if (!code) {
        a.out_of_memory = a.out_of_memory || (a.reply = reply_new(REPLY_ACLS)) == NULL;
        m.n_add = add_count;
        m.n_remove = remove_count;
        m.validate_only = validate_only;
        a.fill[0] = asked;
        a.call.target = CALL_CONTROLLER;
        a.call.repeat = remove_count == 0; /* twice removed says that there was none */
        a.older = OLDER;
        code = admin_ask(&a, RPC_ALTER_ACLS, &m.base, take_changes, timeout_ms, error,
                         "alter ACLs");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- questions ---- */

static enum status take_verdict(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__CheckAclResponse *m = (const void *)message;
    leat_verdict_row *row;

    if (!reply_reserve(a->reply, 1))
        return STATUS_NO_MEMORY;
    row = reply_row(a->reply);
    row->allowed = m->allowed;
    row->reason = reply_text(a->reply, m->reason);
    return row->reason != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

int leat_acl_check(leat_client *client, const leat_acl *question, leat_reply **reply,
                   int timeout_ms, leat_error *error)
{
    Leat__CheckAclRequest m = LEAT__CHECK_ACL_REQUEST__INIT;
    char why[256] = "";
    Leat__Acl wire;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && !write_rule(&wire, question, why))
        code = error_set(error, LEAT_E_INVALID_ARGUMENT, why, "check");
    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_VERDICT)) == NULL;
        a.call.repeat = true;
        a.older = OLDER;
        m.principal = wire.principal;
        m.host = (char *)(uintptr_t)or_else(question->host, "");
        m.operation = wire.operation;
        m.resource = wire.resource;
        m.name = wire.name;
        code = admin_ask(&a, RPC_CHECK_ACL, &m.base, take_verdict, timeout_ms, error,
                         "check");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}
