/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/login.h"

#include "proto/base/check.h"

#include <string.h>

static const char *const names[] = {
#define MECHANISM(name, text) [MECHANISM_##name] = (text),
#include "proto/auth/login.def"
#undef MECHANISM
};

const char *mechanism_name(enum mechanism m)
{
    CHECK(m < MECHANISMS);
    return names[m];
}

enum mechanism mechanism_of(struct bytes name)
{
    enum mechanism m = 0;

    while (m < MECHANISMS && !bytes_equal(name, bytes_of(names[m])))
        m++;
    return m;
}

/* What comes at the wrong time; anything else is welcome. */
static const enum refusal table[LOGIN_STATES][LOGIN_REQUESTS] = {
    [LOGIN_OUTSIDE] =
        {[LOGIN_MESSAGE] = REFUSAL_NO_HANDSHAKE, [LOGIN_OTHER] = REFUSAL_NO_LOGIN_YET},
    [LOGIN_PROVING] = {[LOGIN_GREETING] = REFUSAL_UNFINISHED,
                       [LOGIN_CHOICE] = REFUSAL_UNFINISHED,
                       [LOGIN_OTHER] = REFUSAL_UNFINISHED},
    [LOGIN_INSIDE] = {[LOGIN_MESSAGE] = REFUSAL_NO_HANDSHAKE},
    [LOGIN_RENEWING] = {[LOGIN_GREETING] = REFUSAL_UNFINISHED,
                        [LOGIN_CHOICE] = REFUSAL_UNFINISHED,
                        [LOGIN_OTHER] = REFUSAL_UNFINISHED},
    [LOGIN_REFUSED] = {[LOGIN_GREETING] = REFUSAL_NO_LOGIN_YET,
                       [LOGIN_CHOICE] = REFUSAL_NO_LOGIN_YET,
                       [LOGIN_MESSAGE] = REFUSAL_NO_LOGIN_YET,
                       [LOGIN_OTHER] = REFUSAL_NO_LOGIN_YET},
};

void login_begin(struct login *l)
{
    *l = (struct login){.state = LOGIN_OUTSIDE, .until_ms = INT64_MAX};
}

void login_fail(struct login *l)
{
    l->state = LOGIN_REFUSED;
}

static enum refusal refuse(struct login *l, enum refusal r)
{
    if (r)
        login_fail(l);
    return r;
}

/* An expired login can still be renewed, and that is all. */
enum refusal login_may(struct login *l, enum login_request request, int64_t now_ms)
{
    if (l->state == LOGIN_INSIDE && request != LOGIN_CHOICE && now_ms >= l->until_ms)
        return refuse(l, REFUSAL_EXPIRED);
    if (l->strays && request == LOGIN_MESSAGE)
        return refuse(l, REFUSAL_OTHER_MECHANISM);
    return refuse(l, table[l->state][request]);
}

enum refusal login_choose(struct login *l, const struct login_rules *rules,
                          struct bytes mechanism, int64_t now_ms)
{
    const enum mechanism m = mechanism_of(mechanism);
    const enum refusal r = login_may(l, LOGIN_CHOICE, now_ms);

    if (r)
        return r;
    if (l->state == LOGIN_INSIDE && l->renewed_ms != 0 &&
        now_ms < l->renewed_ms + LOGIN_AGAIN_MS)
        return REFUSAL_TOO_SOON;
    if (m == MECHANISMS || (rules->offered >> m & 1) == 0)
        return refuse(l, REFUSAL_MECHANISM);
    if (l->state == LOGIN_INSIDE) {
        l->state = LOGIN_RENEWING;
        l->strays = m != l->mechanism;
        l->renewed_ms = now_ms;
    } else {
        l->state = LOGIN_PROVING;
        l->mechanism = m;
    }
    return REFUSAL_NONE;
}

enum refusal login_succeed(struct login *l, const struct login_rules *rules,
                           const char *user, int64_t until_ms, int64_t now_ms,
                           int64_t *lifetime_ms)
{
    CHECK(strlen(user) <= USER_NAME_MAX);
    /* Another request of the connection came while this one was checked. */
    if (l->state != LOGIN_PROVING && l->state != LOGIN_RENEWING)
        return refuse(l, REFUSAL_NO_HANDSHAKE);
    if (l->state == LOGIN_RENEWING && strcmp(user, l->user) != 0)
        return refuse(l, REFUSAL_OTHER_PRINCIPAL);
    if (until_ms <= now_ms) /* the check took longer than the token had left */
        return refuse(l, REFUSAL_EXPIRED);
    if (rules->renewal_ms > 0 && rules->renewal_ms < until_ms - now_ms)
        until_ms = now_ms + rules->renewal_ms;
    l->state = LOGIN_INSIDE;
    l->until_ms = until_ms;
    memcpy(l->user, user, strlen(user) + 1);
    *lifetime_ms = until_ms == INT64_MAX ? 0 : until_ms - now_ms;
    return REFUSAL_NONE;
}
