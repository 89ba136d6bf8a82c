/* SPDX-License-Identifier: Apache-2.0
 *
 * Users: which there are, and changes to them. Each has keys for a hash or two; who has
 * lost the last ones is gone. What was made of a password comes from the client, so the
 * broker never sees it. Only EXPORT_USERS returns more than the hash and its iterations.
 */
#include "broker/core/api/security_change.h"
#include "broker/core/metadata/change_inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/administrators.h"

#include "proto/auth/scram.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

enum { ALL_HASHES = -1 };
/* Changes of one user beyond these repeat others. */
enum { USER_CHANGES_COMPARED = 16 };

THRESHOLD(USERS_MAX, 100000, 1000);

/* ---- which there are -----------------------------------------------------------------
 */

/* The answer may outlive the user, so it gets a copy. False without memory. */
static bool users_export_keys(struct request *r, const struct scram_keys *keys,
                              Leat__UserKeys *out)
{
    struct scram_keys *copy = request_alloc(r, sizeof *copy);
    const size_t size = scram_digest_size(keys->hash);

    if (copy != NULL) {
        *copy = *keys;
        out->salt = (ProtobufCBinaryData){copy->salt.len, copy->salt.bytes};
        out->stored_key = (ProtobufCBinaryData){size, copy->stored_key};
        out->server_key = (ProtobufCBinaryData){size, copy->server_key};
    }
    return copy != NULL;
}

static bool tell_keys(struct request *r, const struct image_user *u, Leat__UserInfo *out)
{
    out->keys = ANSWER_ARRAY(Leat__UserKeys, leat__user_keys, r, USER_HASHES);
    bool fits = out->keys != NULL;

    for (size_t i = 0; fits && i < USER_HASHES; i++) {
        if (u->keys[i].salt.iterations == 0)
            continue;
        Leat__UserKeys *keys = out->keys[out->n_keys++];

        keys->hash = (int32_t)u->keys[i].hash;
        keys->iterations = u->keys[i].salt.iterations;
        if (r->row->api == RPC_EXPORT_USERS)
            fits = users_export_keys(r, &u->keys[i], keys);
    }
    return fits;
}

/* `u` is NULL when there is nobody of this name. */
static bool tell(struct request *r, const char *name, const struct image_user *u,
                 Leat__UserInfo *out)
{
    out->name = answer_text(r, name);
    if (u == NULL)
        out->error = STATUS_RESOURCE_NOT_FOUND;
    return out->name != NULL && (u == NULL || tell_keys(r, u, out));
}

static bool tell_all(struct request *r, const struct image_security *s,
                     Leat__UserInfo **out)
{
    const struct image_user *u;

    for (size_t i = 0, at = 0; (u = map_next(&s->users, &at)) != NULL; i++)
        if (!tell(r, u->name, u, out[i]))
            return false;
    return true;
}

/* The rows for `names`, or for all users if there are none. False without memory. */
static bool users_fill_rows(struct request *r, char *const *names, size_t name_count,
                            Leat__UserInfo ***rows, size_t *row_count)
{
    const struct image_security *s = &r->node->image->security;

    *row_count = name_count > 0 ? name_count : s->users.count;
    *rows = ANSWER_ARRAY(Leat__UserInfo, leat__user_info, r, *row_count);
    bool fits = *rows != NULL && (name_count > 0 || tell_all(r, s, *rows));

    for (size_t i = 0; fits && i < name_count; i++)
        fits = tell(r, names[i], image_user(s, bytes_of(names[i])), (*rows)[i]);
    return fits;
}

