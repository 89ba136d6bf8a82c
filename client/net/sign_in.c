/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/sign_in.h"

#include "client/runtime/aside.h"
#include "client/net/security.h"
#include "client/net/stream.h"
#include "proto/auth/bearer.h"
#include "proto/auth/login.h"
#include "proto/auth/plain.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

/* The values of sasl.mechanism, in the order of conf.def. */
enum choice {
    SASL_ANY,
    SASL_PLAIN,
    SASL_SCRAM_SHA_256,
    SASL_SCRAM_SHA_512,
    SASL_OAUTHBEARER
};

enum step {
    STEP_BEGUN,  /* the first message was sent */
    STEP_PROVEN, /* SCRAM: our proof was sent */
    STEP_REFUSED /* OAUTHBEARER: the broker will say why */
};

/* The password on its way to become the key that the broker's salt asks for. */
struct salting {
    struct aside aside;
    struct sign_in *for_whom; /* NULL: forgotten */
    enum scram_hash hash;
    struct scram_salt salt;
    struct scram_salted salted;
    enum refusal refusal;
    char password[];
};

/* As long as its connection. */
struct sign_in {
    struct connection *connection;
    enum mechanism mechanism; /* kept when it logs in again */
    enum step step;
    struct scram_client scram;
    struct salting *salting; /* under way */
};

/* ---- words ---- */

static const char *user_of(const struct connection *c)
{
    return conf_text(c->conf, CONF_SASL_USERNAME);
}

/* Whose login it is, in the sentences below. */
static void name_login(const struct sign_in *s, char *out, size_t size)
{
    if (s->mechanism == MECHANISM_OAUTHBEARER)
        snprintf(out, size, "with a token");
    else
        snprintf(out, size, "as %.80s (%s)", user_of(s->connection),
                 mechanism_name(s->mechanism));
}

static void fail(struct sign_in *s, enum status status, const char *why)
{
    struct connection *c = s->connection;
    char login[128];

    name_login(s, login, sizeof login);
    connection_lose(c, status, "%s:%u: login %s failed: %s", c->host, c->port, login,
                    why);
}

static void refuse(struct sign_in *s, enum refusal r)
{
    fail(s, r == REFUSAL_NO_MEMORY ? STATUS_NO_MEMORY : STATUS_SASL_AUTHENTICATION_FAILED,
         refusal_text(r));
}

/* ---- messages ---- */

static void on_answer(void *owner, const struct answer *answer);

static void say(struct sign_in *s, bool is_first, const struct writer *message)
{
    Leat__LoginRequest m = LEAT__LOGIN_REQUEST__INIT;

    if (is_first)
        m.mechanism = (char *)(uintptr_t)mechanism_name(s->mechanism);
    m.message = (ProtobufCBinaryData){message->len, message->data};
    connection_say(s->connection, RPC_LOGIN, &m.base, on_answer);
}

static enum refusal write_scram(struct sign_in *s, struct writer *to)
{
    uint8_t random[SCRAM_RANDOM];
    char nonce[SCRAM_NONCE_TEXT];

    if (getrandom(random, sizeof random, 0) != sizeof random)
        return REFUSAL_NO_MEMORY;
    scram_nonce(random, nonce);
    return scram_client_begin(&s->scram,
                              s->mechanism == MECHANISM_SCRAM_SHA_512 ? SCRAM_SHA_512
                                                                      : SCRAM_SHA_256,
                              bytes_of(user_of(s->connection)), nonce, to);
}

/* One line, as whoever renews tokens writes them. NULL: it cannot be read. */
static char *read_token(const char *path)
{
    FILE *f = fopen(path, "re");
    char *text = NULL;
    size_t size = 0;
    ssize_t len = f != NULL ? getline(&text, &size, f) : -1;

    if (f != NULL)
        fclose(f);
    if (len <= 0) {
        free(text);
        return NULL;
    }
    text[strcspn(text, "\r\n")] = '\0';
    return text;
}

static enum refusal write_token(struct sign_in *s, struct writer *to)
{
    const struct connection *c = s->connection;
    const char *path = conf_text(c->conf, CONF_SASL_TOKEN_LOCATION);
    char *read = path[0] != '\0' ? read_token(path) : NULL;
    const char *token = read != NULL ? read : conf_text(c->conf, CONF_SASL_TOKEN);
    enum refusal r =
        token[0] != '\0' ? bearer_write(to, bytes_of(token)) : REFUSAL_TOKEN_MALFORMED;

    free(read);
    return r;
}

