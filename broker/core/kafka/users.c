/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeUserScramCredentials, AlterUserScramCredentials. Kafka's clients send a salted
 * password, which is as good as the password itself; what is kept is made of it here. */
#include "broker/core/kafka/kafka.h"

#include "broker/core/settings/listener_config.h"
#include "broker/core/shard/node_state.h"
#include "proto/auth/scram_keys.h"
#include "proto/base/check.h"
#include "proto/base/map.h"

#include <string.h>

/* ---- DescribeUserScramCredentials ----------------------------------------------------
 */

static void tell_user(struct kafka_call *c, const Leat__UserInfo *in,
                      struct kafka_scram_user *out)
{
    out->user = in->name;
    out->error = kafka_error(in->error);
    out->error_message = in->error ? status_text((enum status)in->error) : NULL;
    out->credentials = KAFKA_ANSWER(scram_credential, c, in->n_keys);
    for (; out->n_credentials < in->n_keys; out->n_credentials++)
        out->credentials[out->n_credentials] = (struct kafka_scram_credential){
            (int8_t)in->keys[out->n_credentials]->hash,
            (int32_t)in->keys[out->n_credentials]->iterations};
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_describe_user_scram_credentials_response *out =
        KAFKA_ANSWER(describe_user_scram_credentials_response, c, 1);
    const struct kafka_named *named = c->work;

    out->error = kafka_change_error(a, &out->error_message);
    if (!out->error) {
        const Leat__DescribeUsersResponse *in =
            KAFKA_TOLD(Leat__DescribeUsersResponse, a);

        out->results = KAFKA_ANSWER(scram_user, c, in->n_users);
        for (size_t i = 0; i < in->n_users; i++) {
            tell_user(c, in->users[i], &out->results[i]);
            if (named != NULL && named[i].twice)
                out->results[i] = (struct kafka_scram_user){
                    .user = in->users[i]->name,
                    .error = STATUS_DUPLICATE_RESOURCE,
                    .error_message = status_text(STATUS_DUPLICATE_RESOURCE)};
        }
        out->n_results = in->n_users;
    } else {
        const struct kafka_describe_user_scram_credentials_request *q =
            KAFKA_BODY(describe_user_scram_credentials_request, c);

        out->results = KAFKA_ANSWER(scram_user, c, q->n_users);
        for (; out->n_results < q->n_users; out->n_results++)
            out->results[out->n_results] = (struct kafka_scram_user){
                .user = q->users[out->n_results].name, .error = out->error};
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_user_scram_credentials)
{
    const struct kafka_describe_user_scram_credentials_request *in =
        KAFKA_BODY(describe_user_scram_credentials_request, c);
    Leat__DescribeUsersRequest *q =
        KAFKA_NATIVE(Leat__DescribeUsersRequest, leat__describe_users_request, c);
    const char **names = kafka_alloc(c, (in->n_users + 1) * sizeof *names);
    size_t count = in->n_users;

    for (size_t i = 0; i < count; i++)
        names[i] = in->users[i].name;
    if (count > 0) {
        struct kafka_named *named = kafka_rows_named(c, names, &count);

        c->work = named;
        q->users = kafka_alloc(c, count * sizeof *q->users);
        for (; q->n_users < count; q->n_users++)
            q->users[q->n_users] = (char *)(uintptr_t)names[named[q->n_users].at];
    }
    kafka_ask(c, RPC_DESCRIBE_USERS, &q->base, on_described);
}

/* ---- AlterUserScramCredentials -------------------------------------------------------
 *
 * A row for each deletion and upsertion, an answer for each user. If one row of a user is
 * wrong, none of his is asked for. */

struct row {
    size_t user;  /* in the answer */
    size_t asked; /* which change of the native request; SIZE_MAX: none */
};

struct altering {
    struct kafka_alter_user_scram_credentials_response *answer;
    size_t count;
    struct row rows[];
};

static size_t rows_of(const struct kafka_alter_user_scram_credentials_request *q)
{
    return q->n_deletions + q->n_upsertions;
}

static const char *name_of(const struct kafka_alter_user_scram_credentials_request *q,
                           size_t row)
{
    return row < q->n_deletions ? q->deletions[row].name
                                : q->upsertions[row - q->n_deletions].name;
}

static int hash_of(const struct kafka_alter_user_scram_credentials_request *q, size_t row)
{
    return row < q->n_deletions ? q->deletions[row].mechanism
                                : q->upsertions[row - q->n_deletions].mechanism;
}

static void refuse(struct kafka_scram_result *user, enum status status, const char *why)
{
    if (user->error)
        return;
    user->error = kafka_error(status);
    user->error_message = why != NULL ? why : status_text(status);
}

/* Whose each row is, and who has the same password changed twice. */
static void find_users(struct kafka_call *c, struct altering *a,
                       const struct kafka_alter_user_scram_credentials_request *q)
{
    uint8_t *seen = kafka_alloc(c, a->count + 1);
    struct kafka_scram_result *users = a->answer->results;
    struct map first;

    map_init(&first);
    for (size_t i = 0; i < a->count; i++) {
        const struct bytes name = bytes_of(name_of(q, i));
        struct kafka_scram_result *user = map_get(&first, name);
        const uint8_t hash = (uint8_t)(1 << (hash_of(q, i) & 3));

        if (user == NULL) {
            user = &users[a->answer->n_results++];
            user->user = name_of(q, i);
            CHECK(map_put(&first, name, user)); /* as must_alloc */
        }
        a->rows[i].user = (size_t)(user - users);
        if (seen[a->rows[i].user] & hash)
            refuse(user, STATUS_DUPLICATE_RESOURCE, NULL);
        seen[a->rows[i].user] |= hash;
    }
    map_release(&first);
}

/* Anybody on the way could log in with it. */
static bool is_readable(const struct kafka_call *c)
{
    const char *listener = c->carrier->listener;

    return !c->carrier->is_encrypted &&
           !listener_number(c->node->o.config, listener != NULL ? listener : "",
                            CONFIG_LOGIN_PLAIN_OPEN);
}

static enum status judge(const char *name, int mechanism)
{
    if (name[0] == '\0')
        return STATUS_UNACCEPTABLE_CREDENTIAL;
    return mechanism == SCRAM_SHA_256 || mechanism == SCRAM_SHA_512
               ? STATUS_OK
               : STATUS_UNSUPPORTED_SASL_MECHANISM;
}

static enum status make_keys(const struct kafka_scram_upsertion *from,
                             struct scram_keys *out, const char **why)
{
    const enum scram_hash hash = (enum scram_hash)from->mechanism;
    struct scram_salt salt = {.iterations = (uint32_t)from->iterations,
                              .len = (uint32_t)from->salt.len};
    struct scram_salted salted;

