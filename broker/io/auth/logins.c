/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/auth/logins.h"

#include "broker/core/settings/listener_config.h"
#include "broker/io/sys/fatal.h"
#include "broker/io/auth/jwks.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/auth/secret.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    MARK = 32,      /* bytes of a keyed hash */
    MARKS = 4096,   /* of users; who falls into another one's place takes it */
    AUDIENCES = 32, /* at most */
    NICE = 5
};

struct logins {
    uint8_t secret[SCRAM_SECRET]; /* for decoys */
    uint8_t key[MARK];            /* of this process, for marks */

    struct jwks *jwks; /* NULL: no tokens */
    struct token_rules rules;
    char *audience_text;
    const char *audiences[AUDIENCES + 1];

    pthread_t thread;
    pthread_mutex_t lock; /* of all below */
    pthread_cond_t news;
    bool stopping;
    STAILQ_HEAD(, trial) queue;
    uint8_t marks[MARKS][MARK];
};

/* ---- the last good passwords ---------------------------------------------------------
 */

static void sign(const uint8_t *key, size_t key_len, const void *data, size_t len,
                 uint8_t out[static MARK])
{
    unsigned size = MARK;

    CHECK(HMAC(EVP_sha256(), key, (int)key_len, data, len, out, &size) != NULL);
    CHECK(size == MARK);
}

/* With the user's stored key in it, so that a changed password is another one. */
static void mark_of(const struct logins *l, const char *user, const struct password *p,
                    uint8_t mark[static MARK], size_t *at)
{
    uint8_t data[USER_NAME_MAX + 1 + SCRAM_DIGEST_MAX + PLAIN_PASSWORD_MAX];
    struct writer w = writer_fixed(data, sizeof data);

    write_bytes(&w, user, strlen(user) + 1);
    sign(l->key, sizeof l->key, data, w.len, mark);
    *at = load_u32(mark) % MARKS;
    write_bytes(&w, p->keys.stored_key, SCRAM_DIGEST_MAX);
    write_bytes(&w, p->bytes, p->len);
    CHECK(!w.failed);
    sign(l->key, sizeof l->key, data, w.len, mark);
    OPENSSL_cleanse(data, sizeof data);
}

bool logins_remember(struct logins *l, const char *user, const struct password *p)
{
    uint8_t mark[MARK];
    bool known;
    size_t at;

    mark_of(l, user, p, mark, &at);
    pthread_mutex_lock(&l->lock);
    known = CRYPTO_memcmp(l->marks[at], mark, MARK) == 0;
    pthread_mutex_unlock(&l->lock);
    return known;
}

/* ---- passwords that come and go ------------------------------------------------------
 */

void logins_check(struct logins *l, struct trial *trial)
{
    pthread_mutex_lock(&l->lock);
    STAILQ_INSERT_TAIL(&l->queue, trial, link);
    pthread_cond_signal(&l->news);
    pthread_mutex_unlock(&l->lock);
}

static void check_one(struct logins *l, struct trial *trial)
{
    uint8_t mark[MARK];
    size_t at;

    mark_of(l, trial->user, trial->password, mark, &at);
    trial->refusal = password_check(trial->password);
    if (!trial->refusal) {
        pthread_mutex_lock(&l->lock);
        memcpy(l->marks[at], mark, MARK);
        pthread_mutex_unlock(&l->lock);
    }
    inbox_post(trial->back, &trial->checked);
}

/* ---- keys of tokens ------------------------------------------------------------------
 */

static enum refusal logins_on_token_mismatch(void *ctx, enum refusal r,
                                             const struct token_mismatch *m)
{
    const struct logins *l = ctx;

    if (r == REFUSAL_TOKEN_KEY && jwks_request_key(l->jwks))
        r = REFUSAL_TOKEN_KEY_PENDING;
    AUDIT(WARN, "login.token_refused", refusal_text(r), TEXT("field", m->field),
          TEXT("expected", m->expected), TEXT("actual", m->actual));
    return r;
}

void logins_watch(struct logins *l, struct reload *reload)
{
    if (l != NULL && l->jwks != NULL)
        jwks_watch(l->jwks, reload);
}

void logins_update_problems(struct logins *l, struct node *n)
{
    if (l != NULL && l->jwks != NULL)
        jwks_update_problems(l->jwks, n);
}

/* ---- the thread ----------------------------------------------------------------------
 */

/* NULL: the broker stops. */
static struct trial *wait_for_work(struct logins *l)
{
    struct trial *trial;