static void begin(struct sign_in *s)
{
    const struct leat_conf *conf = s->connection->conf;
    struct writer message = writer_growing();
    enum refusal r = REFUSAL_MECHANISM;

    s->step = STEP_BEGUN;
    switch (s->mechanism) {
    case MECHANISM_PLAIN:
        r = plain_write(&message,
                        &(struct plain){bytes_of(conf_text(conf, CONF_SASL_USERNAME)),
                                        bytes_of(conf_text(conf, CONF_SASL_PASSWORD))});
        break;
    case MECHANISM_SCRAM_SHA_256:
    case MECHANISM_SCRAM_SHA_512: r = write_scram(s, &message); break;
    case MECHANISM_OAUTHBEARER: r = write_token(s, &message); break;
    case MECHANISMS: break;
    }
    if (message.failed) /* whatever they say of it */
        r = REFUSAL_NO_MEMORY;
    if (r)
        refuse(s, r);
    else
        say(s, true, &message);
    if (message.data != NULL)
        explicit_bzero(message.data, message.len);
    writer_release(&message);
}

/* ---- SCRAM ---- */

static void prove(struct sign_in *s, const struct scram_salted *salted)
{
    uint8_t room[SCRAM_MESSAGE_MAX];
    struct writer message = writer_fixed(room, sizeof room);
    enum refusal r = scram_client_prove(&s->scram, salted, &message);

    s->step = STEP_PROVEN;
    if (r)
        refuse(s, r);
    else
        say(s, false, &message);
}

static void salt(struct aside *a)
{
    struct salting *x = container_of(a, struct salting, aside);

    x->refusal =
        scram_salt_password(x->hash, bytes_of(x->password), &x->salt, &x->salted);
}

static void on_salted(struct aside *a)
{
    struct salting *x = container_of(a, struct salting, aside);
    struct sign_in *s = x->for_whom;

    if (s != NULL)
        s->salting = NULL;
    if (s != NULL && x->refusal) {
        refuse(s, x->refusal);
    } else if (s != NULL) {
        security_remember(s->connection->security, x->hash, &x->salt, &x->salted);
        prove(s, &x->salted);
    }
    explicit_bzero(&x->salted, sizeof x->salted);
    explicit_bzero(x->password, strlen(x->password));
    free(x);
}

static void start_salting(struct sign_in *s)
{
    const char *password = conf_text(s->connection->conf, CONF_SASL_PASSWORD);
    const size_t size = strlen(password) + 1;
    struct salting *x = malloc(sizeof *x + size);

    if (x != NULL) {
        *x = (struct salting){.aside = {s->connection->engine, salt, on_salted},
                              .for_whom = s,
                              .hash = s->scram.hash,
                              .salt = s->scram.salt};
        memcpy(x->password, password, size);
        if (aside_start(&x->aside)) {
            s->salting = x;
            return;
        }
        free(x);
    }
    refuse(s, REFUSAL_NO_MEMORY);
}

static void take_challenge(struct sign_in *s, struct bytes message)
{
    struct scram_salted salted;
    enum refusal r = scram_client_challenged(&s->scram, message);

    if (r)
        refuse(s, r);
    else if (security_recall(s->connection->security, s->scram.hash, &s->scram.salt,
                             &salted))
        prove(s, &salted);
    else
        start_salting(s);
}

/* ---- answers ---- */

/* The broker has more to say, or wants more. */
static void go_on(struct sign_in *s, struct bytes message)
{
    const bool is_scram = s->mechanism == MECHANISM_SCRAM_SHA_256 ||
                          s->mechanism == MECHANISM_SCRAM_SHA_512;
    struct writer farewell;

    if (is_scram && s->step == STEP_BEGUN) {
        take_challenge(s, message);
    } else if (s->mechanism == MECHANISM_OAUTHBEARER && s->step == STEP_BEGUN) {
        uint8_t room[sizeof BEARER_FAREWELL];

        farewell = writer_fixed(room, sizeof room);
        write_text(&farewell, BEARER_FAREWELL);
        s->step = STEP_REFUSED;
        say(s, false, &farewell);
    } else {
        fail(s, STATUS_PROTOCOL, "the broker does not finish the SASL exchange");
    }
}

static void finish(struct sign_in *s, const Leat__LoginResponse *m)
{
    const struct bytes message = {m->message.data, m->message.len};
    const bool is_scram = s->mechanism == MECHANISM_SCRAM_SHA_256 ||
                          s->mechanism == MECHANISM_SCRAM_SHA_512;
    enum refusal r = REFUSAL_NONE;

    if (is_scram) /* who does not know the user's keys is not the broker */
        r = s->step == STEP_PROVEN ? scram_client_finish(&s->scram, message)
                                   : REFUSAL_SERVER;
    if (r)
        refuse(s, r);
    else
        connection_welcome(s->connection, m->lifetime_ms);
}

static void on_answer(void *owner, const struct answer *answer)
{
    struct connection *c = owner;
    struct sign_in *s = c->sign_in;
    const Leat__LoginResponse *m = (const void *)answer->message;

    c->hello = NULL;
    if (s == NULL || c->lost_pending)
        return;
    if (m == NULL)
        fail(s, answer->status,
             answer->text[0] != '\0' ? answer->text : status_text(answer->status));
    else if (m->done)
        finish(s, m);
    else
        go_on(s, (struct bytes){m->message.data, m->message.len});
}

