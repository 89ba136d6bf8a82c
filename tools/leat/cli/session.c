/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/session.h"

#include "tools/leat/cli/password.h"
#include "tools/leat/cli/profile.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cli/reach.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/units.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SETTINGS_MAX = 64 };

struct setting {
    char *key;
    char *value;
    const char *origin;
    bool override_shown;
};

struct session {
    const struct output *output;
    const char
        *named_profile; /* by -P or LEAT_PROFILE, for a command that uses brokers */
    bool is_read_only;
    struct setting settings[SETTINGS_MAX];
    unsigned count;
    int64_t timeout_ms;
    bool timeout_given;
    uint64_t done; /* and when it was less */
    int64_t done_ms;
    struct reach reach;
    bool watched; /* by the reach, or it was */
    leat_client *client;
};

static volatile sig_atomic_t interrupted;
static void (*on_interrupt)(void);

static const struct setting *session_find(const struct session *s, const char *key)
{
    for (unsigned n = 0; n < s->count; n++)
        if (strcmp(s->settings[n].key, key) == 0)
            return &s->settings[n];
    return NULL;
}

/* The first origin that sets a key wins. */
static void set(struct session *s, const char *key, const char *value, const char *origin)
{
    if (session_find(s, key) == NULL && s->count < SETTINGS_MAX)
        s->settings[s->count++] =
            (struct setting){strdup(key), strdup(value), origin, false};
}

static void set_from_profile(void *to, const char *key, const char *value)
{
    struct session *s = to;
    const struct setting *earlier = session_find(s, key);

    if (s->named_profile != NULL && earlier != NULL &&
        strcmp(earlier->origin, "LEAT_BROKERS") == 0 &&
        strcmp(earlier->value, value) != 0)
        print_error(
            "leat: LEAT_BROKERS (%s) is used instead of the brokers of profile %s (%s); "
            "unset it to use those",
            earlier->value, s->named_profile, value);
    set(s, key, value, "profile");
}

static const char *get(const struct session *s, const char *key)
{
    const struct setting *setting = session_find(s, key);

    return setting != NULL ? setting->value : NULL;
}

static int set_from_flags(struct session *s, const struct invocation *i)
{
    if (flag_given(i, "brokers"))
        set(s, "bootstrap.servers", flag_text(i, "brokers", NULL), "flag");
    if (flag_given(i, "timeout"))
        set(s, "timeout", flag_text(i, "timeout", NULL), "flag");
    for (unsigned n = 0; flag_nth(i, "set", n) != NULL; n++) {
        const char *pair = flag_nth(i, "set", n);
        const char *equals = strchr(pair, '=');
        char key[128];

        if (equals == NULL || equals == pair || equals - pair >= (ptrdiff_t)sizeof key)
            return fail(i->output, EXIT_USAGE, "-X %s: write key=value", pair);
        snprintf(key, sizeof key, "%.*s", (int)(equals - pair), pair);
        if (get(s, key) != NULL && strcmp(get(s, key), equals + 1) != 0)
            say(i->output, "leat: -X %s is ignored: a flag or an earlier -X sets it",
                key);
        set(s, key, equals + 1, "-X");
    }
    return EXIT_DONE;
}

static void set_from_environment(struct session *s)
{
    if (getenv("LEAT_BROKERS") != NULL)
        set(s, "bootstrap.servers", getenv("LEAT_BROKERS"), "LEAT_BROKERS");
    if (getenv("LEAT_TIMEOUT") != NULL)
        set(s, "timeout", getenv("LEAT_TIMEOUT"), "LEAT_TIMEOUT");
}

/* Without its profile a command would go to the built-in address, which may be another
 * cluster. One that needs no broker, or was given an address, can do without. */
static bool session_needs_profile(const struct session *s, const struct invocation *i)
{
    return strcmp(i->command->noun, "profile") == 0 ||
           (!i->command->offline && get(s, "bootstrap.servers") == NULL);
}

