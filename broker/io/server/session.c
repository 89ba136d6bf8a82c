/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/session.h"

#include "broker/core/metadata/image_security.h"
#include "broker/core/node/node.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/server/client_close.h"
#include "broker/io/sys/log_sink.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum { EARLY_MS = 5000, EARLY_LOOK_MS = 20, CHECK_USERS_MS = 500 };

struct session *session_new(void)
{
    struct session *s = must_zalloc(sizeof *s);

    login_begin(&s->login);
    return s;
}

static void end_exchange(struct session *s)
{
    if (s->exchange != NULL)
        OPENSSL_cleanse(s->exchange, sizeof *s->exchange);
    free(s->exchange);
    s->exchange = NULL;
}

void session_free(struct session *s)
{
    if (s != NULL)
        end_exchange(s);
    free(s);
}

/* ---- what may come -------------------------------------------------------------------
 */

uint32_t session_offers(const struct connection *c)
{
    const uint32_t all = (uint32_t)door_number(c->door, CONFIG_LOGIN);

    return connection_is_encrypted(c) || door_number(c->door, CONFIG_LOGIN_PLAIN_OPEN)
               ? all
               : all & ~(1U << MECHANISM_PLAIN);
}

static struct login_rules rules_of(const struct connection *c)
{
    return (struct login_rules){
        .offered = session_offers(c),
        .renewal_ms = config_number(c->set->o.config, CONFIG_LOGIN_RENEWAL)};
}

/* Whoever set up a cluster that nobody can enter looks for the reason here. */
static const char *reason(const struct connection *c, enum refusal r)
{
    const struct image *image = node_image(c->set->o.node);

    return r == REFUSAL_CREDENTIALS && image->security.users.count == 0
               ? "the cluster has no users: start its brokers without 'login', and add "
                 "some with 'leat user add'"
               : refusal_text(r);
}

static void session_audit(const struct connection *c, enum log_level level,
                          const char *event, const char *sentence)
{
    const struct session *s = c->session;
    const bool has_begun = s->login.state != LOGIN_OUTSIDE;
    const struct sink_field fields[] = {
        TEXT("user", s->exchange != NULL ? exchange_user(s->exchange) : s->login.user),
        TEXT("mechanism", has_begun ? mechanism_name(s->login.mechanism) : ""),
        TEXT("peer", c->host), TEXT("client", c->client_id)};

    sink_write_audit(level, event, sentence, fields, sizeof fields / sizeof fields[0]);
}

static void tell(const struct connection *c, enum refusal r)
{
    metric_add(c->set->o.metrics, METRIC_LOGINS_REFUSED, 1);
    session_audit(c, LOG_LEVEL_WARN, "login.refused", reason(c, r));
}

/* For what is refused before any credentials are checked. */
static enum refusal session_note_refusal(const struct connection *c, enum refusal r)
{
    if (r && r != REFUSAL_TOO_SOON)
        session_audit(c, LOG_LEVEL_WARN, "login.required", refusal_text(r));
    return r;
}

enum refusal session_may(struct connection *c, enum login_request request)
{
    return session_note_refusal(
        c, login_may(&c->session->login, request, c->set->now.wall_ms));
}

enum refusal session_choose(struct connection *c, struct bytes mechanism)
{
    const struct login_rules rules = rules_of(c);
    const enum refusal r =
        login_choose(&c->session->login, &rules, mechanism, c->set->now.wall_ms);

    if (r == REFUSAL_MECHANISM && mechanism_of(mechanism) == MECHANISM_PLAIN &&
        door_number(c->door, CONFIG_LOGIN) >> MECHANISM_PLAIN & 1)
        return session_note_refusal(c, REFUSAL_UNENCRYPTED);
    return session_note_refusal(c, r);
}

/* ---- how a message ends --------------------------------------------------------------
 */

/* Whoever guesses passwords has to wait, and the shard does not. */
static void refuse(struct connection *c, struct attempt *a, enum refusal r)
{
    struct connections *s = c->set;
    struct session *session = c->session;

    tell(c, r);
    if (!session->is_away)
        end_exchange(session);
    login_fail(&session->login);
    a->refusal = r;
    a->due_ms = s->now.mono_ms + config_number(s->o.config, CONFIG_LOGIN_DELAY);
    if (s->stopping || a->due_ms <= s->now.mono_ms)
        a->then(a);
    else
        TAILQ_INSERT_TAIL(&s->sessions->refused, a, link);
}

