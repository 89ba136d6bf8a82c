/* SPDX-License-Identifier: Apache-2.0
 *
 * The candidates that the completion scripts ask for:
 *
 *     leat __complete bash -- BEFORE AFTER PART   the line around the cursor, and the end
 *                                                 of BEFORE that bash will replace
 *     leat __complete zsh|fish -- N WORD...       the words after "leat"; N, from 0, is
 *                                                 the one at the cursor
 *
 * The answer is "words" or "files" and then the candidates, each ended by a NUL. Those
 * for bash are filtered and quoted; zsh and fish do both themselves. */
#include "proto/base/memory.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/shell_words.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/word_role.h"
#include "tools/leat/commands.h"
#include "tools/leat/output/screen.h"
#include "proto/base/bytes.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BROKER_WAIT_MS = 1000, BROKER_CHECK_MS = 20 };

enum completion_style {
    STYLE_BASH,
    STYLE_WORDS,
    STYLE_LINES, /* for the bash script of earlier releases, which expands each name */
};

struct completion {
    enum completion_style style;
    struct word_role role;
    const char *typed;      /* the word at the cursor */
    const char *name_start; /* between the flag and a name: "group:" or "" */
    size_t kept_len;        /* bash replaces only the rest of `typed` */
    enum shell_quote quote; /* open where that rest begins */
    bool is_answered;
};

/* ---- candidates ---- */

static bool completion_is_plain(const char *name)
{
    return name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                             "0123456789._-:@%+,/=")] == '\0';
}

/* Shells list candidates on the terminal, and not all of them escape every control
 * character. */
static bool completion_is_printable(const char *name)
{
    const size_t len = strlen(name);
    uint32_t character;

    for (size_t at = 0, n; at < len; at += n) {
        n = bytes_character((const unsigned char *)name + at, len - at, &character);
        if (n == 0 || screen_obeys(character))
            return false;
    }
    return true;
}

/* Inside quotes, readline takes a quote mark at the start of a candidate for the opening
 * one, and one at its end for the closing one. */
static void completion_write_for_bash(const struct completion *c, const char *rest)
{
    const char mark = c->quote == QUOTE_DOUBLE ? '"' : '\'';
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    if (to == NULL)
        return;
    shell_write_quoted(to, rest, c->quote);
    if (fclose(to) == 0) {
        if (c->quote != QUOTE_NONE && text[0] == mark)
            putchar(mark);
        fputs(text, stdout);
        if (c->quote != QUOTE_NONE && len > 0 && text[len - 1] == mark)
            putchar(mark);
        putchar('\0');
    }
    free(text);
}