    pthread_mutex_lock(&l->lock);
    while (STAILQ_EMPTY(&l->queue) && !l->stopping)
        pthread_cond_wait(&l->news, &l->lock);
    trial = STAILQ_FIRST(&l->queue);
    if (trial != NULL)
        STAILQ_REMOVE_HEAD(&l->queue, link);
    pthread_mutex_unlock(&l->lock);
    return trial;
}

static void *run(void *arg)
{
    struct logins *l = arg;
    struct trial *trial;

    pthread_setname_np(pthread_self(), "logins");
    /* Whoever guesses passwords takes no time from those who are in. Systems may refuse.
     */
    (void)setpriority(PRIO_PROCESS, 0, NICE);
    fatal_watch_thread();
    while ((trial = wait_for_work(l)) != NULL)
        check_one(l, trial);
    return NULL;
}

struct exchange_users logins_borrow(struct logins *l)
{
    return (struct exchange_users){.secret = l->secret,
                                   .iterations = SCRAM_ITERATIONS_MIN,
                                   .token_keys =
                                       l->jwks != NULL ? jwks_borrow(l->jwks) : NULL,
                                   .token_rules = &l->rules};
}

void logins_return(struct logins *l)
{
    if (l->jwks != NULL)
        jwks_return(l->jwks);
}

/* ---- life ----------------------------------------------------------------------------
 */

static void take_audiences(struct logins *l, const char *text)
{
    char *rest = l->audience_text = must_text(text), *one;
    size_t count = 0;

    while (count < AUDIENCES && (one = strtok_r(rest, ", ", &rest)) != NULL)
        l->audiences[count++] = one;
}

/* Whoever takes tokens says whose, and for whom: else one that was made for any other
 * service would open the door here. */
static bool take_tokens(struct logins *l, const struct config *c, char why[static 256])
{
    if ((listener_number_anywhere(c, CONFIG_LOGIN) >> MECHANISM_OAUTHBEARER & 1) == 0)
        return true;
    take_audiences(l, config_text(c, CONFIG_TOKEN_AUDIENCE));
    l->rules = (struct token_rules){.issuer = config_text(c, CONFIG_TOKEN_ISSUER),
                                    .audiences = l->audiences,
                                    .principal = config_text(c, CONFIG_TOKEN_PRINCIPAL),
                                    .on_mismatch = logins_on_token_mismatch,
                                    .ctx = l};
    if (config_text(c, CONFIG_TOKEN_KEYS)[0] == '\0' || l->rules.issuer[0] == '\0' ||
        l->audiences[0] == NULL)
        snprintf(why, 256,
                 "'login' offers OAUTHBEARER, which needs "
                 "sasl.oauthbearer.jwks.endpoint.url, .expected.issuer and "
                 ".expected.audience");
    else
        l->jwks = jwks_new(c, why);
    return l->jwks != NULL;
}

static void release(struct logins *l)
{
    jwks_free(l->jwks);
    free(l->audience_text);
    pthread_cond_destroy(&l->news);
    pthread_mutex_destroy(&l->lock);
    OPENSSL_cleanse(l, sizeof *l);
    free(l);
}

/* Signals are the main thread's business. */
static bool start(struct logins *l)
{
    sigset_t all, before;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&l->thread, NULL, run, l);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0;
}

struct logins *logins_new(const struct config *config, struct bytes secret,
                          char why[static 256])
{
    static const char label[] = "leat: users that do not exist";
    struct logins *l = must_zalloc(sizeof *l);

    sign(secret.data, secret.len, label, sizeof label - 1, l->secret);
    CHECK(getrandom(l->key, sizeof l->key, 0) == sizeof l->key);

    pthread_cond_init(&l->news, NULL);
    pthread_mutex_init(&l->lock, NULL);
    STAILQ_INIT(&l->queue);
    if (!take_tokens(l, config, why)) {
        release(l);
        return NULL;
    }
    if (!start(l)) {
        snprintf(why, 256, "cannot start a thread to check passwords");
        release(l);
        return NULL;
    }
    return l;
}

bool logins_open(struct logins **out, const struct config *config,
                 const struct secret *secret, struct uuid directory)
{
    const struct bytes shared = {secret->bytes, secret->len};
    char why[256];

    *out = NULL;
    if (listener_number_anywhere(config, CONFIG_LOGIN) == 0)
        return true;
    *out = logins_new(
        config, shared.len > 0 ? shared : (struct bytes){directory.id, UUID_BYTES}, why);
    if (*out == NULL)
        SAY(ERROR, "broker.start", why);
    return *out != NULL;
}

void logins_free(struct logins *l)
{
    if (l == NULL)
        return;
    pthread_mutex_lock(&l->lock);
    l->stopping = true;
    pthread_cond_signal(&l->news);
    pthread_mutex_unlock(&l->lock);
    pthread_join(l->thread, NULL);
    release(l);
}