/* Who logs in again is who he was, and his requests may be under way. */
static void name(struct connection *c, const char *user)
{
    char principal[sizeof "User:" + USER_NAME_MAX];

    snprintf(principal, sizeof principal, "User:%s", user);
    if (c->who.alias != NULL || !bytes_equal(c->who.principal, bytes_of(principal)))
        connection_name(c, principal);
}

static void welcome(struct connection *c, struct attempt *a)
{
    struct session *s = c->session;
    const struct login_rules rules = rules_of(c);
    const enum refusal r =
        login_succeed(&s->login, &rules, s->exchange->user, s->exchange->until_ms,
                      c->set->now.wall_ms, &a->lifetime_ms);

    if (r) {
        refuse(c, a, r);
        return;
    }
    end_exchange(s);
    name(c, s->login.user);
    session_audit(c, LOG_LEVEL_INFO, "login.accepted", "a client has authenticated");
    metric_add(c->set->o.metrics, METRIC_LOGINS, 1);
    if (c->state == CONNECTION_GREETING)
        c->state = CONNECTION_OPEN;
    a->is_done = true;
    a->then(a);
}

static void session_enqueue(struct connection *c, struct attempt *a)
{
    c->session->is_away = true;
    c->queued_ms = c->set->now.mono_ms;
    TAILQ_INSERT_TAIL(&c->set->sessions->queued, a, link);
}

static void session_on_password_checked(struct inbox_item *item);

static void go_on(struct connection *c, struct attempt *a, enum exchange_step step)
{
    struct exchange *e = c->session->exchange;
    struct logins *logins = c->set->o.logins;

    switch (step) {
    case EXCHANGE_GOES_ON: a->then(a); return;
    case EXCHANGE_WELCOME: welcome(c, a); return;
    case EXCHANGE_REFUSED: refuse(c, a, e->refusal); return;
    case EXCHANGE_PASSWORD: break;
    }
    a->trial = (struct trial){.password = &e->password,
                              .user = e->user,
                              .back = &c->set->inbox,
                              .checked.run = session_on_password_checked};
    if (logins_remember(logins, e->user, &e->password))
        go_on(c, a, exchange_password(e, REFUSAL_NONE));
    else
        session_enqueue(c, a);
}

static bool find_keys(void *ctx, const char *user, enum scram_hash hash,
                      struct scram_keys *out)
{
    const struct connection *c = ctx;
    const struct image *image = node_image(c->set->o.node);

    if (c->session->keys_read_at == 0 || c->session->login.state != LOGIN_RENEWING)
        c->session->keys_read_at = image->applied;
    return image_user_keys(&image->security, user, hash, out);
}

static enum exchange_step take(struct connection *c, struct attempt *a,
                               struct bytes message)
{
    struct exchange_users users = logins_borrow(c->set->o.logins);
    uint8_t random[SCRAM_RANDOM];
    enum exchange_step step;

    CHECK(getrandom(random, sizeof random, 0) == sizeof random);
    users.find = find_keys;
    users.ctx = c;
    users.shapes = node_image(c->set->o.node)->security.shapes;
    step = exchange_message(c->session->exchange, &users, message, random,
                            c->set->now.wall_ms, &a->answer);
    logins_return(c->set->o.logins);
    return step;
}

static void judge(struct connection *c, struct attempt *a)
{
    struct session *s = c->session;

    if (s->exchange == NULL) {
        s->exchange = must_zalloc(sizeof *s->exchange);
        exchange_begin(s->exchange, s->login.mechanism);
    }
    go_on(c, a, take(c, a, a->message));
}

static int64_t sessions_early_until(const struct connections *s)
{
    if (s->sessions->early_until_ms == 0)
        s->sessions->early_until_ms = s->now.mono_ms + EARLY_MS;
    return s->sessions->early_until_ms;
}

void session_message(struct connection *c, struct attempt *a, struct call *call,
                     struct bytes message, void (*then)(struct attempt *a))
{
    const enum refusal r =
        login_may(&c->session->login, LOGIN_MESSAGE, c->set->now.wall_ms);

    a->call = call;
    a->then = then;
    a->message = message;
    a->answer = writer_fixed(a->room, sizeof a->room);
    if (r) {
        refuse(c, a, r);
    } else if (!node_knows(c->set->o.node)) {
        a->due_ms = sessions_early_until(c->set);
        TAILQ_INSERT_TAIL(&c->set->sessions->early, a, link);
    } else {
        judge(c, a);
    }
}

/* ---- those who wait ------------------------------------------------------------------
 */

struct sessions *sessions_new(void)
{
    struct sessions *s = must_zalloc(sizeof *s);

    TAILQ_INIT(&s->refused);
    TAILQ_INIT(&s->early);
    TAILQ_INIT(&s->queued);
    return s;
}

