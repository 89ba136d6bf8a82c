/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/word_role.h"

#include <stdio.h>
#include <string.h>

/* The words that were read so far. */
struct word_scan {
    const struct grammar *grammar;
    const char *noun;
    const struct command *command;
    const char *first_argument;
    unsigned argument_count;
    bool flags_are_over;
};

/* ---- from the help's notation to a role ---- */

static bool word_is(const char *text, const char *word)
{
    return text != NULL && strcmp(text, word) == 0;
}

/* `notation`: "TOPIC...", "[GROUP]", "text|json|tsv", up to a blank. */
static void word_role_classify(struct word_role *role, const char *notation,
                               const char *typed)
{
    static const struct {
        const char *name;
        enum word_kind kind;
    } kinds[] = {
        {"TOPIC/P", ROLE_PARTITION}, {"TOPIC", ROLE_TOPIC},
        {"GROUP", ROLE_GROUP},       {"USER", ROLE_USER},
        {"RESOURCE", ROLE_RESOURCE}, {"PATH", ROLE_FILE},
        {"DIR", ROLE_FILE},          {"DATADIR", ROLE_FILE},
        {"NOUN", ROLE_NOUN},         {"TRANSACTION", ROLE_TRANSACTION},
        {"VERB", ROLE_VERB},         {"CLIENT_ID", ROLE_MQTT_CLIENT},
    };
    const char *name = notation + strspn(notation, "[");
    const size_t len = strcspn(name, " []."), choices_len = strcspn(name, " ]");

    for (size_t n = 0; n < sizeof kinds / sizeof kinds[0]; n++)
        if (strlen(kinds[n].name) == len && strncmp(name, kinds[n].name, len) == 0)
            role->kind = kinds[n].kind;
    if (strncmp(name, "TOPIC[/P]", 9) == 0 && strchr(typed, '/') != NULL)
        role->kind = ROLE_PARTITION;
    if (strncmp(name, "GLOB", 4) == 0)
        role->kind = word_is(role->noun, "topic")   ? ROLE_TOPIC
                     : word_is(role->noun, "group") ? ROLE_GROUP
                                                    : ROLE_NOTHING;
    if (memchr(name, '|', choices_len) != NULL || (name[0] >= 'a' && name[0] <= 'z')) {
        role->kind = ROLE_CHOICE;
        snprintf(role->choices, sizeof role->choices, "%.*s", (int)choices_len, name);
    }
}

/* The last notation stands for all further arguments. */
static void word_role_of_argument(struct word_role *role, const struct word_scan *s,
                                  const char *typed)
{
    const char *notation = s->command->arguments;

    if (s->argument_count >= s->command->arguments_max)
        return;
    for (unsigned n = 0; n < s->argument_count && strchr(notation, ' ') != NULL; n++)
        notation = strchr(notation, ' ') + 1;
    word_role_classify(role, notation, typed);
    if (role->kind == ROLE_VERB)
        role->noun = s->first_argument;
    /* These take a name that does not exist yet. */
    if (word_is(s->command->verb, "create") ||
        (word_is(s->noun, "user") && word_is(s->command->verb, "add")))
        role->kind = ROLE_NOTHING;
}

/* ---- reading the line ---- */

static const struct flag *word_scan_lookup(const struct word_scan *s, char letter,
                                           const char *name, size_t len)
{
    const struct flag *f =
        s->command != NULL ? flag_find(s->command->flags, letter, name, len) : NULL;

    return f != NULL ? f : flag_find(s->grammar->global_flags, letter, name, len);
}

/* The flag in `word` that takes a value, if any. `*value` is NULL if that is the next
 * word. */
static const struct flag *word_scan_flag(const struct word_scan *s, const char *word,
                                         const char **value)
{
    const struct flag *f = NULL;

    if (word[1] == '-') {
        const size_t len = strcspn(word + 2, "=");

        f = word_scan_lookup(s, 0, word + 2, len);
        *value = word[2 + len] == '=' ? word + 3 + len : NULL;
        return f != NULL && f->argument != NULL ? f : NULL;
    }
    for (word++; *word != '\0' && (f = word_scan_lookup(s, *word, NULL, 0)); word++)
        if (f->argument != NULL) {
            *value = word[1] != '\0' ? word + 1 : NULL;
            return f;
        }
    return NULL;
}

static void word_scan_take(struct word_scan *s, const char *word)
{
    const bool is_noun = s->noun == NULL;

    if (s->command != NULL) {
        if (s->argument_count++ == 0)
            s->first_argument = word;
        return;
    }
    if (is_noun)
        s->noun = word;
    for (const struct command *c = s->grammar->commands; c->noun != NULL; c++)
        if (strcmp(c->noun, s->noun) == 0 &&
            (is_noun ? c->verb == NULL : word_is(c->verb, word)))
            s->command = c;
}

static void word_scan_keep(const struct word_scan *s, const struct flag *f,
                           const char *value, struct invocation *line)
{
    if (line->flag_count == FLAGS_MAX ||
        flag_find(s->grammar->global_flags, 0, f->name, strlen(f->name)) != f)
        return;
    line->flags[line->flag_count].flag = f;
    line->flags[line->flag_count++].value = value;
}

/* `pending`: the flag before the word, if it still needs its value. */
static struct word_role word_role_at(const struct word_scan *s, const char *word,
                                     const struct flag *pending)
{
    struct word_role role = {.noun = s->noun,
                             .command = s->command,
                             .allows_dash = pending != NULL || s->flags_are_over};
    const char *value = NULL;

    if (pending != NULL) {
        word_role_classify(&role, pending->argument, word);
    } else if (word[0] == '-' && !s->flags_are_over) {
        const struct flag *f = word_scan_flag(s, word, &value);

        role.kind = f == NULL || value == NULL ? ROLE_FLAG : ROLE_NOTHING;
        if (role.kind == ROLE_FLAG)
            return role;
        role.flag_len = (size_t)(value - word);
        role.allows_dash = true;
        word_role_classify(&role, f->argument, value);
    } else if (s->command != NULL) {
        word_role_of_argument(&role, s, word);
    } else {
        role.kind = s->noun == NULL ? ROLE_NOUN : ROLE_VERB;
    }
    return role;
}

struct word_role word_role_find(const struct grammar *g, char *const *words, size_t count,
                                size_t current, struct invocation *line)
{
    struct word_scan s = {.grammar = g};
    struct word_role role = {0};
    const struct flag *pending = NULL;

    for (size_t at = 0; at < count; at++) {
        const char *word = words[at], *value = word;
        const struct flag *f = pending;

        if (at == current)
            role = word_role_at(&s, word, pending);
        if (pending == NULL && !s.flags_are_over && strcmp(word, "--") == 0)
            s.flags_are_over = at != current;
        else if (pending == NULL && !s.flags_are_over && word[0] == '-')
            f = word_scan_flag(&s, word, &value);
        else if (pending == NULL)
            word_scan_take(&s, word);
        pending = f != NULL && value == NULL ? f : NULL;
        if (f != NULL && value != NULL && at != current)
            word_scan_keep(&s, f, value, line);
    }
    return role;
}
