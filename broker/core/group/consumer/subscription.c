/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/consumer/subscription.h"

#include "broker/core/group/consumer/topic_pattern.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/settings/choices.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/name.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RECHECK_MS = 10000, /* so that changed ACLs count */
    UNUSED_MS = 120000,
};

THRESHOLD(SLICE_STEPS, 20000, 1);
THRESHOLD(SPARE_PATTERNS, 16, 1); /* kept beyond one for each member */

struct pattern_scan {
    char *text;
    struct topic_pattern *pattern;
    int64_t used_ms;
    struct topic_names matches; /* by the last complete scan, */
    uint64_t version; /* which began at this topics_version; 0: there was none */

    /* The scan under way. */
    uint64_t scan_version; /* 0: there is none */
    uint64_t image_version;
    size_t position;
    struct topic_names found;
    size_t capacity;
    bool has_warned;
};

/* ---- requests ---- */

/* Of a name that topic_name_is_valid refuses. */
static const char *subscription_topic_fault(const char *name)
{
    if (name[0] == '\0')
        return "is empty";
    if (strlen(name) > TOPIC_NAME_MAX)
        return "is longer than 249 bytes";
    return strspn(name, ".") == strlen(name) ? "is '.' or '..'"
                                             : "has a character outside [a-zA-Z0-9._-]";
}

bool subscription_admit_topics(const struct coordinator *c, struct request *r,
                               char *const *topics, size_t count)
{
    if (count > limits_topics_max(c)) {
        request_refuse(r, STATUS_TOO_MANY,
                       "the member subscribes to %zu topics, more than the cluster can "
                       "hold (topics.max); subscribe to at most %zu",
                       count, limits_topics_max(c));
        return false;
    }
    for (size_t i = 0; i < count; i++)
        if (!topic_name_is_valid(topics[i])) {
            request_refuse(r, STATUS_INVALID_TOPIC, "the name of subscribed topic %zu %s",
                           i + 1, subscription_topic_fault(topics[i]));
            return false;
        }
    return true;
}

bool subscription_admit_pattern(struct request *r, const char *pattern)
{
    struct topic_pattern *compiled;
    char why[160];

    if (pattern[0] == '\0')
        return true;
    compiled = topic_pattern_compile(pattern, why);
    if (compiled == NULL) {
        request_refuse(r, STATUS_INVALID_REGULAR_EXPRESSION,
                       "the subscription's regular expression is not valid: %s", why);
        return false;
    }
    topic_pattern_free(compiled);
    return true;
}

/* ---- scans ---- */

static void scan_begin(struct coordinator *c, struct pattern_scan *s)
{
    c->scanning += s->scan_version == 0;
    topic_names_release(&s->found);
    s->capacity = 0;
    s->position = SIZE_MAX;
    s->scan_version = c->topics_version;
    s->image_version = c->image_version;
}

static void scan_add(struct pattern_scan *s, const char *name)
{
    if (s->found.count == s->capacity) {
        s->capacity = s->capacity > 0 ? 2 * s->capacity : 8;
        s->found.items =
            (char **)must_realloc((void *)s->found.items, s->capacity * sizeof(char *));
    }
    s->found.items[s->found.count++] = must_text(name);
}

/* The walk may have met a topic twice. */
static void scan_end(struct coordinator *c, struct pattern_scan *s)
{
    struct topic_names sorted = {
        (char **)must_alloc((s->found.count + 1) * sizeof(char *)), s->found.count};

    CHECK(c->scanning > 0 && s->scan_version != 0);
    for (size_t i = 0; i < sorted.count; i++)
        sorted.items[i] = s->found.items[i];
    sorted.count = topic_names_sort(sorted.items, sorted.count);
    topic_names_release(&s->matches);
    s->matches = topic_names_copy(sorted);
    free((void *)sorted.items);
    topic_names_release(&s->found);
    s->version = s->scan_version;
    s->scan_version = 0;
    c->scanning--;
}

static void scan_warn(const struct coordinator *c, struct pattern_scan *s,
                      const char *topic)
{
    char text[400];

    if (s->has_warned)
        return;
    s->has_warned = true;
    snprintf(text, sizeof text,
             "a consumer's regular expression is too complex to be matched against topic "
             "%s, which is left out of its subscription",
             topic);
    c->o.on_log(c->o.ctx, LOG_LEVEL_WARN, "pattern_too_complex", text);
}

static void scan_slice(struct coordinator *c, struct pattern_scan *s)
{
    if (s->image_version != c->image_version) /* its position means nothing there */
        scan_begin(c, s);
    for (size_t steps = 0; steps < SLICE_STEPS; steps++) {
        const struct map_entry *entry = map_previous(&c->o.image->by_name, &s->position);
        const struct topic *topic = entry != NULL ? entry->value : NULL;

        if (topic == NULL) {
            scan_end(c, s);
            return;
        }
        if (topic_is_internal(topic))
            continue;
        switch (topic_pattern_match(s->pattern, topic->name, &steps)) {
        case PATTERN_MATCH: scan_add(s, topic->name); break;
        case PATTERN_TOO_COMPLEX: scan_warn(c, s, topic->name); break;
        case PATTERN_NO_MATCH: break;
        }
    }
}

