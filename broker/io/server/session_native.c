/* SPDX-License-Identifier: Apache-2.0
 *
 * Logins in the native language: HELLO's answer names the mechanisms, then LOGIN carries
 * the messages of one. */
#include "broker/io/server/session_native.h"

#include "proto/base/check.h"

void session_offer(const struct connection *c, struct arena *arena,
                   Leat__HelloResponse *hello)
{
    const uint32_t offered = session_offers(c);

    hello->login = arena_zalloc(arena, MECHANISMS * sizeof *hello->login);
    CHECK(hello->login != NULL); /* as much as HELLO's answer has taken already */
    for (unsigned m = MECHANISMS; m-- > 0;)
        if (offered >> m & 1)
            hello->login[hello->n_login++] =
                (char *)(uintptr_t)mechanism_name((enum mechanism)m);
}

static void refuse(struct call *call, enum refusal r)
{
    call->request.status = (enum status)refusal_code(r);
    call->request.message = refusal_text(r);
    call->is_last = r != REFUSAL_TOO_SOON;
}

static void on_judged(struct attempt *a)
{
    struct request *r = &a->call->request;
    Leat__LoginResponse *answer = arena_zalloc(&r->arena, sizeof *answer);

    if (a->refusal) {
        refuse(a->call, a->refusal);
    } else if (answer == NULL) {
        refuse(a->call, REFUSAL_NO_MEMORY);
    } else {
        leat__login_response__init(answer);
        answer->message = (ProtobufCBinaryData){a->answer.len, a->answer.data};
        answer->done = a->is_done;
        answer->lifetime_ms = a->lifetime_ms;
        r->answer = &answer->base;
    }
    connection_answer(r);
}

void session_log_in(struct connection *c, struct call *call, const Leat__LoginRequest *q)
{
    struct attempt *a = arena_zalloc(&call->request.arena, sizeof *a);
    enum refusal r = a == NULL ? REFUSAL_NO_MEMORY : REFUSAL_NONE;

    if (!r && q->mechanism[0] != '\0')
        r = session_choose(c, bytes_of(q->mechanism));
    if (!r) {
        session_message(c, a, call, (struct bytes){q->message.data, q->message.len},
                        on_judged);
        return;
    }
    refuse(call, r);
    connection_answer(&call->request);
}
