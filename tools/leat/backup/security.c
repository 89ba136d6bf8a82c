/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/security.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tools/leat/output/output.h"

#include <stdlib.h>
#include <string.h>

enum { PAGE_ITEMS = 50, USER_KEYS_MAX = 2 };

static const struct {
    const ProtobufCMessageDescriptor *message;
    const char *one, *many;
} security_types[SECURITY_TYPES] = {
    [SECURITY_USER] = {&leat__user_info__descriptor, "user", "users"},
    [SECURITY_ACL] = {&leat__acl__descriptor, "ACL", "ACLs"},
    [SECURITY_QUOTA] = {&leat__quota_info__descriptor, "quota", "quotas"},
};

void security_release(struct security_items *s)
{
    for (int type = SECURITY_USER; type < SECURITY_TYPES; type++)
        free((void *)s->lists[type].items);
    arena_release(&s->arena);
}

const char *security_text(const struct security_items *s, char out[static SECURITY_TEXT])
{
    static const char *const joints[SECURITY_TYPES] = {"", "", ", ", " and "};
    size_t len = 0;

    for (int type = SECURITY_USER; type < SECURITY_TYPES; type++)
        len += (size_t)snprintf(out + len, SECURITY_TEXT - len, "%s%zu %s", joints[type],
                                s->lists[type].count,
                                plural(s->lists[type].count, security_types[type].one,
                                       security_types[type].many));
    return out;
}

bool security_add(struct security_items *s, uint8_t type, struct bytes message)
{
    struct security_list *list;
    ProtobufCMessage *m;

    if (type < SECURITY_USER || type >= SECURITY_TYPES ||
        rpc_unpack(security_types[type].message, message, &s->arena, &m))
        return false;
    if (type == SECURITY_USER &&
        (((const Leat__UserInfo *)(const void *)m)->n_keys == 0 ||
         ((const Leat__UserInfo *)(const void *)m)->n_keys > USER_KEYS_MAX))
        return false;
    list = &s->lists[type];
    if ((list->count & (list->count - 1)) == 0) /* full at every power of two */
        list->items =
            must_realloc((void *)list->items, (2 * list->count + 1) * sizeof(void *));
    list->items[list->count++] = m;
    return true;
}

static struct writer security_pack(const ProtobufCMessage *m)
{
    struct writer packed = writer_growing();

    rpc_pack(m, &packed);
    CHECK(!writer_status(&packed)); /* as must_alloc */
    return packed;
}

void security_write(const struct security_items *s, struct backup_writer *w)
{
    for (int type = SECURITY_USER; type < SECURITY_TYPES; type++)
        for (size_t i = 0; i < s->lists[type].count; i++) {
            struct writer packed = security_pack(s->lists[type].items[i]);

            backup_write_security(w, (uint8_t)type,
                                  (struct bytes){packed.data, packed.len});
            writer_release(&packed);
        }
}

static struct backup_call *security_ask(struct calls *c, enum rpc_api api,
                                        const ProtobufCMessage *q)
{
    return calls_ask(c, &(struct backup_call_spec){
                            .api = api, .message = q, .target = LEAT_RAW_CONTROLLER});
}

static int security_fail(struct calls *c, struct backup_call *call, const char *verb,
                         enum security_type type)
{
    if (call->status == STATUS_UNKNOWN_API)
        snprintf(call->text, sizeof call->text,
                 "the broker's release is too old for --security");
    return calls_fail(c, call, "%s %s", verb, security_types[type].many);
}

/* ---- backup ---- */

/* Adds the items of a response, and frees the call. */
static int security_take(struct security_items *s, struct calls *c,
                         struct backup_call *call, enum security_type type)
{
    const Leat__ExportUsersResponse *users = (const void *)call->response;
    const Leat__DescribeAclsResponse *acls = (const void *)call->response;
    const Leat__DescribeQuotasResponse *quotas = (const void *)call->response;

    for (size_t i = 0; !call->status && i < (type == SECURITY_USER  ? users->n_users
                                             : type == SECURITY_ACL ? acls->n_acls
                                                                    : quotas->n_quotas);
         i++) {
        if (type == SECURITY_USER && users->users[i]->error == STATUS_RESOURCE_NOT_FOUND)
            continue; /* removed meanwhile */
        struct writer packed =
            security_pack(type == SECURITY_USER  ? &users->users[i]->base
                          : type == SECURITY_ACL ? &acls->acls[i]->base
                                                 : &quotas->quotas[i]->base);

        if (!security_add(s, (uint8_t)type, (struct bytes){packed.data, packed.len}))
            call->status = STATUS_PROTOCOL;
        writer_release(&packed);
    }
    if (call->status)
        return security_fail(c, call, "read", type);
    backup_call_free(call);
    return EXIT_DONE;
}