static void scan_remove(struct coordinator *c, struct pattern_scan *s)
{
    map_remove(&c->patterns, bytes_of(s->text));
    c->scanning -= s->scan_version != 0;
    topic_names_release(&s->matches);
    topic_names_release(&s->found);
    topic_pattern_free(s->pattern);
    free(s->text);
    free(s);
}

static void scan_evict_least_recent(struct coordinator *c)
{
    struct pattern_scan *s, *oldest = NULL;

    for (size_t i = 0; (s = map_next(&c->patterns, &i)) != NULL;)
        if (oldest == NULL || s->used_ms < oldest->used_ms)
            oldest = s;
    CHECK(oldest != NULL);
    scan_remove(c, oldest);
}

/* Begins a scan if one is due; with few topics it is complete on return. NULL if this
 * broker cannot compile a pattern that another one has admitted. */
static const struct pattern_scan *scan_of(struct coordinator *c, const char *text)
{
    struct pattern_scan *s = map_get(&c->patterns, bytes_of(text));
    struct topic_pattern *pattern;
    char why[160];

    if (s == NULL) {
        pattern = topic_pattern_compile(text, why);
        if (pattern == NULL)
            return NULL;
        if (c->patterns.count >= c->groups.member_count + SPARE_PATTERNS)
            scan_evict_least_recent(c);
        s = must_zalloc(sizeof *s);
        s->text = must_text(text);
        s->pattern = pattern;
        CHECK(map_put(&c->patterns, bytes_of(s->text), s));
    }
    s->used_ms = c->replica.now.mono_ms;
    if (s->version != c->topics_version && s->scan_version == 0) {
        scan_begin(c, s);
        scan_slice(c, s);
    }
    return s;
}

/* Scans take turns, so that an expensive one does not hold up the others. */
void subscriptions_scan(struct coordinator *c)
{
    while (c->scanning > 0) {
        struct pattern_scan *s = map_next(&c->patterns, &c->next_pattern);

        if (s == NULL) {
            c->next_pattern = 0;
        } else if (s->scan_version != 0) {
            scan_slice(c, s);
            return;
        }
    }
}

void subscriptions_sweep(struct coordinator *c)
{
    struct pattern_scan *s;

    for (size_t i = 0; (s = map_next(&c->patterns, &i)) != NULL;)
        if (!c->replica.ready || c->replica.now.mono_ms - s->used_ms >= UNUSED_MS)
            scan_remove(c, s);
    if (c->patterns.count == 0) {
        map_release(&c->patterns);
        map_init(&c->patterns);
    }
}

/* ---- members ---- */

bool subscription_is_due(struct coordinator *c, const struct member *m)
{
    const struct pattern_scan *s = m->pattern[0] != '\0' ? scan_of(c, m->pattern) : NULL;

    return s != NULL && s->version != 0 &&
           (s->version != m->matched_version ||
            c->replica.now.mono_ms >= m->matched_ms + RECHECK_MS);
}

void subscription_resolve(struct operation *op, const struct member *m,
                          struct topic_names named, struct join *j)
{
    const struct pattern_scan *s;
    struct topic_names matches = {0};
    bool is_kept = false; /* of the member's topics, which include those it named */

    j->topics = named.items;
    j->topic_count = named.count;
    j->named = (struct topic_names){0};
    if (j->pattern[0] == '\0')
        return;
    s = scan_of(op->c, j->pattern);
    if (s != NULL && s->version != 0) {
        matches = s->matches;
    } else if (m != NULL && strcmp(m->pattern, j->pattern) == 0) {
        matches = member_topics(m);
        is_kept = true;
    }
    j->named = named;
    j->topics =
        (char **)operation_alloc(op, (named.count + matches.count + 1) * sizeof(char *));
    for (size_t i = 0; i < named.count; i++)
        j->topics[i] = named.items[i];
    for (size_t i = 0; i < matches.count; i++)
        if (!(is_kept && topic_names_have(m->named, matches.items[i])) &&
            permit_shows(op->request, ACL_TOPIC, bytes_of(matches.items[i])))
            j->topics[j->topic_count++] = matches.items[i];
    j->topic_count = topic_names_sort(j->topics, j->topic_count);
}

void subscription_confirm(const struct coordinator *c, struct member *m)
{
    const struct pattern_scan *s = map_get(&c->patterns, bytes_of(m->pattern));

    m->matched_version = s != NULL ? s->version : 0;
    m->matched_ms = c->replica.now.mono_ms;
}