/* ---- the choice ---- */

static bool is_offered(enum mechanism m, char *const *offered, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(offered[i], mechanism_name(m)) == 0)
            return true;
    return false;
}

static bool has_password(const struct connection *c)
{
    return user_of(c)[0] != '\0' && conf_text(c->conf, CONF_SASL_PASSWORD)[0] != '\0';
}

static bool has_token(const struct connection *c)
{
    return conf_text(c->conf, CONF_SASL_TOKEN)[0] != '\0' ||
           conf_text(c->conf, CONF_SASL_TOKEN_LOCATION)[0] != '\0';
}

/* The safest first. What shows the broker a secret is for connections on which nobody
 * listens, unless somebody has chosen it by name. */
static const struct way {
    enum choice choice;
    enum mechanism mechanism;
    bool (*is_possible)(const struct connection *c);
    bool shows_secret;
} ways[] = {
    {SASL_SCRAM_SHA_512, MECHANISM_SCRAM_SHA_512, has_password, false},
    {SASL_SCRAM_SHA_256, MECHANISM_SCRAM_SHA_256, has_password, false},
    {SASL_OAUTHBEARER, MECHANISM_OAUTHBEARER, has_token, true},
    {SASL_PLAIN, MECHANISM_PLAIN, has_password, true},
};

static enum choice wanted(const struct connection *c)
{
    return (enum choice)conf_number(c->conf, CONF_SASL_MECHANISM);
}

static enum mechanism choose(const struct connection *c, char *const *offered,
                             size_t count)
{
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        const struct way *w = &ways[i];
        const bool is_fit = wanted(c) == SASL_ANY ? !w->shows_secret || c->tls != NULL
                                                  : wanted(c) == w->choice;

        if (is_fit && w->is_possible(c) && is_offered(w->mechanism, offered, count))
            return w->mechanism;
    }
    return MECHANISMS;
}

/* NULL: nothing is. */
static const char *missing_settings(const struct connection *c)
{
    if (wanted(c) == SASL_OAUTHBEARER)
        return has_token(c) ? NULL : "sasl.oauthbearer.token";
    if (has_password(c) || (wanted(c) == SASL_ANY && has_token(c)))
        return NULL;
    return "sasl.username and sasl.password";
}

static void join(char *const *names, size_t count, char *out, size_t size)
{
    size_t len = 0;

    out[0] = '\0';
    for (size_t i = 0; i < count && len < size; i++)
        len += (size_t)snprintf(out + len, size - len, "%s%.20s", i > 0 ? ", " : "",
                                names[i]);
}

static void explain_choice(struct connection *c, char *const *offered, size_t count)
{
    const char *missing = missing_settings(c);
    char names[96];

    join(offered, count, names, sizeof names);
    if (c->security == NULL || !c->security->logs_in)
        connection_lose(c, STATUS_ILLEGAL_SASL_STATE,
                        "%s:%u requires authentication (%s): set security.protocol to "
                        "%s, sasl.username and sasl.password",
                        c->host, c->port, names,
                        c->tls != NULL ? "sasl_ssl" : "sasl_plaintext");
    else if (missing != NULL)
        connection_lose(c, STATUS_ILLEGAL_SASL_STATE,
                        "%s:%u requires authentication (%s): set %s", c->host, c->port,
                        names, missing);
    else
        connection_lose(c, STATUS_UNSUPPORTED_SASL_MECHANISM,
                        "%s:%u offers no SASL mechanism that these settings allow: %s%s",
                        c->host, c->port, names,
                        c->tls == NULL ? " (without TLS, sasl.mechanism must ask for "
                                         "PLAIN and OAUTHBEARER by name)"
                                       : "");
}

void sign_in_begin(struct connection *c, char *const *offered, size_t count)
{
    const enum mechanism mechanism = c->security != NULL && c->security->logs_in
                                         ? choose(c, offered, count)
                                         : MECHANISMS;

    CHECK(c->sign_in == NULL);
    if (mechanism == MECHANISMS) {
        explain_choice(c, offered, count);
        return;
    }
    c->sign_in = calloc(1, sizeof *c->sign_in);
    if (c->sign_in == NULL) {
        connection_lose(c, STATUS_NO_MEMORY, "no memory to log in at %s:%u", c->host,
                        c->port);
        return;
    }
    c->sign_in->connection = c;
    c->sign_in->mechanism = mechanism;
    begin(c->sign_in);
}

void sign_in_again(struct connection *c)
{
    begin(c->sign_in);
}

void sign_in_forget(struct connection *c)
{
    if (c->sign_in == NULL)
        return;
    if (c->sign_in->salting != NULL)
        c->sign_in->salting->for_whom = NULL;
    free(c->sign_in);
    c->sign_in = NULL;
}