/* The keys of all users may not fit into one response. */
static int security_fetch_users(struct security_items *s, struct calls *c)
{
    const Leat__DescribeUsersRequest list = LEAT__DESCRIBE_USERS_REQUEST__INIT;
    struct backup_call *call = security_ask(c, RPC_DESCRIBE_USERS, &list.base);
    const Leat__DescribeUsersResponse *a = (const void *)call->response;
    Leat__ExportUsersRequest q = LEAT__EXPORT_USERS_REQUEST__INIT;
    char *names[PAGE_ITEMS];
    int code = EXIT_DONE;

    if (call->status)
        return security_fail(c, call, "list", SECURITY_USER);
    q.users = names;
    for (size_t at = 0; at < a->n_users && code == EXIT_DONE;) {
        for (q.n_users = 0; at < a->n_users && q.n_users < PAGE_ITEMS; at++)
            names[q.n_users++] = a->users[at]->name;
        code = security_take(s, c, security_ask(c, RPC_EXPORT_USERS, &q.base),
                             SECURITY_USER);
    }
    backup_call_free(call);
    return code;
}

int security_fetch(struct security_items *s, struct calls *c)
{
    const Leat__DescribeAclsRequest acls = LEAT__DESCRIBE_ACLS_REQUEST__INIT;
    const Leat__DescribeQuotasRequest quotas = LEAT__DESCRIBE_QUOTAS_REQUEST__INIT;
    int code = security_fetch_users(s, c);

    if (code == EXIT_DONE)
        code = security_take(s, c, security_ask(c, RPC_DESCRIBE_ACLS, &acls.base),
                             SECURITY_ACL);
    if (code == EXIT_DONE)
        code = security_take(s, c, security_ask(c, RPC_DESCRIBE_QUOTAS, &quotas.base),
                             SECURITY_QUOTA);
    return code;
}

/* ---- restore ---- */

static void security_note_outcomes(struct backup_call *call,
                                   Leat__SecurityOutcome *const *outcomes, size_t count)
{
    for (size_t i = 0; i < count && !call->status; i++) {
        call->status = (enum status)outcomes[i]->error;
        snprintf(call->text, sizeof call->text, "%s", outcomes[i]->error_message);
    }
}

/* A user's keys go in one request; otherwise the second would remove the first. */
static struct backup_call *security_put_users(struct calls *c,
                                              ProtobufCMessage *const *items,
                                              size_t count)
{
    Leat__UserChange rows[PAGE_ITEMS * USER_KEYS_MAX], *list[PAGE_ITEMS * USER_KEYS_MAX];
    Leat__AlterUsersRequest q = LEAT__ALTER_USERS_REQUEST__INIT;

    q.changes = list;
    for (size_t i = 0; i < count; i++) {
        const Leat__UserInfo *user = (const void *)items[i];

        for (size_t k = 0; k < user->n_keys; k++) {
            Leat__UserChange *row = list[q.n_changes] = &rows[q.n_changes];

            leat__user_change__init(row);
            row->user = user->name;
            row->keys = user->keys[k];
            q.n_changes++;
        }
    }
    struct backup_call *call = security_ask(c, RPC_ALTER_USERS, &q.base);
    const Leat__AlterUsersResponse *a = (const void *)call->response;

    if (!call->status)
        security_note_outcomes(call, a->outcomes, a->n_outcomes);
    return call;
}

static struct backup_call *security_put_acls(struct calls *c,
                                             ProtobufCMessage *const *items, size_t count)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;

    q.add = (void *)items;
    q.n_add = count;
    q.validate_only = count == 0;
    struct backup_call *call = security_ask(c, RPC_ALTER_ACLS, &q.base);
    const Leat__AlterAclsResponse *a = (const void *)call->response;

    if (!call->status)
        security_note_outcomes(call, a->outcomes, a->n_outcomes);
    return call;
}

static struct backup_call *security_put_quotas(struct calls *c,
                                               ProtobufCMessage *const *items,
                                               size_t count)
{
    Leat__AlterQuotasRequest q = LEAT__ALTER_QUOTAS_REQUEST__INIT;

    q.changes = (void *)items;
    q.n_changes = count;
    q.validate_only = count == 0;
    struct backup_call *call = security_ask(c, RPC_ALTER_QUOTAS, &q.base);
    const Leat__AlterQuotasResponse *a = (const void *)call->response;

    if (!call->status)
        security_note_outcomes(call, a->outcomes, a->n_outcomes);
    return call;
}