static void completion_offer(const struct completion *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void completion_offer(const struct completion *c, const char *format, ...)
{
    char *value = NULL, *word = NULL;
    va_list args;
    int len;

    va_start(args, format);
    len = vasprintf(&value, format, args);
    va_end(args);
    if (len < 0)
        return;
    if (completion_is_printable(value) &&
        (value[0] != '-' || c->role.allows_dash || c->role.kind == ROLE_FLAG) &&
        asprintf(&word, "%.*s%s", (int)c->role.flag_len, c->typed, value) >= 0) {
        if (c->style == STYLE_WORDS)
            fwrite(word, 1, strlen(word) + 1, stdout);
        else if (c->style == STYLE_LINES && completion_is_plain(word))
            puts(word);
        else if (c->style == STYLE_BASH && strncmp(word, c->typed, strlen(c->typed)) == 0)
            completion_write_for_bash(c, word + c->kept_len);
        free(word);
    }
    free(value);
}

/* ---- from the command table ---- */

static void completion_offer_commands(const struct completion *c)
{
    const char *last = "";

    for (const struct command *row = commands; row->noun != NULL; row++) {
        if (c->role.kind == ROLE_NOUN && row->noun[0] != '_' &&
            strcmp(row->noun, last) != 0)
            completion_offer(c, "%s", row->noun);
        if (c->role.kind == ROLE_VERB && row->verb != NULL &&
            strcmp(row->noun, c->role.noun) == 0)
            completion_offer(c, "%s", row->verb);
        last = row->noun;
    }
}

static void completion_offer_flags(const struct completion *c, const struct flag *flags)
{
    for (const struct flag *f = flags; f != NULL && f->name != NULL; f++)
        completion_offer(c, "--%s", f->name);
}

/* Choices in capitals stand for values. */
static void completion_offer_choices(const struct completion *c)
{
    for (const char *at = c->role.choices; *at != '\0'; at += *at == '|') {
        const size_t len = strcspn(at, "|");

        if (*at >= 'a' && *at <= 'z')
            completion_offer(c, "%.*s", (int)len, at);
        at += len;
    }
}

/* ---- from a broker ---- */

static void completion_on_names(int code, leat_reply *reply, const leat_error *error,
                                void *arg)
{
    struct completion *c = arg;
    const char *last = "";

    (void)code, (void)error;
    c->is_answered = true;
    for (size_t at = 0; at < leat_reply_len(reply); at++) {
        const leat_user_row *user = leat_reply_user(reply, at);
        const leat_group_row *group = leat_reply_group(reply, at);
        const leat_partition_row *p = leat_reply_partition(reply, at);
        const leat_transaction_row *t = leat_reply_transaction(reply, at);
        const leat_mqtt_session_row *s = leat_reply_mqtt_session(reply, at);
        const char *name = user != NULL    ? user->user
                           : group != NULL ? group->group
                           : t != NULL     ? t->transactional_id
                           : s != NULL     ? s->client_id
                                           : p->topic;

        if (c->role.kind == ROLE_PARTITION)
            completion_offer(c, "%s/%d", name, p->partition);
        else if (strcmp(name, last) != 0)
            completion_offer(c, "%s%s", c->name_start, name);
        last = name;
    }
}

/* Every address has failed, and is only waiting for its next attempt. */
static bool completion_has_no_broker(leat_client *client)
{
    const leat_connection_row *row;
    leat_reply *reply;
    bool have_all_failed = true;

    if (leat_connections_describe(client, &reply, NULL) != LEAT_OK)
        return true;
    for (size_t at = 0; (row = leat_reply_connection(reply, at)) != NULL; at++)
        have_all_failed = have_all_failed && row->failure[0] != '\0' &&
                          strcmp(row->state, "ready") != 0;
    leat_reply_free(reply);
    return have_all_failed;
}

static void completion_request_names(struct completion *c, leat_client *client)
{
    leat_reply *unused;
    leat_client *async = leat_async(client, completion_on_names, c);
    const int code =
        c->role.kind == ROLE_USER
            ? leat_users_describe(async, NULL, 0, &unused, BROKER_WAIT_MS, NULL)
        : c->role.kind == ROLE_TRANSACTION
            ? leat_transactions_list(async, true, &unused, BROKER_WAIT_MS, NULL)
        : c->role.kind == ROLE_MQTT_CLIENT
            ? leat_mqtt_sessions_list(async, &unused, BROKER_WAIT_MS, NULL)
        : c->role.kind == ROLE_GROUP
            ? leat_groups_list(async, &unused, BROKER_WAIT_MS, NULL)
            : leat_topics_describe(async, NULL, 0, false, false, &unused, BROKER_WAIT_MS,
                                   NULL);

    while (code == LEAT_OK && !c->is_answered && !completion_has_no_broker(client))
        leat_client_wait(client, BROKER_CHECK_MS);
}

/* Shells hand over `-b "$BROKERS"` unexpanded. An exported variable is looked up. */
static const char *completion_expand(const char *value)
{
    char name[128];
    size_t braces;

    if (value == NULL || value[0] != '$')
        return value;
    braces = value[1] == '{';
    snprintf(name, sizeof name, "%.*s", (int)strcspn(value + 1 + braces, "}"),
             value + 1 + braces);
    return getenv(name) != NULL ? getenv(name) : "";
}

/* `line` has the global flags of the line that is being completed. */
static void completion_offer_names(struct completion *c, const struct invocation *line)
{
    struct output quiet = {.quiet = true};
    struct invocation *i = must_alloc(sizeof *i);
    leat_client *client;

    *i = *line;
    i->output = &quiet;
    for (unsigned n = 0; n < i->flag_count; n++)
        i->flags[n].value = completion_expand(i->flags[n].value);
    if (session_open(&i->session, i) == EXIT_DONE) {
        client = session_open_silent_client(i->session, NULL);
        if (client != NULL) {
            completion_request_names(c, client);
            leat_client_close(client, BROKER_CHECK_MS);
        }
        session_close(i->session);
    }
    free(i);
}

static void completion_offer_resources(struct completion *c,
                                       const struct invocation *line)
{
    static const char group_start[] = "group:";

    if (strncmp(c->typed + c->role.flag_len, group_start, strlen(group_start)) == 0) {
        c->role.kind = ROLE_GROUP;
        c->name_start = group_start;
    } else {
        completion_offer(c, "cluster");
    }
    completion_offer_names(c, line);
}

/* ---- the request ---- */

static void completion_answer(struct completion *c, struct invocation *i,
                              char *const *words, size_t count, size_t current)
{
    i->flag_count = 0;
    c->role = word_role_find(&grammar, words, count, current, i);
    c->typed = words[current];
    fwrite(c->role.kind == ROLE_FILE ? "files" : "words", 1, sizeof "words", stdout);
    switch (c->role.kind) {
    case ROLE_NOTHING:
    case ROLE_FILE: break;
    case ROLE_NOUN:
    case ROLE_VERB: completion_offer_commands(c); break;
    case ROLE_FLAG:
        completion_offer_flags(c,
                               c->role.command != NULL ? c->role.command->flags : NULL);
        completion_offer_flags(c, global_flags);
        break;
    case ROLE_CHOICE: completion_offer_choices(c); break;
    case ROLE_RESOURCE: completion_offer_resources(c, i); break;
    case ROLE_TOPIC:
    case ROLE_PARTITION:
    case ROLE_GROUP:
    case ROLE_TRANSACTION:
    case ROLE_MQTT_CLIENT:
    case ROLE_USER: completion_offer_names(c, i); break;
    }
}

static void completion_answer_bash(struct completion *c, struct invocation *i)
{
    const char *before = i->arguments[1], *after = i->arguments[2];
    const size_t len = strlen(before), part_len = strlen(i->arguments[3]);
    struct shell_words typed, kept, all;
    char *line;

    if (part_len > len || asprintf(&line, "%s%s", before, after) < 0)
        return;
    shell_words_split(&typed, before, len);
    shell_words_split(&kept, before, len - part_len);
    shell_words_split(&all, line, strlen(line));
    if (typed.count > 1 && kept.count == typed.count) {
        const size_t current = typed.count - 1;
        /* With the cursor between two words, the current one is not in `all`. */
        const size_t next =
            current + (typed.words[current][0] != '\0' || typed.open_quote != QUOTE_NONE);
        char **words = must_alloc((all.count + 1) * sizeof *words);
        size_t count = 0;

        for (size_t at = 1; at <= current; at++)
            words[count++] = typed.words[at];
        for (size_t at = next; at < all.count; at++)
            words[count++] = all.words[at];
        c->kept_len = strnlen(typed.words[current], strlen(kept.words[current]));
        c->quote = kept.open_quote;
        completion_answer(c, i, words, count, current - 1);
        free((void *)words);
    }
    shell_words_release(&all);
    shell_words_release(&kept);
    shell_words_release(&typed);
    free(line);
}

int run_complete(struct invocation *i)
{
    const char *what = i->arguments[0];
    const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    struct completion c = {.style = STYLE_LINES, .typed = "", .name_start = ""};
    int64_t current;

    /* No message reaches the prompt, and without a terminal no password is asked for. */
    if (nowhere < 0 || dup2(nowhere, STDERR_FILENO) < 0)
        return EXIT_REFUSED;
    close(nowhere);
    if (i->argument_count == 1) {
        c.role.kind = strcmp(what, "users") == 0    ? ROLE_USER
                      : strcmp(what, "groups") == 0 ? ROLE_GROUP
                                                    : ROLE_TOPIC;
        completion_offer_names(&c, i);
    } else if (strcmp(what, "bash") == 0 && i->argument_count == 4) {
        c.style = STYLE_BASH;
        completion_answer_bash(&c, i);
    } else if (parse_number(i->arguments[1], 0, (int64_t)i->argument_count - 3,
                            &current)) {
        c.style = STYLE_WORDS;
        completion_answer(&c, i, (char *const *)i->arguments + 2, i->argument_count - 2,
                          (size_t)current);
    }
    return EXIT_DONE;
}
