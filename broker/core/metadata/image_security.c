/* SPDX-License-Identifier: Apache-2.0
 *
 * What comes twice, or goes though it is not there, changes nothing: two administrators
 * may have asked for the same at once. What makes no sense is damage, as in all of the
 * image. */
#include "broker/core/metadata/image_security.h"

#include "broker/core/metadata/image_topic.h"
#include "proto/auth/scram.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

void image_security_init(struct image_security *s)
{
    map_init(&s->users);
    memset(s->shapes, 0, sizeof s->shapes);
    acl_table_init(&s->acls);
    quota_table_init(&s->quotas);
}

static void free_user(struct image_user *u)
{
    free(u->name);
    free(u);
}

void image_security_release(struct image_security *s)
{
    struct image_user *u;

    for (size_t i = 0; (u = map_next(&s->users, &i)) != NULL;)
        free_user(u);
    map_release(&s->users);
    for (unsigned i = 0; i < USER_HASHES; i++)
        scram_shapes_release(&s->shapes[i]);
    acl_table_release(&s->acls);
    quota_table_release(&s->quotas);
}

/* ---- users ---------------------------------------------------------------------------
 */

const struct image_user *image_user(const struct image_security *s, struct bytes name)
{
    return map_get(&s->users, name);
}

bool image_user_keys(const struct image_security *s, const char *name,
                     enum scram_hash hash, struct scram_keys *out)
{
    const struct image_user *u = image_user(s, bytes_of(name));

    if (u == NULL || u->keys[hash - 1].salt.iterations == 0)
        return false;
    *out = u->keys[hash - 1];
    return true;
}

static bool read_keys(const Leat__Metadata__UserKeys *r, struct scram_keys *out)
{
    const enum scram_hash hash = (enum scram_hash)r->hash;
    const size_t digest = scram_digest_size(hash);

    if (r->salt.len == 0 || r->salt.len > SCRAM_SALT_MAX || r->iterations == 0 ||
        r->stored_key.len != digest || r->server_key.len != digest)
        return false;
    *out = (struct scram_keys){
        .hash = hash,
        .salt = {.iterations = r->iterations, .len = (uint32_t)r->salt.len}};
    memcpy(out->salt.bytes, r->salt.data, r->salt.len);
    memcpy(out->stored_key, r->stored_key.data, digest);
    memcpy(out->server_key, r->server_key.data, digest);
    return true;
}

static bool has_keys(const struct image_user *u)
{
    for (unsigned i = 0; i < USER_HASHES; i++)
        if (u->keys[i].salt.iterations > 0)
            return true;
    return false;
}

static void remove_keys(struct image_security *s, struct image_user *u, int32_t hash)
{
    if (u == NULL)
        return;
    u->keys[hash - 1] = (struct scram_keys){0};
    if (has_keys(u))
        return;
    map_remove(&s->users, bytes_of(u->name));
    free_user(u);
}

enum status image_apply_user_keys(struct image_security *s, int64_t offset,
                                  const Leat__Metadata__UserKeys *r)
{
    struct image_user *u = map_get(&s->users, bytes_of(r->user));
    struct scram_keys keys;

    if (r->hash < 1 || r->hash > USER_HASHES || r->user[0] == '\0' ||
        strlen(r->user) > USER_NAME_MAX || (!r->removed && !read_keys(r, &keys)))
        return STATUS_CORRUPT;
    if (u != NULL && u->keys[r->hash - 1].salt.iterations > 0)
        scram_shapes_remove(&s->shapes[r->hash - 1], &u->keys[r->hash - 1].salt);
    if (r->removed) {
        remove_keys(s, u, r->hash);
        return STATUS_OK;
    }
    if (u == NULL) {
        u = must_zalloc(sizeof *u);
        u->name = must_text(r->user);
        u->created_at = offset;
        CHECK(map_put(&s->users, bytes_of(u->name), u));
    }
    u->keys[r->hash - 1] = keys;
    scram_shapes_add(&s->shapes[r->hash - 1], &keys.salt);
    return STATUS_OK;
}