int session_open(struct session **out, struct invocation *i)
{
    struct session *s = calloc(1, sizeof *s);
    const char *profile = flag_text(i, "profile", getenv("LEAT_PROFILE"));
    int code;

    if (s == NULL)
        return fail(i->output, EXIT_REFUSED, "out of memory");
    s->output = i->output;
    s->named_profile = i->command->offline ? NULL : profile;
    s->is_read_only =
        !(i->command->changes & CHANGES_CLUSTER) || flag_given(i, "dry-run");
    code = set_from_flags(s, i);
    if (code == EXIT_DONE) {
        set_from_environment(s);
        if (profile != NULL
                ? strcmp(profile, NO_PROFILE) != 0
                : session_needs_profile(s, i) || profile_is_readable(i->output))
            code = profile_each(i->output, profile, set_from_profile, s);
    }
    if (code != EXIT_DONE) {
        session_close(s);
        return code;
    }
    s->timeout_given = get(s, "timeout") != NULL;
    set(s, "bootstrap.servers", "127.0.0.1:9092", "built-in");
    set(s, "timeout", "10s", "built-in");
    set(s, "client.id", "leat", "built-in");
    if (!parse_duration(get(s, "timeout"), &s->timeout_ms) || s->timeout_ms < 1 ||
        s->timeout_ms > 3600000) {
        code = fail(i->output, EXIT_USAGE, "timeout '%s': " DURATION_FORM,
                    get(s, "timeout"));
        session_close(s);
        return code;
    }
    reach_init(&s->reach, s->output, s->timeout_ms);
    *out = s;
    return EXIT_DONE;
}

void session_close(struct session *s)
{
    if (s->client != NULL) {
        reach_end(&s->reach);
        if (leat_client_close(s->client, 2000) == LEAT_E_TIMED_OUT)
            return; /* its thread may still speak to the reach */
    }
    for (unsigned n = 0; n < s->count; n++) {
        free(s->settings[n].key);
        free(s->settings[n].value);
    }
    free(s);
}

static bool is_set(const struct session *s, const char *key)
{
    const char *value = get(s, key);

    return value != NULL && value[0] != '\0';
}

/* A user without a password is asked for it, once. */
static void complete_login(struct session *s)
{
    const char *protocol = get(s, "security.protocol");
    char password[PASSWORD_MAX + 1];

    if (protocol == NULL || strncasecmp(protocol, "sasl", 4) != 0 ||
        !is_set(s, "sasl.username") || get(s, "sasl.password") != NULL)
        return;
    if (password_ask(get(s, "sasl.username"), password))
        set(s, "sasl.password", password, "prompt");
    explicit_bzero(password, sizeof password);
}

/* Those of the tool; the others are the library's. With group.id, every consumer of the
 * tool would commit for that group. */
static bool session_owns_setting(const char *key)
{
    static const char *const keys[] = {"timeout", "group.id", "schema.registry.url",
                                       "schema.registry.basic.auth.user.info",
                                       "schema.registry.ssl.ca.location"};

    for (size_t n = 0; n < sizeof keys / sizeof *keys; n++)
        if (strcmp(key, keys[n]) == 0)
            return true;
    return false;
}

leat_conf *session_conf(struct session *s)
{
    leat_conf *conf = leat_conf_new();
    leat_error error;

    if (conf == NULL) {
        fail(s->output, EXIT_REFUSED, "out of memory");
        return NULL;
    }
    complete_login(s);
    leat_conf_log(conf, reach_hear, &s->reach);
    for (unsigned n = 0; n < s->count; n++) {
        if (session_owns_setting(s->settings[n].key))
            continue;
        if (leat_conf_set(conf, s->settings[n].key, s->settings[n].value, &error) !=
            LEAT_OK) {
            fail_error(s->output, &error);
            leat_conf_free(conf);
            return NULL;
        }
    }
    if (s->is_read_only && leat_conf_set(conf, "read.only", "true", &error) != LEAT_OK) {
        fail_error(s->output, &error);
        leat_conf_free(conf);
        return NULL;
    }
    return conf;
}

static bool setting_conflicts(const struct setting *setting, const char *key,
                              const char *value)
{
    return strcmp(setting->key, key) == 0 && strcmp(setting->origin, "-X") == 0 &&
           strcmp(setting->value, value) != 0;
}

bool session_set_differs(const struct session *s, const char *key, const char *value)
{
    for (unsigned n = 0; n < s->count; n++)
        if (setting_conflicts(&s->settings[n], key, value))
            return true;
    return false;
}

int session_override(struct session *s, leat_conf *conf, const char *key,
                     const char *value, leat_error *error)
{
    for (struct setting *at = s->settings; at < s->settings + s->count; at++) {
        if (at->override_shown || !setting_conflicts(at, key, value))
            continue;
        say(s->output, "leat: -X %s is ignored: the command's flags set it to %s", key,
            value);
        at->override_shown = true;
    }
    return leat_conf_set(conf, key, value, error);
}

