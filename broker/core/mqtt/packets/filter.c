/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/packets/filter.h"

#include <string.h>

struct bytes mqtt_next_level(struct bytes *rest)
{
    const uint8_t *slash = memchr(rest->data, '/', rest->len);
    const struct bytes level = {rest->data,
                                slash != NULL ? (size_t)(slash - rest->data) : rest->len};

    *rest = slash != NULL ? (struct bytes){slash + 1, rest->len - level.len - 1}
                          : (struct bytes){0};
    return level;
}

bool mqtt_level_is(struct bytes level, uint8_t wildcard)
{
    return level.len == 1 && level.data[0] == wildcard;
}

static bool mqtt_has_wildcard(struct bytes text)
{
    return memchr(text.data, '+', text.len) != NULL ||
           memchr(text.data, '#', text.len) != NULL;
}

bool mqtt_name_is_valid(struct bytes name)
{
    return name.len > 0 && name.len <= UINT16_MAX && !mqtt_has_wildcard(name) &&
           bytes_are_text(name);
}

bool mqtt_filter_is_valid(struct bytes filter)
{
    if (filter.len == 0)
        return false;
    while (filter.data != NULL) {
        const struct bytes level = mqtt_next_level(&filter);

        if (mqtt_level_is(level, '#'))
            return filter.data == NULL;
        if (level.len > 1 && mqtt_has_wildcard(level))
            return false;
    }
    return true;
}

/* Names such as $SYS/... match no filter that begins with a wildcard. */
static bool mqtt_filter_excludes(struct bytes filter, struct bytes other)
{
    return other.data[0] == '$' && (filter.data[0] == '+' || filter.data[0] == '#');
}

bool mqtt_filter_covers(struct bytes filter, struct bytes other)
{
    if (mqtt_filter_excludes(filter, other))
        return false;
    while (filter.data != NULL) {
        const struct bytes wanted = mqtt_next_level(&filter);
        struct bytes level;

        if (mqtt_level_is(wanted, '#'))
            return true;
        if (other.data == NULL)
            return false;
        level = mqtt_next_level(&other);
        if (!bytes_equal(level, wanted) &&
            (!mqtt_level_is(wanted, '+') || mqtt_level_is(level, '#')))
            return false;
    }
    return other.data == NULL;
}

bool mqtt_filters_intersect(struct bytes a, struct bytes b)
{
    if (mqtt_filter_excludes(a, b) || mqtt_filter_excludes(b, a))
        return false;
    while (a.data != NULL && b.data != NULL) {
        const struct bytes x = mqtt_next_level(&a), y = mqtt_next_level(&b);

        if (mqtt_level_is(x, '#') || mqtt_level_is(y, '#'))
            return true;
        if (!bytes_equal(x, y) && !mqtt_level_is(x, '+') && !mqtt_level_is(y, '+'))
            return false;
    }
    return a.data == b.data || mqtt_level_is(a, '#') || mqtt_level_is(b, '#');
}

struct bytes mqtt_filter_prefix(struct bytes filter)
{
    size_t len = 0;

    while (len < filter.len && filter.data[len] != '+' && filter.data[len] != '#')
        len++;
    return (struct bytes){
        filter.data, len > 0 && len < filter.len ? len - 1 : len}; /* a/# matches a */
}
