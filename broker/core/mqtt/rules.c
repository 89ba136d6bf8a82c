/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/rules.h"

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

/* A filter may contain '=', a topic's name not. */
static bool rules_next(const char **rest, struct rule *out)
{
    const char *from = *rest + strspn(*rest, " ,"), *end = from + strcspn(from, ",");
    const char *equals = memrchr(from, '=', (size_t)(end - from));

    out->filter = rules_trim(from, equals != NULL ? equals : end);
    out->topic = equals != NULL ? rules_trim(equals + 1, end) : (struct bytes){0};
    *rest = end;
    return from < end;
}

/* Takes a level off the front; `rest->data` is NULL after the last one. */
static struct bytes rules_next_level(struct bytes *rest)
{
    const uint8_t *slash = memchr(rest->data, '/', rest->len);
    const struct bytes level = {rest->data,
                                slash != NULL ? (size_t)(slash - rest->data) : rest->len};

    *rest = slash != NULL ? (struct bytes){slash + 1, rest->len - level.len - 1}
                          : (struct bytes){0};
    return level;
}

static bool rules_is_wildcard(struct bytes level, uint8_t wildcard)
{
    return level.len == 1 && level.data[0] == wildcard;
}

static bool rules_filter_is_valid(struct bytes filter)
{
    if (filter.len == 0)
        return false;
    while (filter.data != NULL) {
        const struct bytes level = rules_next_level(&filter);

        if (rules_is_wildcard(level, '#'))
            return filter.data == NULL;
        if (level.len > 1 && (memchr(level.data, '+', level.len) != NULL ||
                              memchr(level.data, '#', level.len) != NULL))
            return false;
    }
    return true;
}

static bool rules_filter_matches(struct bytes filter, struct bytes name)
{
    /* Names such as $SYS/... match no filter that begins with a wildcard. */
    if (name.len > 0 && name.data[0] == '$' &&
        (filter.data[0] == '+' || filter.data[0] == '#'))
        return false;
    while (filter.data != NULL) {
        const struct bytes wanted = rules_next_level(&filter);

        if (rules_is_wildcard(wanted, '#'))
            return true;
        if (name.data == NULL)
            return false;
        if (!bytes_equal(rules_next_level(&name), wanted) &&
            !rules_is_wildcard(wanted, '+'))
            return false;
    }
    return name.data == NULL;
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
        else if (!rules_filter_is_valid(rule.filter))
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
        if (rules_filter_matches(rule.filter, mqtt_topic))
            return rule.topic;
    return bytes_of(MQTT_DEFAULT_TOPIC);
}