void session_prefer(struct session *s, const char *key, const char *value)
{
    set(s, key, value, "built-in");
}

leat_client *session_idle_client(struct session *s)
{
    leat_error error;
    leat_conf *conf;

    if (s->client != NULL)
        return s->client;
    conf = session_conf(s);
    if (conf == NULL)
        return NULL;
    s->client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    if (s->client == NULL)
        fail_error(s->output, &error);
    return s->client;
}

leat_client *session_client(struct session *s)
{
    leat_client *client = session_idle_client(s);

    if (client != NULL && !s->watched)
        reach_begin(&s->reach, client);
    s->watched = client != NULL;
    return client;
}

static void session_ignore_log(int level, const char *message, void *arg)
{
    (void)level, (void)message, (void)arg;
}

leat_client *session_open_silent_client(struct session *s, const char *brokers)
{
    leat_conf *conf = session_conf(s);
    leat_client *client = NULL;
    leat_error error;

    if (conf == NULL)
        return NULL;
    leat_conf_log(conf, session_ignore_log, NULL);
    if (brokers == NULL ||
        leat_conf_set(conf, "bootstrap.servers", brokers, &error) == LEAT_OK)
        client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    if (client == NULL)
        fail_error(s->output, &error);
    return client;
}

int session_timeout_or(const struct session *s, int fallback_ms)
{
    return s->timeout_given ? (int)s->timeout_ms : fallback_ms;
}

int session_timeout_ms(const struct session *s)
{
    return (int)s->timeout_ms;
}

int session_patience_ms(const struct session *s)
{
    enum { USUAL_MS = 120000 };

    return session_timeout_or(s, USUAL_MS);
}

bool session_goes_on(const struct invocation *i, unsigned next, int code,
                     int64_t began_ms)
{
    if (code == EXIT_DONE || next >= i->argument_count ||
        monotonic_ms() - began_ms < i->session->timeout_ms)
        return true;
    say(i->output, "leat: timed out; not tried: %s%s", i->arguments[next],
        next + 1 < i->argument_count ? " and the rest" : "");
    return false;
}

bool session_has_patience(struct session *s, uint64_t done)
{
    int64_t now = monotonic_ms();

    /* Before anybody has answered it is the reach that ends the command. */
    if (s->done_ms == 0 || done != s->done || !reach_is_answered(&s->reach))
        s->done_ms = now;
    s->done = done;
    if (!s->timeout_given || now - s->done_ms < s->timeout_ms)
        return true;
    fail(s->output, EXIT_UNREACHABLE,
         "brokers respond, but the command made no progress for %s: see 'leat cluster "
         "status'",
         get(s, "timeout"));
    return false;
}

const char *session_brokers(const struct session *s)
{
    return get(s, "bootstrap.servers");
}

const char *session_cluster(const struct session *s,
                            char out[static SESSION_CLUSTER_BYTES])
{
    const struct setting *brokers = session_find(s, "bootstrap.servers");
    const char *origin = brokers->origin;

    snprintf(out, SESSION_CLUSTER_BYTES, "the cluster at %.300s (%s%s)", brokers->value,
             strcmp(origin, "built-in") == 0 ? "" : "from ",
             strcmp(origin, "flag") == 0      ? "-b"
             : strcmp(origin, "profile") == 0 ? "the profile"
                                              : origin);
    return out;
}

const char *session_setting(const struct session *s, const char *key)
{
    return get(s, key);
}

void session_each(const struct session *s,
                  void (*each)(void *to, const char *key, const char *value,
                               const char *origin),
                  void *to)
{
    for (unsigned n = 0; n < s->count; n++)
        each(to, s->settings[n].key, s->settings[n].value, s->settings[n].origin);
}

static void on_signal(int signal_number)
{
    (void)signal_number;
    if (interrupted)
        _exit(EXIT_INTERRUPTED);
    interrupted = 1;
    if (on_interrupt != NULL)
        on_interrupt();
}

void session_on_interrupt(void (*wake)(void))
{
    struct sigaction action = {.sa_handler = on_signal};

    on_interrupt = wake;
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

bool session_interrupted(void)
{
    return interrupted != 0;
}
