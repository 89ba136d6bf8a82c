/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/client/net/login_door.h"

#include "proto/auth/exchange.h"
#include "proto/base/check.h"
#include "tests/support/token_maker.h"

#include <string.h>

enum { PEERS = 1024 };

static struct {
    char *offered;
    int64_t lifetime_ms;
    struct scram_keys keys[2];
    struct token_keys *issuer;
    struct exchange talks[PEERS]; /* by descriptor */
} door;

static bool find_user(void *ctx, const char *user, enum scram_hash hash,
                      struct scram_keys *out)
{
    if (strcmp(user, "alice") != 0)
        return false;
    *out = door.keys[hash - 1];
    return true;
}

static bool on_hello(struct fake_request *r, void *arg)
{
    Leat__HelloResponse m = LEAT__HELLO_RESPONSE__INIT;

    m.node_id = 1;
    m.frame_bytes_max = 64 << 20;
    m.login = &door.offered;
    m.n_login = 1;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

static bool on_login(struct fake_request *r, void *arg)
{
    static const uint8_t secret[SCRAM_SECRET], random[SCRAM_RANDOM];
    static const struct token_rules rules = {.principal = "sub"};
    const struct exchange_users users = {.find = find_user,
                                         .secret = secret,
                                         .iterations = SCRAM_ITERATIONS_MIN,
                                         .token_keys = door.issuer,
                                         .token_rules = &rules};
    const Leat__LoginRequest *m = (const void *)r->message;
    Leat__LoginResponse to = LEAT__LOGIN_RESPONSE__INIT;
    struct exchange *e = &door.talks[r->fd];
    uint8_t room[SCRAM_MESSAGE_MAX];
    struct writer answer = writer_fixed(room, sizeof room);
    enum exchange_step step;

    if (m->mechanism[0] != '\0')
        exchange_begin(e, mechanism_of(bytes_of(m->mechanism)));
    step = exchange_message(e, &users, (struct bytes){m->message.data, m->message.len},
                            random, 0, &answer);
    if (step == EXCHANGE_PASSWORD)
        step = exchange_password(e, password_check(&e->password));
    if (step == EXCHANGE_REFUSED) {
        fake_refuse(r, refusal_code(e->refusal), refusal_text(e->refusal));
        return true;
    }
    to.done = step == EXCHANGE_WELCOME;
    to.lifetime_ms = to.done ? door.lifetime_ms : 0;
    to.message = (ProtobufCBinaryData){answer.len, answer.data};
    fake_answer(r, &to.base, (struct bytes){0});
    return true;
}

void login_door(struct fake_broker *b, const char *mechanism, int64_t lifetime_ms)
{
    char why[160];

    door.offered = (char *)(uintptr_t)mechanism;
    door.lifetime_ms = lifetime_ms;
    for (enum scram_hash hash = SCRAM_SHA_256; hash <= SCRAM_SHA_512; hash++) {
        const struct scram_salt salt = {.iterations = SCRAM_ITERATIONS_MIN, .len = 4};
        struct scram_salted salted;

        CHECK(!scram_salt_password(hash, bytes_of("secret"), &salt, &salted));
        CHECK(!scram_keys_make(hash, &salt, &salted, &door.keys[hash - 1]));
    }
    if (door.issuer == NULL) /* as long as the process */
        CHECK(!token_keys_read(bytes_of(token_maker_keys), &door.issuer, why));
    fake_broker_handle(b, RPC_HELLO, on_hello, NULL);
    fake_broker_handle(b, RPC_LOGIN, on_login, NULL);
}