/* At most PAGE_ITEMS. Without items, ACLs and quotas are only validated. */
static int security_put(struct calls *c, enum security_type type,
                        ProtobufCMessage *const *items, size_t count)
{
    struct backup_call *call = type == SECURITY_USER ? security_put_users(c, items, count)
                               : type == SECURITY_ACL
                                   ? security_put_acls(c, items, count)
                                   : security_put_quotas(c, items, count);

    if (call->status)
        return security_fail(c, call, "restore", type);
    backup_call_free(call);
    return EXIT_DONE;
}

int security_check_rights(struct calls *c)
{
    const int code = security_put(c, SECURITY_ACL, NULL, 0);

    return code == EXIT_DONE ? security_put(c, SECURITY_QUOTA, NULL, 0) : code;
}

/* What identifies a user, or the entity of a quota, in messages too. */
static char *security_name(struct arena *arena, const ProtobufCMessage *m)
{
    const Leat__QuotaInfo *quota = (const void *)m;
    char *name;

    if (m->descriptor == &leat__user_info__descriptor) {
        name = arena_format(arena, "user %s",
                            ((const Leat__UserInfo *)(const void *)m)->name);
    } else {
        name = arena_format(arena, "the quota of");
        for (size_t i = 0; name != NULL && i < quota->n_entity; i++)
            name = arena_format(arena, "%s %s '%s'", name, quota->entity[i]->type,
                                quota->entity[i]->name);
    }
    CHECK(name != NULL);
    return name;
}

/* The users and quotas of the target, by security_name. */
struct security_existing {
    struct arena arena;
    struct map names;
};

static void security_note_existing(struct security_existing *e, const ProtobufCMessage *m)
{
    char *name = security_name(&e->arena, m);

    if (map_get(&e->names, bytes_of(name)) == NULL)
        CHECK(map_put(&e->names, bytes_of(name), name));
}

static int security_list_existing(struct security_existing *e, struct calls *c)
{
    const Leat__DescribeUsersRequest list_users = LEAT__DESCRIBE_USERS_REQUEST__INIT;
    const Leat__DescribeQuotasRequest list_quotas = LEAT__DESCRIBE_QUOTAS_REQUEST__INIT;
    struct backup_call *call = security_ask(c, RPC_DESCRIBE_USERS, &list_users.base);
    const Leat__DescribeUsersResponse *users = (const void *)call->response;
    const Leat__DescribeQuotasResponse *quotas;

    if (call->status)
        return security_fail(c, call, "list", SECURITY_USER);
    for (size_t i = 0; i < users->n_users; i++)
        security_note_existing(e, &users->users[i]->base);
    backup_call_free(call);
    call = security_ask(c, RPC_DESCRIBE_QUOTAS, &list_quotas.base);
    if (call->status)
        return security_fail(c, call, "list", SECURITY_QUOTA);
    quotas = (const void *)call->response;
    for (size_t i = 0; i < quotas->n_quotas; i++)
        security_note_existing(e, &quotas->quotas[i]->base);
    backup_call_free(call);
    return EXIT_DONE;
}

static int security_restore_list(const struct security_items *s, struct calls *c,
                                 enum security_type type, struct security_existing *e)
{
    const struct security_list *list = &s->lists[type];
    ProtobufCMessage *page[PAGE_ITEMS];
    int code = EXIT_DONE;

    for (size_t at = 0; at < list->count && code == EXIT_DONE;) {
        size_t count = 0;

        for (; at < list->count && count < PAGE_ITEMS; at++) {
            const char *name =
                type != SECURITY_ACL ? security_name(&e->arena, list->items[at]) : NULL;

            if (name != NULL && map_get(&e->names, bytes_of(name)) != NULL)
                say(c->invocation->output, "%s exists, and stays unchanged", name);
            else
                page[count++] = list->items[at];
        }
        if (count > 0)
            code = security_put(c, type, page, count);
    }
    return code;
}

/* ACLs come before users, so that no restored user logs in without its restrictions. */
int security_restore(const struct security_items *s, struct calls *c)
{
    static const enum security_type order[] = {SECURITY_QUOTA, SECURITY_ACL,
                                               SECURITY_USER};
    struct security_existing existing = {0};
    int code = security_list_existing(&existing, c);

    for (size_t i = 0; i < sizeof order / sizeof order[0] && code == EXIT_DONE; i++)
        code = security_restore_list(s, c, order[i], &existing);
    map_release(&existing.names);
    arena_release(&existing.arena);
    return code;
}