static void emit_users(struct image_emission *e, const struct image_security *s)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    struct image_user *u;

    r.kind_case = LEAT__METADATA__RECORD__KIND_USER_KEYS;
    for (size_t i = 0; (u = map_next(&s->users, &i)) != NULL;) {
        for (unsigned h = 0; h < USER_HASHES; h++) {
            struct scram_keys *k = &u->keys[h];
            Leat__Metadata__UserKeys keys = LEAT__METADATA__USER_KEYS__INIT;

            if (k->salt.iterations == 0)
                continue;
            keys.user = u->name;
            keys.hash = (int32_t)k->hash;
            keys.iterations = k->salt.iterations;
            keys.salt = (ProtobufCBinaryData){k->salt.len, k->salt.bytes};
            keys.stored_key =
                (ProtobufCBinaryData){scram_digest_size(k->hash), k->stored_key};
            keys.server_key =
                (ProtobufCBinaryData){scram_digest_size(k->hash), k->server_key};
            r.user_keys = &keys;
            image_emit(e, &r);
        }
    }
}

/* ---- rules ---------------------------------------------------------------------------
 */

enum status image_apply_acl(struct image_security *s, const Leat__Metadata__Acl *r)
{
    const struct acl acl = {(enum acl_resource)r->resource,
                            (enum acl_pattern)r->pattern,
                            r->name,
                            r->principal,
                            r->host,
                            (enum acl_operation)r->operation,
                            (enum acl_permission)r->permission};
    char why[160];

    if (acl_judge(&acl, why))
        return STATUS_CORRUPT;
    if (r->removed)
        (void)acl_table_remove(&s->acls, &acl);
    else
        (void)acl_table_add(&s->acls, &acl);
    return STATUS_OK;
}

static void emit_acls(struct image_emission *e, const struct image_security *s)
{
    const struct acl every = {.resource = ACL_ANY_RESOURCE,
                              .pattern = ACL_ANY_PATTERN,
                              .operation = ACL_ANY_OPERATION,
                              .permission = ACL_ANY_PERMISSION};
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Acl acl = LEAT__METADATA__ACL__INIT;

    r.kind_case = LEAT__METADATA__RECORD__KIND_ACL;
    r.acl = &acl;
    for (const struct acl *a = acl_table_next(&s->acls, &every, NULL); a != NULL;
         a = acl_table_next(&s->acls, &every, a)) {
        acl.resource = (int32_t)a->resource;
        acl.pattern = (int32_t)a->pattern;
        acl.name = (char *)(uintptr_t)a->name;
        acl.principal = (char *)(uintptr_t)a->principal;
        acl.host = (char *)(uintptr_t)a->host;
        acl.operation = (int32_t)a->operation;
        acl.permission = (int32_t)a->permission;
        image_emit(e, &r);
    }
}

/* ---- quotas --------------------------------------------------------------------------
 */

enum status image_apply_quota(struct image_security *s, const Leat__Metadata__Quota *r)
{
    const struct quota_who who = {r->has_user ? r->user : NULL,
                                  r->has_client_id ? r->client_id : NULL,
                                  r->has_address ? r->address : NULL};
    enum quota_key key;
    char why[160];

    if (!quota_key_of(r->key, &key))
        return STATUS_UNSUPPORTED_VERSION;
    if (quota_judge(&who, key, r->rate, why))
        return STATUS_CORRUPT;
    if (r->removed)
        (void)quota_unset(&s->quotas, &who, key);
    else
        quota_set(&s->quotas, &who, key, r->rate);
    return STATUS_OK;
}

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

static void emit_quotas(struct image_emission *e, const struct image_security *s)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Quota quota = LEAT__METADATA__QUOTA__INIT;
    struct quota_limit limit = {0};

    r.kind_case = LEAT__METADATA__RECORD__KIND_QUOTA;
    r.quota = &quota;
    while (quota_next(&s->quotas, &limit)) {
        quota.has_user = limit.who.user != NULL;
        quota.user = text_of(limit.who.user);
        quota.has_client_id = limit.who.client_id != NULL;
        quota.client_id = text_of(limit.who.client_id);
        quota.has_address = limit.who.address != NULL;
        quota.address = text_of(limit.who.address);
        quota.key = text_of(quota_name(limit.key));
        quota.rate = limit.rate;
        image_emit(e, &r);
    }
}

void image_emit_security(struct image_emission *e, const struct image_security *s)
{
    emit_users(e, s);
    emit_acls(e, s);
    emit_quotas(e, s);
}
