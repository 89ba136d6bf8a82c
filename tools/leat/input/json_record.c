/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/json_record.h"

#include "proto/base/base64.h"
#include "tools/leat/input/json_line.h"

#include <stdlib.h>
#include <string.h>

#define JSONL_HINT "; to send each line as a record's value, use --input jsonl"

static const char *const record_members[] = {
    "topic", "partition",    "offset",  "timestamp_ms", "key", "key_base64",
    "value", "value_base64", "headers", "transaction",  NULL};
static const char *const header_members[] = {"name", "name_base64", "value",
                                             "value_base64", NULL};

struct record_parser {
    uint64_t line;
    struct writer decoded; /* of fixed size, so that the results do not move */
    struct input_error *error;
};

void json_record_release(struct json_record *r)
{
    free(r->headers);
    free(r->decoded);
    json_decref(r->object);
    *r = (struct json_record){0};
}

/* NULL if the member is missing or null. */
static json_t *json_record_member(const json_t *object, const char *name)
{
    json_t *member = json_object_get(object, name);

    return json_is_null(member) ? NULL : member;
}

static enum input_result json_record_check_members(struct record_parser *p,
                                                   json_t *object, const char *what,
                                                   const char *const *known)
{
    const char *hint = known == record_members ? JSONL_HINT : "";

    if (!json_is_object(object))
        return input_refuse(p->error, p->line, "%s must be a JSON object%s", what, hint);
    for (void *at = json_object_iter(object); at != NULL;
         at = json_object_iter_next(object, at)) {
        const char *name = json_object_iter_key(at);
        size_t n = 0;

        while (known[n] != NULL && strcmp(known[n], name) != 0)
            n++;
        if (known[n] == NULL &&
            (strstr(name, "_schema") != NULL || strstr(name, "_error") != NULL))
            hint =
                "; to copy records, read them without --decode, --registry and --schema";
        if (known[n] == NULL)
            return input_refuse(p->error, p->line, "%s has no member '%.60s'%s", what,
                                name, hint);
    }
    return INPUT_OK;
}

static enum input_result json_record_read_bytes(struct record_parser *p,
                                                const json_t *object, const char *what,
                                                const char *name, const char *name_base64,
                                                leat_bytes *out)
{
    const json_t *text = json_record_member(object, name);
    const json_t *encoded = json_record_member(object, name_base64);
    const size_t begin = p->decoded.len;

    if (text != NULL && !json_is_string(text))
        return input_refuse(p->error, p->line,
                            "'%s' of %s must be a string or null; jq's tojson makes a "
                            "string of other JSON",
                            name, what);
    *out = (leat_bytes){json_string_value(text), json_string_length(text)};
    if (encoded == NULL)
        return INPUT_OK;
    if (!json_is_string(encoded) ||
        !base64_read(&p->decoded, BASE64_PADDED,
                     (struct bytes){(const uint8_t *)json_string_value(encoded),
                                    json_string_length(encoded)}))
        return input_refuse(p->error, p->line, "'%s' of %s is not base64 with padding",
                            name_base64, what);
    *out = (leat_bytes){p->decoded.data + begin, p->decoded.len - begin};
    return INPUT_OK;
}

static enum input_result json_record_read_header(struct record_parser *p, json_t *object,
                                                 leat_header *header)
{
    const char *what = "a header";
    enum input_result got = json_record_check_members(p, object, what, header_members);

    if (got == INPUT_OK)
        got =
            json_record_read_bytes(p, object, what, "name", "name_base64", &header->name);
    if (got == INPUT_OK && header->name.data == NULL)
        return input_refuse(p->error, p->line, "a header needs a 'name'");
    if (got == INPUT_OK)
        got = json_record_read_bytes(p, object, what, "value", "value_base64",
                                     &header->value);
    return got;
}

static enum input_result json_record_read_headers(struct record_parser *p,
                                                  struct json_record *r)
{
    const json_t *array = json_record_member(r->object, "headers");
    enum input_result got = INPUT_OK;

    if (array != NULL && !json_is_array(array))
        return input_refuse(p->error, p->line,
                            "'headers' must be an array of objects with a 'name' and a "
                            "'value'");
    r->header_count = json_array_size(array);
    if (r->header_count == 0)
        return INPUT_OK;
    r->headers = calloc(r->header_count, sizeof *r->headers);
    if (r->headers == NULL)
        return input_no_memory();
    for (size_t n = 0; n < r->header_count && got == INPUT_OK; n++)
        got = json_record_read_header(p, json_array_get(array, n), &r->headers[n]);
    return got;
}

static enum input_result json_record_read_members(struct record_parser *p,
                                                  struct json_record *r)
{
    const json_t *timestamp = json_record_member(r->object, "timestamp_ms");
    const char *transaction =
        json_string_value(json_object_get(r->object, "transaction"));
    const char *what = "the record";
    enum input_result got =
        json_record_read_bytes(p, r->object, what, "key", "key_base64", &r->key);

    if (got == INPUT_OK)
        got = json_record_read_bytes(p, r->object, what, "value", "value_base64",
                                     &r->value);
    if (got != INPUT_OK)
        return got;
    /* A tombstone deletes a key, so an omission must not produce one. */
    if (r->value.data == NULL && json_object_get(r->object, "value") == NULL)
        return input_refuse(p->error, p->line,
                            "the record needs a 'value', which is null for a tombstone");
    if (timestamp != NULL && !json_is_integer(timestamp))
        return input_refuse(p->error, p->line,
                            "'timestamp_ms' must be an integer: milliseconds since 1970");
    if (transaction != NULL && strcmp(transaction, "committed") != 0)
        r->transaction =
            strcmp(transaction, "aborted") == 0 ? JSON_RECORD_ABORTED : JSON_RECORD_OPEN;
    r->has_timestamp = timestamp != NULL;
    r->timestamp_ms = json_integer_value(timestamp);
    return json_record_read_headers(p, r);
}

enum input_result json_record_parse(struct json_record *r, const struct text_line *line,
                                    struct input_error *error)
{
    struct record_parser p = {.line = line->number, .error = error};
    enum input_result got;

    json_record_release(r);
    got = json_line_parse(line, JSON_REJECT_DUPLICATES, &r->object, error);
    if (got == INPUT_OK)
        got = json_record_check_members(&p, r->object, "a record", record_members);
    if (got != INPUT_OK)
        return got;
    r->decoded = malloc(line->text.len); /* base64 is longer than what it encodes */
    if (r->decoded == NULL)
        return input_no_memory();
    p.decoded = writer_fixed(r->decoded, line->text.len);
    return json_record_read_members(&p, r);
}