void handle_describe_users(struct node *n, struct request *r)
{
    const Leat__DescribeUsersRequest *q = REQUEST_AS(Leat__DescribeUsersRequest, r);
    Leat__DescribeUsersResponse *a =
        ANSWER_NEW(Leat__DescribeUsersResponse, leat__describe_users_response, r);

    if (a != NULL && users_fill_rows(r, q->users, q->n_users, &a->users, &a->n_users))
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

void handle_export_users(struct node *n, struct request *r)
{
    const Leat__ExportUsersRequest *q = REQUEST_AS(Leat__ExportUsersRequest, r);
    Leat__ExportUsersResponse *a =
        ANSWER_NEW(Leat__ExportUsersResponse, leat__export_users_response, r);

    if (a != NULL && users_fill_rows(r, q->users, q->n_users, &a->users, &a->n_users))
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

/* ---- changes -------------------------------------------------------------------------
 */

struct user_change {
    struct security_change security;
    Leat__AlterUsersResponse answer;
    Leat__UserChange **by_user; /* the request's changes, sorted */
    bool removes_administrators;
};

static int users_compare_changes(const void *a, const void *b)
{
    return strcmp((*(Leat__UserChange *const *)a)->user,
                  (*(Leat__UserChange *const *)b)->user);
}

/* What the whole request does to one user: bits 1 << hash. */
struct user_effect {
    unsigned put, removed;
};

static struct user_effect users_find_effect(const struct user_change *u,
                                            struct bytes user)
{
    struct user_effect effect = {0};
    size_t low = 0, high = u->security.count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (bytes_compare(bytes_of(u->by_user[middle]->user), user) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (size_t i = low; i < u->security.count && i < low + USER_CHANGES_COMPARED &&
                         bytes_equal(bytes_of(u->by_user[i]->user), user);
         i++)
        for (int hash = 1; hash <= USER_HASHES; hash++) {
            const Leat__UserChange *c = u->by_user[i];

            if (c->keys != NULL)
                effect.put |= (unsigned)(c->keys->hash == hash) << hash;
            else
                effect.removed |= (unsigned)(c->remove == hash || c->remove == ALL_HASHES)
                                  << hash;
        }
    return effect;
}

static bool users_is_removed(const void *ctx, struct bytes user)
{
    const struct user_change *u = ctx;
    const struct image_user *found =
        image_user(&u->security.change.request->node->image->security, user);
    const struct user_effect effect = users_find_effect(u, user);

    for (int hash = 1; found != NULL && hash <= USER_HASHES; hash++)
        if (found->keys[hash - 1].salt.iterations > 0 && !(effect.removed >> hash & 1))
            return false;
    return effect.put == 0;
}

/* Keys for one hash are replaced, and those for the other would keep the old password
 * valid. */
static void users_end_old_password(const struct user_change *u, struct change *c,
                                   const struct image_user *user, int32_t replaced)
{
    if (user == NULL || user->keys[replaced - 1].salt.iterations == 0)
        return;
    for (int hash = 1; hash <= USER_HASHES; hash++)
        if (hash != replaced && user->keys[hash - 1].salt.iterations > 0 &&
            !(users_find_effect(u, bytes_of(user->name)).put >> hash & 1))
            change_user_keys(c, user->name, (enum scram_hash)hash, NULL);
}

static enum status read_keys(struct change *c, const Leat__UserKeys *from,
                             struct scram_keys *out)
{
    const enum scram_hash hash = (enum scram_hash)from->hash;
    const char *refusal;

    if (from->hash < 1 || from->hash > USER_HASHES)
        return change_refuse(c, STATUS_UNSUPPORTED_SASL_MECHANISM,
                             "passwords are kept for SCRAM-SHA-256 and SCRAM-SHA-512");
    refusal = scram_keys_refusal(
        hash, from->iterations, from->salt.len,
        from->stored_key.len == from->server_key.len ? from->stored_key.len : 0);
    if (refusal != NULL)
        return change_refuse(c, STATUS_UNACCEPTABLE_CREDENTIAL, "%s", refusal);
    *out = (struct scram_keys){
        .hash = hash,
        .salt = {.iterations = from->iterations, .len = (uint32_t)from->salt.len}};
    memcpy(out->salt.bytes, from->salt.data, from->salt.len);
    memcpy(out->stored_key, from->stored_key.data, from->stored_key.len);
    memcpy(out->server_key, from->server_key.data, from->server_key.len);
    return STATUS_OK;
}

static enum status put(struct change *c, const struct image_security *s,
                       const Leat__UserChange *wish)
{
    const size_t len = strlen(wish->user);
    struct scram_keys keys;
    enum status st;

    if (len == 0 || len > USER_NAME_MAX)
        return change_refuse(c, STATUS_UNACCEPTABLE_CREDENTIAL,
                             "a user name must have 1 to %d bytes", USER_NAME_MAX);
    if (s->users.count + c->count >= USERS_MAX)
        return change_refuse(c, STATUS_TOO_MANY, "a cluster has at most %u users",
                             USERS_MAX);
    st = read_keys(c, wish->keys, &keys);
    if (!st)
        change_user_keys(c, wish->user, keys.hash, &keys);
    return st;
}

static enum status take(struct change *c, const struct image_security *s,
                        const Leat__UserChange *wish)
{
    const struct image_user *u = image_user(s, bytes_of(wish->user));
    const size_t before = c->count;

    for (int hash = 1; u != NULL && hash <= USER_HASHES; hash++)
        if (u->keys[hash - 1].salt.iterations > 0 &&
            (wish->remove == hash || wish->remove == ALL_HASHES))
            change_user_keys(c, wish->user, (enum scram_hash)hash, NULL);
    return c->count > before || c->failed ? STATUS_OK : STATUS_RESOURCE_NOT_FOUND;
}

static enum status judge(struct security_change *s, struct change *c, size_t i,
                         Leat__SecurityOutcome *outcome)
{
    const struct request *r = s->change.request;
    const Leat__AlterUsersRequest *q = REQUEST_AS(Leat__AlterUsersRequest, r);
    const struct image_security *now = &r->node->image->security;

    struct user_change *u = container_of(s, struct user_change, security);
    const Leat__UserChange *wish = q->changes[i];
    enum status st;

    (void)outcome;
    if (i == 0)
        u->removes_administrators =
            config_number(r->node->o.config, CONFIG_ACL) == ACL_MODE_ENFORCE &&
            !administrators_exist(r->node,
                                  &(struct removed_users){users_is_removed, u}) &&
            administrators_exist(r->node, NULL);
    if (wish->keys == NULL && u->removes_administrators)
        return change_refuse(
            c, STATUS_POLICY_VIOLATION,
            "this request would remove the last user who may change ACLs; first give "
            "another one 'leat acl add USER all cluster'");
    if (wish->keys == NULL)
        return take(c, now, wish);
    st = put(c, now, wish);
    if (!st)
        users_end_old_password(u, c, image_user(now, bytes_of(wish->user)),
                               wish->keys->hash);
    return st;
}

void handle_alter_users(struct node *n, struct request *r)
{
    const Leat__AlterUsersRequest *q = REQUEST_AS(Leat__AlterUsersRequest, r);
    struct user_change *u = request_alloc(r, sizeof *u);
    Leat__UserChange **by_user = request_alloc(r, (q->n_changes + 1) * sizeof(void *));

    if (u == NULL || by_user == NULL) {
        request_refuse_memory(r);
        return;
    }
    for (size_t i = 0; i < q->n_changes; i++)
        by_user[i] = q->changes[i];
    qsort(by_user, q->n_changes, sizeof(void *), users_compare_changes);
    u->by_user = by_user;
    leat__alter_users_response__init(&u->answer);
    u->security.change.metadata_offset = &u->answer.metadata_offset;
    u->security.count = q->n_changes;
    u->security.judge = judge;
    u->security.outcomes = &u->answer.outcomes;
    u->security.n_outcomes = &u->answer.n_outcomes;
    security_change_start(n, r, &u->security, &u->answer.base);
}
