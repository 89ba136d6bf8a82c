/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/json_schema.h"

#include "proto/json/json_text.h"

#include <string.h>

/* `type` is a name or an array of names. */
static bool json_schema_allows(struct bytes type, const char *name)
{
    struct bytes rest = json_text_kind(type) == JSON_KIND_ARRAY ? json_text_inside(type)
                                                                : type,
                 each;

    while (json_text_next(&rest, &each))
        if (json_text_kind(each) == JSON_KIND_STRING &&
            json_text_equals(each, bytes_of(name)))
            return true;
    return false;
}

static struct bytes json_schema_type_of(struct bytes properties, struct bytes name)
{
    struct bytes rest = json_text_inside(properties), each, property;

    while (json_text_next(&rest, &each) && json_text_next(&rest, &property))
        if (json_text_equals(each, name))
            return json_text_field(property, bytes_of("type"));
    return (struct bytes){0};
}

/* Empty if the member is left out, or after a failure. */
static struct bytes json_schema_convert(struct schema_walk *w, struct bytes type,
                                        struct bytes string)
{
    const struct bytes content =
        json_text_check((struct bytes){string.data + 1, string.len - 2});
    const bool takes_numbers = json_schema_allows(type, "number"),
               takes_integers = json_schema_allows(type, "integer");
    const bool takes_booleans = json_schema_allows(type, "boolean");

    if (json_schema_allows(type, "string") ||
        !(takes_numbers || takes_integers || takes_booleans))
        return string;
    if (string.len == 2)
        return bytes_of(json_schema_allows(type, "null") ? "null" : "");
    if (json_text_kind(content) == JSON_KIND_BOOL && takes_booleans)
        return content;
    if (json_text_kind(content) == JSON_KIND_NUMBER &&
        (takes_numbers ||
         (takes_integers && memchr(content.data, '.', content.len) == NULL &&
          memchr(content.data + 1, '-', content.len - 1) == NULL)))
        return content;
    walk_fail_expecting(w,
                        takes_numbers    ? "a number"
                        : takes_integers ? "an integer"
                                         : "true or false",
                        string);
    return (struct bytes){0};
}

bool json_schema_encode(struct schema_walk *w, struct bytes properties, struct bytes json)
{
    struct bytes rest = json_text_inside(json), name, value;
    bool is_first = true;

    if (!walk_has_room(w, 2 * json.len))
        return false;
    write_u8(w->out, '{');
    while (!w->has_failed && json_text_next(&rest, &name) &&
           json_text_next(&rest, &value)) {
        w->field = (struct bytes){name.data + 1, name.len - 2};
        if (json_text_kind(value) == JSON_KIND_STRING)
            value = json_schema_convert(
                w, json_schema_type_of(properties, json_text_content(name, &w->scratch)),
                value);
        if (value.len == 0)
            continue;
        write_text(w->out, is_first ? "" : ",");
        write_bytes(w->out, name.data, name.len);
        write_u8(w->out, ':');
        write_bytes(w->out, value.data, value.len);
        is_first = false;
    }
    write_u8(w->out, '}');
    return !w->has_failed;
}