    *why = scram_keys_refusal(hash, from->iterations, from->salt.len,
                              from->salted_password.len);
    if (*why != NULL)
        return STATUS_UNACCEPTABLE_CREDENTIAL;
    memcpy(salt.bytes, from->salt.data, from->salt.len);
    memcpy(salted.bytes, from->salted_password.data, from->salted_password.len);
    return scram_keys_make(hash, &salt, &salted, out) ? STATUS_THROTTLED : STATUS_OK;
}

static ProtobufCBinaryData view_of(uint8_t *data, size_t len)
{
    return (ProtobufCBinaryData){len, data};
}

static void put(struct kafka_call *c, const struct kafka_scram_upsertion *from,
                struct kafka_scram_result *user, Leat__UserChange *to)
{
    struct scram_keys *keys = kafka_alloc(c, sizeof *keys);
    Leat__UserKeys *k = KAFKA_NATIVE(Leat__UserKeys, leat__user_keys, c);
    const char *why;
    const enum status st = make_keys(from, keys, &why);

    if (is_readable(c))
        refuse(user, STATUS_INVALID_REQUEST,
               "changing passwords requires TLS or 'leat user'; login.plain.without.tls "
               "lifts this restriction");
    if (st) {
        refuse(user, st, why);
        return;
    }
    k->hash = (int32_t)keys->hash;
    k->iterations = keys->salt.iterations;
    k->salt = view_of(keys->salt.bytes, keys->salt.len);
    k->stored_key = view_of(keys->stored_key, scram_digest_size(keys->hash));
    k->server_key = view_of(keys->server_key, scram_digest_size(keys->hash));
    to->keys = k;
}

static void on_altered(struct kafka_call *c, struct kafka_ask *ask)
{
    const struct altering *a = c->work;
    struct kafka_scram_result *users = a->answer->results;
    const char *message = NULL;
    const int16_t error = kafka_change_error(ask, &message);

    for (size_t i = 0; i < a->answer->n_results && error; i++) {
        users[i].error = error;
        users[i].error_message = message;
    }
    for (size_t i = 0; i < a->count && !error; i++) {
        const Leat__SecurityOutcome *o;

        if (a->rows[i].asked == SIZE_MAX)
            continue;
        o = KAFKA_TOLD(Leat__AlterUsersResponse, ask)->outcomes[a->rows[i].asked];
        if (o->error)
            refuse(&users[a->rows[i].user], (enum status)o->error, o->error_message);
    }
    kafka_answer(c, a->answer);
}

KAFKA_HANDLER(alter_user_scram_credentials)
{
    const struct kafka_alter_user_scram_credentials_request *in =
        KAFKA_BODY(alter_user_scram_credentials_request, c);
    Leat__AlterUsersRequest *q =
        KAFKA_NATIVE(Leat__AlterUsersRequest, leat__alter_users_request, c);
    const size_t count = rows_of(in);
    struct altering *a = kafka_alloc(c, sizeof *a + count * sizeof *a->rows);
    Leat__UserChange **changes =
        KAFKA_NATIVES(Leat__UserChange, leat__user_change, c, count);

    a->answer = KAFKA_ANSWER(alter_user_scram_credentials_response, c, 1);
    a->answer->results = KAFKA_ANSWER(scram_result, c, count);
    a->count = count;
    find_users(c, a, in);
    for (size_t i = 0; i < count; i++) {
        struct kafka_scram_result *user = &a->answer->results[a->rows[i].user];
        const enum status st = judge(name_of(in, i), hash_of(in, i));

        changes[i]->user = (char *)(uintptr_t)name_of(in, i);
        changes[i]->remove = hash_of(in, i);
        if (st)
            refuse(user, st,
                   st == STATUS_UNACCEPTABLE_CREDENTIAL ? "the user name is empty"
                                                        : NULL);
        else if (i >= in->n_deletions)
            put(c, &in->upsertions[i - in->n_deletions], user, changes[i]);
    }
    q->changes = kafka_alloc(c, (count + 1) * sizeof(Leat__UserChange *));
    for (size_t i = 0; i < count; i++) {
        a->rows[i].asked =
            a->answer->results[a->rows[i].user].error ? SIZE_MAX : q->n_changes;
        if (a->rows[i].asked != SIZE_MAX)
            q->changes[q->n_changes++] = changes[i];
    }
    c->work = a;
    /* Even if nothing is left of it: whoever may not ask learns that alone. */
    kafka_ask(c, RPC_ALTER_USERS, &q->base, on_altered);
}
