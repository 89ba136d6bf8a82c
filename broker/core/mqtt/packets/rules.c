/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packets/rules.h"

#include "broker/core/mqtt/packets/filter.h"
#include "proto/base/name.h"

#include <stdio.h>
#include <string.h>

struct rule {
    struct bytes filter, topic; /* topic.data NULL: it has no '=' */
};

static struct bytes rules_trim(const char *from, const char *end)
{
    while (from < end && *from == ' ')
        from++;
    while (from < end && end[-1] == ' ')
        end--;
    return (struct bytes){(const uint8_t *)from, (size_t)(end - from)};
}

/* False at the end of a list. */
static bool rules_next_item(const char **rest, struct bytes *item)
{
    const char *from = *rest + strspn(*rest, " ,");

    *rest = from + strcspn(from, ",");
    *item = rules_trim(from, *rest);
    return from < *rest;
}

/* A filter may contain '=', a topic's name not. */
static bool rules_next(const char **rest, struct rule *out)
{
    struct bytes item;
    const bool is_found = rules_next_item(rest, &item);
    const char *from = (const char *)item.data, *end = from + item.len;
    const char *equals = memrchr(from, '=', item.len);

    out->filter = rules_trim(from, equals != NULL ? equals : end);
    out->topic = equals != NULL ? rules_trim(equals + 1, end) : (struct bytes){0};
    return is_found;
}

bool mqtt_rules_check(const char *rules, char why[static 160])
{
    char topic[TOPIC_NAME_MAX + 2];
    struct rule rule;

    while (rules_next(&rules, &rule)) {
        const char *problem = NULL;

        snprintf(topic, sizeof topic, "%.*s", (int)rule.topic.len,
                 rule.topic.len > 0 ? (const char *)rule.topic.data : "");
        if (rule.topic.data == NULL)
            problem = "a rule is FILTER=TOPIC";
        else if (!mqtt_filter_is_valid(rule.filter))
            problem = "+ stands for one whole level, and # for the rest";
        else if (!topic_name_is_valid(topic))
            problem = "a topic's name has 1 to 249 of [a-zA-Z0-9._-]";
        else if (strncmp(topic, "__", 2) == 0)
            problem = "topics that begin with __ are internal";
        if (problem == NULL)
            continue;
        snprintf(why, 160, "mqtt.rules: the rule for '%.*s' is not valid: %s",
                 (int)(rule.filter.len < 60 ? rule.filter.len : 60),
                 (const char *)rule.filter.data, problem);
        return false;
    }
    return true;
}

struct bytes mqtt_rules_topic(const char *rules, struct bytes mqtt_topic)
{
    struct rule rule;

    while (rules_next(&rules, &rule))
        if (mqtt_filter_covers(rule.filter, mqtt_topic))
            return rule.topic;
    return bytes_of(MQTT_DEFAULT_TOPIC);
}

bool mqtt_rules_next_topic(struct mqtt_rules_walk *walk, struct bytes filter,
                           struct bytes *topic)
{
    struct rule rule;

    while (walk->rest != NULL && rules_next(&walk->rest, &rule)) {
        if (!mqtt_filters_intersect(rule.filter, filter))
            continue;
        if (mqtt_filter_covers(rule.filter, filter))
            walk->rest = NULL;
        *topic = rule.topic;
        return true;
    }
    if (walk->rest == NULL)
        return false;
    walk->rest = NULL;
    *topic = bytes_of(MQTT_DEFAULT_TOPIC);
    return true;
}

/* ---- mqtt.acl ---- */

struct access_rule {
    struct bytes user; /* data NULL: everybody */
    struct bytes action, filter;
};

static bool access_has_action(const struct access_rule *rule)
{
    return bytes_equal(rule->action, bytes_of("read")) ||
           bytes_equal(rule->action, bytes_of("write"));
}

/* A filter and a user's name may contain '=' and ':', so the filter begins at the first
 * '=' that follows an action. */
static bool access_next(const char **rest, struct access_rule *out)
{
    struct bytes item;
    const bool is_found = rules_next_item(rest, &item);
    const char *from = (const char *)item.data, *end = from + item.len, *filter = from;

    do {
        const char *equals = memchr(filter, '=', (size_t)(end - filter)),
                   *head = equals != NULL ? equals : end;
        const char *colon = memrchr(from, ':', (size_t)(head - from));

        filter = equals != NULL ? equals + 1 : end;
        out->user = colon != NULL ? rules_trim(from, colon) : (struct bytes){0};
        out->action = rules_trim(colon != NULL ? colon + 1 : from, head);
        out->filter = rules_trim(filter, end);
    } while (!access_has_action(out) &&
             memchr(filter, '=', (size_t)(end - filter)) != NULL);
    return is_found;
}

bool mqtt_acl_check(const char *acl, char why[static 160])
{
    struct access_rule rule;

    while (access_next(&acl, &rule)) {
        const bool has_action = access_has_action(&rule);

        if (has_action && mqtt_filter_is_valid(rule.filter))
            continue;
        snprintf(why, 160, "mqtt.acl: the rule for '%.*s' is not valid: %s",
                 (int)(rule.filter.len < 50 ? rule.filter.len : 50),
                 (const char *)rule.filter.data,
                 has_action ? "+ stands for one whole level, and # for the rest"
                            : "a rule is [USER:]read=FILTER or [USER:]write=FILTER");
        return false;
    }
    return true;
}

/* False if the result could name others' topics: a value would be more than a part of one
 * level, or the only value is a client id that another user has reserved. */
static bool access_expand(struct writer *out, struct bytes filter,
                          const struct mqtt_identity *who)
{
    out->len = 0;
    if (who->is_secondary && memmem(filter.data, filter.len, "%c", 2) != NULL &&
        memmem(filter.data, filter.len, "%u", 2) == NULL)
        return false;
    for (size_t at = 0; at < filter.len; at++) {
        const uint8_t next =
            at + 1 < filter.len && filter.data[at] == '%' ? filter.data[at + 1] : 0;
        const struct bytes value = next == 'u' ? who->user : who->client_id;

        if (next != 'u' && next != 'c') {
            write_u8(out, filter.data[at]);
            continue;
        }
        if (!mqtt_name_is_valid(value) || memchr(value.data, '/', value.len) != NULL)
            return false;
        write_bytes(out, value.data, value.len);
        at++;
    }
    return !out->failed;
}

bool mqtt_acl_allows(const char *acl, const struct mqtt_identity *who, bool writes,
                     struct bytes filter)
{
    struct writer expanded = writer_growing();
    struct access_rule rule;
    bool is_allowed = acl[0] == '\0';

    while (!is_allowed && access_next(&acl, &rule))
        is_allowed =
            (rule.action.data[0] == 'w') == writes &&
            (rule.user.data == NULL || bytes_equal(rule.user, who->user)) &&
            access_expand(&expanded, rule.filter, who) &&
            mqtt_filter_covers((struct bytes){expanded.data, expanded.len}, filter);
    writer_release(&expanded);
    return is_allowed;
}