void sessions_free(struct sessions *s)
{
    if (s == NULL)
        return;
    CHECK(TAILQ_EMPTY(&s->refused) && TAILQ_EMPTY(&s->early) && TAILQ_EMPTY(&s->queued));
    free(s);
}

static void tell_refused(struct connections *s, int64_t until_ms)
{
    struct attempt *a;

    while ((a = TAILQ_FIRST(&s->sessions->refused)) != NULL && a->due_ms <= until_ms) {
        TAILQ_REMOVE(&s->sessions->refused, a, link);
        a->then(a);
    }
}

/* The broker has just started. Its clients would take "no such user" for the truth. */
static void tell_early(struct connections *s, int64_t until_ms)
{
    struct attempt *a;

    while ((a = TAILQ_FIRST(&s->sessions->early)) != NULL) {
        const bool knows = node_knows(s->o.node);

        if (!knows && a->due_ms > until_ms)
            break;
        TAILQ_REMOVE(&s->sessions->early, a, link);
        if (knows)
            judge(a->call->connection, a);
        else
            refuse(a->call->connection, a, REFUSAL_EARLY);
    }
}

/* A user of the same name that was created since the login is another one. A connection
 * that has moved here may have logged in on a shard with newer metadata. */
static bool session_user_is_removed(const struct session *s, const struct image *image)
{
    const struct image_user *user;

    if (s->keys_read_at == 0 || s->keys_read_at > image->applied ||
        (s->login.state != LOGIN_INSIDE && s->login.state != LOGIN_RENEWING))
        return false;
    user = image_user(&image->security, bytes_of(s->login.user));
    return user == NULL || user->created_at >= s->keys_read_at;
}

static void sessions_close_removed_users(struct connections *s)
{
    struct connection *c, *next;

    s->sessions->check_users_ms = s->now.mono_ms + CHECK_USERS_MS;
    for (c = TAILQ_FIRST(&s->all); c != NULL; c = next) {
        next = TAILQ_NEXT(c, all_link);
        if (c->session == NULL || c->state > CONNECTION_OPEN ||
            !session_user_is_removed(c->session, node_image(s->o.node)))
            continue;
        session_audit(c, LOG_LEVEL_INFO, "login.revoked",
                      "the user was removed, so the connection is closed");
        c->is_revoked = true;
        connection_hang_up(c, NULL);
    }
}

/* Those ahead of a client may have had the same password, which is remembered then. */
static void sessions_admit(struct connections *s)
{
    struct sessions *all = s->sessions;
    struct attempt *a;

    while ((all->checking < SESSIONS_CHECKING_MAX || s->stopping) &&
           (a = TAILQ_FIRST(&all->queued)) != NULL) {
        struct connection *c = a->call->connection;
        struct exchange *e = c->session->exchange;

        TAILQ_REMOVE(&all->queued, a, link);
        c->session->is_away = false;
        if (!client_end_queue_wait(c)) {
            end_exchange(c->session);
            login_fail(&c->session->login);
            a->refusal = REFUSAL_BUSY;
            a->then(a);
        } else if (logins_remember(s->o.logins, e->user, &e->password)) {
            go_on(c, a, exchange_password(e, REFUSAL_NONE));
        } else {
            c->session->is_away = true;
            all->checking++;
            logins_check(s->o.logins, &a->trial);
        }
    }
}

static void session_on_password_checked(struct inbox_item *item)
{
    struct attempt *a = container_of(item, struct attempt, trial.checked);
    struct connection *c = a->call->connection;

    c->session->is_away = false;
    c->set->sessions->checking--;
    go_on(c, a, exchange_password(c->session->exchange, a->trial.refusal));
}

void sessions_run(struct connections *s)
{
    sessions_early_until(s);
    if (s->now.mono_ms >= s->sessions->check_users_ms)
        sessions_close_removed_users(s);
    tell_early(s, s->now.mono_ms);
    sessions_admit(s);
    tell_refused(s, s->now.mono_ms);
}

int64_t sessions_deadline(const struct connections *s)
{
    const struct attempt *first = TAILQ_FIRST(&s->sessions->refused);

    if (!TAILQ_EMPTY(&s->sessions->queued) &&
        s->sessions->checking < SESSIONS_CHECKING_MAX)
        return s->now.mono_ms;
    if (!TAILQ_EMPTY(&s->sessions->early))
        return s->now.mono_ms + EARLY_LOOK_MS;
    return first != NULL ? first->due_ms : INT64_MAX;
}

void sessions_end_waits(struct connections *s)
{
    tell_early(s, INT64_MAX);
    sessions_admit(s);
    tell_refused(s, INT64_MAX);
}
