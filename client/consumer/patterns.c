/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/patterns.h"

#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>

enum { LOOK_AGAIN_MS = 5000 };

bool is_pattern(const char *topic)
{
    return topic[0] == '^';
}

/* ---- names ---- */

static void names_free(char **names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        free(names[i]);
    free(names);
}

static bool matches(const struct patterns *p, const char *name)
{
    for (size_t i = 0; i < p->count; i++)
        if (regexec(&p->regexes[i], name, 0, NULL, 0) == 0)
            return true;
    return false;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* False without memory. */
static bool names_read(const struct patterns *p, const Leat__MetadataResponse *m,
                       char ***out, size_t *out_count)
{
    char **names = calloc(m->n_topics + 1, sizeof *names);
    size_t n = 0;

    if (!names)
        return false;
    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__TopicInfo *t = m->topics[i];

        if (t->error || t->internal || !matches(p, t->name))
            continue;
        names[n] = strdup(t->name);
        if (!names[n]) {
            names_free(names, n);
            return false;
        }
        n++;
    }
    qsort(names, n, sizeof *names, by_name);
    *out = names;
    *out_count = n;
    return true;
}

static bool is_same(char *const *a, size_t a_count, char *const *b, size_t b_count)
{
    if (a_count != b_count)
        return false;
    for (size_t i = 0; i < a_count; i++)
        if (strcmp(a[i], b[i]) != 0)
            return false;
    return true;
}

/* With the next metadata. */
static void try_again(struct patterns *p)
{
    p->known = false;
    cluster_refresh(p->cluster);
}

static void on_names(struct call *call, const struct answer *answer)
{
    struct patterns *p = container_of(call, struct patterns, call);
    char **before = p->names;
    const size_t count_before = p->name_count;
    bool changed = !p->known;

    if (answer->status)
        p->failed(p, answer->status, answer->text);
    if (answer->status || !names_read(p, (const Leat__MetadataResponse *)answer->message,
                                      &p->names, &p->name_count)) {
        try_again(p);
        return;
    }
    p->known = true;
    changed = changed || !is_same(before, count_before, p->names, p->name_count);
    names_free(before, count_before);
    if (changed && p->matched(p))
        try_again(p);
}

/* Metadata that are new because something fails come often. */
static int64_t pause_ms(const struct patterns *p)
{
    const int64_t age_ms = conf_number(p->cluster->conf, CONF_METADATA_MAX_AGE);

    return age_ms < LOOK_AGAIN_MS ? age_ms : LOOK_AGAIN_MS;
}

void patterns_look(struct patterns *p)
{
    Leat__MetadataRequest m = LEAT__METADATA_REQUEST__INIT;
    const int64_t now_ms = engine_now_ms();

    if (p->count == 0 || call_is_active(&p->call) ||
        (p->known && now_ms < p->asked_ms + pause_ms(p)))
        return;
    p->asked_ms = now_ms;
    m.all_topics = true;
    p->call.target = CALL_ANY;
    p->call.repeat = true;
    if (call_start(&p->call, RPC_METADATA, &m.base,
                   now_ms + conf_number(p->cluster->conf, CONF_REQUEST_TIMEOUT)))
        cluster_refresh(p->cluster);
}

/* ---- patterns ---- */

/* What \d and its kin mean inside brackets, among the characters of topic names. */
static const char *pattern_class(char letter)
{
    switch (letter) {
    case 'd': return "[:digit:]";
    case 'D': return "[:alpha:][:punct:]";
    case 'w': return "_[:alnum:]";
    case 'W': return "[.-.][...]";
    case 's': return "[:space:]";
    case 'S': return "[:graph:]";
    default: return NULL;
    }
}

/* Copies a bracket expression; returns what follows it. */
static const char *pattern_put_brackets(struct writer *w, const char *at)
{
    size_t len = 1 + (at[1] == '^');

    len += at[len] == ']';
    write_bytes(w, at, len);
    for (at += len; *at != '\0' && *at != ']'; at += len) {
        const char *class = *at == '\\' ? pattern_class(at[1]) : NULL;
        const char *end = *at == '[' && at[1] != '\0' && strchr(":.=", at[1]) != NULL
                              ? strstr(at + 2, (const char[]){at[1], ']', '\0'})
                              : NULL;

        if (class != NULL) {
            len = 2 + (at[2] == '-'); /* which is no range there */
            write_format(w, "%s%s", class, len > 2 ? "[.-.]" : "");
        } else {
            len = end != NULL ? (size_t)(end - at) + 2 : 1;
            write_bytes(w, at, len);
        }
    }
    return at;
}

/* As regcomp. POSIX has no \d, and would take it for the letter. */
static int pattern_compile(regex_t *regex, const char *at)
{
    struct writer w = writer_growing();
    int failed;

    while (*at != '\0') {
        const size_t len = *at == '\\' && at[1] != '\0' ? 2 : 1;

        if (*at == '[') {
            at = pattern_put_brackets(&w, at);
            continue;
        }
        if (len == 2 && pattern_class(at[1]) != NULL)
            write_format(&w, "[%s]", pattern_class(at[1]));
        else
            write_bytes(&w, at, len);
        at += len;
    }
    write_u8(&w, 0);
    failed = w.failed ? REG_ESPACE
                      : regcomp(regex, (const char *)w.data, REG_EXTENDED | REG_NOSUB);
    writer_release(&w);
    return failed;
}

enum status pattern_check(const char *pattern, char *why, size_t why_size)
{
    regex_t regex = {0};
    const int failed = pattern_compile(&regex, pattern);

    if (failed)
        regerror(failed, &regex, why, why_size);
    else
        regfree(&regex);
    return !failed                ? STATUS_OK
           : failed == REG_ESPACE ? STATUS_NO_MEMORY
                                  : STATUS_INVALID_ARGUMENT;
}

enum status patterns_add(struct patterns *p, const char *pattern)
{
    regex_t *grown = realloc(p->regexes, (p->count + 1) * sizeof *grown);

    if (!grown)
        return STATUS_NO_MEMORY;
    p->regexes = grown;
    if (pattern_compile(&grown[p->count], pattern))
        return STATUS_NO_MEMORY;
    p->count++;
    return STATUS_OK;
}

void patterns_clear(struct patterns *p)
{
    call_cancel(&p->call);
    for (size_t i = 0; i < p->count; i++)
        regfree(&p->regexes[i]);
    free(p->regexes);
    names_free(p->names, p->name_count);
    p->regexes = NULL;
    p->names = NULL;
    p->count = p->name_count = 0;
    p->known = false;
}

enum status patterns_init(struct patterns *p, struct cluster *cluster,
                          enum status (*matched)(struct patterns *p))
{
    *p = (struct patterns){.cluster = cluster, .matched = matched};
    return call_init(&p->call, cluster, on_names);
}

void patterns_release(struct patterns *p)
{
    patterns_clear(p);
    call_release(&p->call);
}
