/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"
#include "proto/auth/scram.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#define OLDER "the broker runs an older release, which does not support users"

static const char *mechanism_with(int32_t hash)
{
    return hash == SCRAM_SHA_512 ? "SCRAM-SHA-512" : "SCRAM-SHA-256";
}

/* ---- what there is ---- */

static enum status take_user(struct leat_reply *r, const Leat__UserInfo *user)
{
    for (size_t i = 0; i < user->n_keys; i++) {
        leat_user_row *row = reply_row(r);

        row->user = reply_text(r, user->name);
        row->mechanism = mechanism_with(user->keys[i]->hash);
        row->iterations = user->keys[i]->iterations;
        if (row->user == NULL)
            return STATUS_NO_MEMORY;
    }
    return STATUS_OK;
}

static enum status take_users(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeUsersResponse *m = (const void *)message;
    enum status st = STATUS_OK;
    size_t count = 0;

    for (size_t i = 0; i < m->n_users; i++) {
        if (m->users[i]->error) {
            snprintf(a->text, sizeof a->text, "there is no user %.200s",
                     m->users[i]->name);
            return (enum status)m->users[i]->error;
        }
        count += m->users[i]->n_keys;
    }
    if (!reply_reserve(a->reply, count))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_users && !st; i++)
        st = take_user(a->reply, m->users[i]);
    return st;
}

int leat_users_describe(leat_client *client, const char *const *users, size_t count,
                        leat_reply **reply, int timeout_ms, leat_error *error)
{
    Leat__DescribeUsersRequest m = LEAT__DESCRIBE_USERS_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_USERS)) == NULL;
        a.call.repeat = true;
        a.older = OLDER;
        m.users = (char **)(uintptr_t)users;
        m.n_users = count;
        code = admin_ask(&a, RPC_DESCRIBE_USERS, &m.base, take_users, timeout_ms, error,
                         "describe users");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- changes ---- */

static enum status take_changes(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__AlterUsersResponse *m = (const void *)message;

    return admin_take_outcomes(a, m->outcomes, m->n_outcomes);
}

/* What a broker keeps of the password. */
static bool make_keys(struct admin *a, enum scram_hash hash, const char *password,
                      Leat__UserKeys *out)
{
    struct scram_salt salt = {.iterations = SCRAM_ITERATIONS_MIN, .len = SCRAM_SALT_OURS};
    struct scram_keys *keys = admin_alloc(a, 1, sizeof *keys);
    const size_t size = scram_digest_size(hash);
    struct scram_salted salted;
    bool made;

    if (keys == NULL)
        return false;
    made = getrandom(salt.bytes, salt.len, 0) == (ssize_t)salt.len &&
           !scram_salt_password(hash, bytes_of(password), &salt, &salted) &&
           !scram_keys_make(hash, &salt, &salted, keys);
    explicit_bzero(&salted, sizeof salted);
    a->out_of_memory = a->out_of_memory || !made;
    leat__user_keys__init(out);
    out->hash = (int32_t)hash;
    out->iterations = salt.iterations;
    out->salt = (ProtobufCBinaryData){salt.len, keys->salt.bytes};
    out->stored_key = (ProtobufCBinaryData){size, keys->stored_key};
    out->server_key = (ProtobufCBinaryData){size, keys->server_key};
    return made;
}

int leat_user_set(leat_client *client, const char *user, const char *password,
                  int timeout_ms, leat_error *error)
{
    Leat__AlterUsersRequest m = LEAT__ALTER_USERS_REQUEST__INIT;
    Leat__UserKeys keys[2];
    Leat__UserChange changes[2], *list[2];
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && (user == NULL || user[0] == '\0' || strlen(user) > USER_NAME_MAX ||
                  password == NULL || password[0] == '\0'))
        code = error_set(error, LEAT_E_INVALID_ARGUMENT,
                         "a user needs a name, of 255 bytes at most, and a password",
                         "set user");
    for (int i = 0; i < 2 && !code; i++) {
        leat__user_change__init(&changes[i]);
        changes[i].user = (char *)(uintptr_t)user;
        changes[i].keys = &keys[i];
        list[i] = &changes[i];
        m.n_changes +=
            make_keys(&a, i == 0 ? SCRAM_SHA_256 : SCRAM_SHA_512, password, &keys[i]);
    }
    if (!code) {
        m.changes = list;
        a.call.target = CALL_CONTROLLER;
        a.call.repeat = true;
        a.older = OLDER;
        code = admin_ask(&a, RPC_ALTER_USERS, &m.base, take_changes, timeout_ms, error,
                         "set user");
    }
    return admin_end(&a, code);
}

int leat_user_remove(leat_client *client, const char *user, int timeout_ms,
                     leat_error *error)
{
    Leat__AlterUsersRequest m = LEAT__ALTER_USERS_REQUEST__INIT;
    Leat__UserChange change = LEAT__USER_CHANGE__INIT, *list = &change;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && user == NULL)
        code = error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "remove user");
    if (!code) {
        change.user = (char *)(uintptr_t)user;
        change.remove = -1;
        m.changes = &list;
        m.n_changes = 1;
        a.call.target = CALL_CONTROLLER;
        a.older = OLDER;
        code = admin_ask(&a, RPC_ALTER_USERS, &m.base, take_changes, timeout_ms, error,
                         "remove user");
    }
    return admin_end(&a, code);
}
