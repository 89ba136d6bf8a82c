/* SPDX-License-Identifier: Apache-2.0
 *
 * Users: list, create, change the password, delete. */
#include "broker/core/rest/document.h"
#include "proto/auth/plain.h"
#include "proto/auth/scram.h"

#include <string.h>

enum { USER_HASH_COUNT = 2 };

static void users_on_listed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeUsersResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeUsersResponse, s);
    struct rest_call *c = rest_of(g);
    struct writer *out = &c->out;

    if (rest_step_failed(c, s))
        return;
    json_put_open(out, NULL, '{');
    json_put_open(out, "users", '[');
    for (size_t i = 0; i < answer->n_users; i++) {
        const Leat__UserInfo *user = answer->users[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "name", user->name);
        json_put_open(out, "mechanisms", '[');
        for (size_t k = 0; k < user->n_keys; k++)
            json_put_text(out, NULL,
                          user->keys[k]->hash == SCRAM_SHA_256 ? "SCRAM-SHA-256"
                                                               : "SCRAM-SHA-512");
        write_text(out, "]}");
    }
    write_text(out, "]}");
    rest_respond(c, 200);
}

void rest_list_users(struct rest_call *c)
{
    const Leat__DescribeUsersRequest header = LEAT__DESCRIBE_USERS_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_DESCRIBE_USERS, &header.base, users_on_listed);
}

/* ---- changes ---- */

static void users_on_altered(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__AlterUsersResponse *answer = GATEWAY_ANSWER(Leat__AlterUsersResponse, s);

    if (!rest_step_failed(rest_of(g), s))
        rest_respond_by_outcomes(rest_of(g), answer->outcomes, answer->n_outcomes, 204);
}

struct password_change {
    char *password;
    bool is_new_user;
    Leat__AlterUsersRequest header; /* its changes grow by one for each hash */
};

/* A salt has to be unique, not secret. NULL without memory. */
static Leat__UserKeys *password_derive_keys(struct gateway_call *g, enum scram_hash hash,
                                            const char *password)
{
    struct scram_salt salt = {.iterations = SCRAM_ITERATIONS_MIN, .len = SCRAM_SALT_OURS};
    struct scram_keys *keys = gateway_alloc(g, sizeof *keys);
    Leat__UserKeys *out = gateway_alloc(g, sizeof *out);
    struct scram_salted salted;
    bool has_failed;

    for (size_t i = 0; i < salt.len; i++)
        salt.bytes[i] = (uint8_t)prng_below(&g->node->random, 256);
    has_failed = scram_salt_password(hash, bytes_of(password), &salt, &salted) ||
                 scram_keys_make(hash, &salt, &salted, keys);
    explicit_bzero(&salted, sizeof salted);
    leat__user_keys__init(out);
    out->hash = (int32_t)hash;
    out->iterations = salt.iterations;
    out->salt = (ProtobufCBinaryData){salt.len, keys->salt.bytes};
    out->stored_key = (ProtobufCBinaryData){scram_digest_size(hash), keys->stored_key};
    out->server_key = (ProtobufCBinaryData){scram_digest_size(hash), keys->server_key};
    return has_failed ? NULL : out;
}

/* Each hash takes the shard a few milliseconds. So it has a turn of its own, and only
 * administrators get this far. */
static void password_on_turn(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    struct password_change *p = c->work;
    Leat__UserChange *change = p->header.changes[p->header.n_changes++];

    change->user = answer_constant(c->names[0]);
    change->keys = password_derive_keys(
        g, p->header.n_changes == 1 ? SCRAM_SHA_256 : SCRAM_SHA_512, p->password);
    if (change->keys == NULL)
        rest_fail_status(c, STATUS_UNKNOWN, "the password could not be hashed");
    else if (p->header.n_changes < USER_HASH_COUNT)
        gateway_yield(g, password_on_turn);
    else
        gateway_request(g, RPC_ALTER_USERS, &p->header.base, users_on_altered);
}

static void password_on_user(struct gateway_call *g, struct gateway_step *s)
{
    struct rest_call *c = rest_of(g);
    const struct password_change *p = c->work;
    bool exists;

    if (rest_step_failed(c, s))
        return;
    exists = !GATEWAY_ANSWER(Leat__DescribeUsersResponse, s)->users[0]->error;
    if (exists && p->is_new_user)
        rest_fail(c,
                  &(struct rest_error){409, "USER_EXISTS", "a user of that name exists",
                                       "choose another name, or change the password"});
    else if (!exists && !p->is_new_user)
        rest_fail_status(c, STATUS_RESOURCE_NOT_FOUND, "there is no such user");
    else
        gateway_yield(g, password_on_turn);
}

static void password_start(struct rest_call *c, const char *password, bool is_new_user)
{
    struct gateway_call *g = &c->gateway;
    struct password_change *p = c->work = gateway_alloc(g, sizeof *p);
    Leat__DescribeUsersRequest header = LEAT__DESCRIBE_USERS_REQUEST__INIT;
    char *name = answer_constant(c->names[0]);

    if (name[0] == '\0' || strlen(name) > USER_NAME_MAX || password[0] == '\0' ||
        strlen(password) > PLAIN_PASSWORD_MAX) {
        rest_fail_invalid(c, "a user name has 1 to %d bytes, and a password 1 to %d",
                          USER_NAME_MAX, PLAIN_PASSWORD_MAX);
        return;
    }
    if (!rest_require_administrator(c, rpc_api_row(RPC_ALTER_USERS)->name))
        return;
    p->password = gateway_text(g, bytes_of(password));
    p->is_new_user = is_new_user;
    leat__alter_users_request__init(&p->header);
    p->header.changes = gateway_messages(&g->carrier->arena,
                                         &leat__user_change__descriptor, USER_HASH_COUNT);
    header.users = &name;
    header.n_users = 1;
    gateway_request(g, RPC_DESCRIBE_USERS, &header.base, password_on_user);
}

void rest_create_user(struct rest_call *c)
{
    json_t *document = document_load(c);
    const char *name, *password;

    if (document != NULL && document_unpack(c, document, "{s:s, s:s}", "name", &name,
                                            "password", &password)) {
        c->names[0] = gateway_text(&c->gateway, bytes_of(name));
        password_start(c, password, true);
    }
    json_decref(document);
}

void rest_change_password(struct rest_call *c)
{
    json_t *document = document_load(c);
    const char *password;

    if (document != NULL && document_unpack(c, document, "{s:s}", "password", &password))
        password_start(c, password, false);
    json_decref(document);
}

void rest_delete_user(struct rest_call *c)
{
    Leat__AlterUsersRequest header = LEAT__ALTER_USERS_REQUEST__INIT;
    Leat__UserChange change = LEAT__USER_CHANGE__INIT, *changes = &change;

    change.user = answer_constant(c->names[0]);
    change.remove = -1;
    header.changes = &changes;
    header.n_changes = 1;
    gateway_request(&c->gateway, RPC_ALTER_USERS, &header.base, users_on_altered);
}
