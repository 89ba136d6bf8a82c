/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/schema.h"

#include "proto/base/memory.h"
#include "proto/json/json_text.h"
#include "proto/schema/avro.h"
#include "proto/schema/json_schema.h"
#include "proto/schema/protobuf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *schema_format_name(enum schema_format format)
{
    return format == SCHEMA_AVRO       ? "avro"
           : format == SCHEMA_PROTOBUF ? "protobuf"
                                       : "json";
}

struct schema *schema_new(enum schema_format format)
{
    struct schema *s = must_zalloc(sizeof *s);

    s->format = format;
    arena_init(&s->arena, 0);
    map_init(&s->types);
    return s;
}

void schema_free(struct schema *s)
{
    if (s == NULL)
        return;
    map_release(&s->types);
    arena_release(&s->arena);
    free(s);
}

static struct schema_walk schema_begin_walk(struct writer *out, size_t bytes_max,
                                            char *why)
{
    why[0] = '\0';
    return (struct schema_walk){.out = out,
                                .out_end = (out != NULL ? out->len : 0) + bytes_max,
                                .out_max = bytes_max,
                                .scratch = writer_growing(),
                                .stack = writer_growing(),
                                .why = why};
}

static bool schema_end_walk(struct schema_walk *w)
{
    if (w->scratch.failed)
        walk_fail(w, "out of memory");
    if (w->out != NULL && !walk_has_room(w, 0))
        w->has_failed = true;
    if (w->out != NULL && w->has_failed)
        w->out->len = w->out_end - w->out_max;
    writer_release(&w->scratch);
    writer_release(&w->stack);
    return !w->has_failed;
}

bool schema_add(struct schema *s, struct bytes document, char why[static SCHEMA_WHY])
{
    struct schema_walk w = schema_begin_walk(NULL, 0, why);
    const struct bytes text =
        s->format == SCHEMA_PROTOBUF ? document : json_text_check(document);

    if (document.len > SCHEMA_TEXT_MAX) {
        walk_fail(&w, "the schema has more than %d bytes", SCHEMA_TEXT_MAX);
    } else if (text.len == 0) {
        walk_fail(&w, "the schema is empty, or not valid JSON");
    } else {
        const struct bytes copy = {
            memcpy(walk_alloc(&w, s, text.len), text.data, text.len), text.len};

        if (s->format == SCHEMA_JSON)
            s->properties = json_text_field(copy, bytes_of("properties"));
        else
            (s->format == SCHEMA_AVRO ? avro_parse : protobuf_parse)(&w, s, copy);
    }
    return schema_end_walk(&w);
}

static bool schema_is_json_schema(struct bytes json)
{
    const struct bytes type = json_text_field(json, bytes_of("type"));

    return json_text_field(json, bytes_of("$schema")).len > 0 ||
           (json_text_kind(type) == JSON_KIND_STRING &&
            json_text_equals(type, bytes_of("object")));
}

static bool schema_add_descriptor_set(struct schema *s, struct bytes rest,
                                      char why[static SCHEMA_WHY])
{
    struct schema_walk w = schema_begin_walk(NULL, 0, why);
    struct wire_field file = {.number = 1, .type = WIRE_SIZED};

    while (wire_next(&w, &rest, &file) && file.number == 1 && file.type == WIRE_SIZED)
        if (!schema_add(s, file.data, why))
            return false;
    if (!w.has_failed && s->file != NULL && file.number == 1 && file.type == WIRE_SIZED)
        return true;
    (void)snprintf(
        why, SCHEMA_WHY,
        "it is neither valid JSON nor a descriptor set; a .proto file becomes one "
        "with 'protoc --include_imports --descriptor_set_out=NAME.desc NAME.proto'");
    return false;
}

struct schema *schema_from_file(struct bytes content, char why[static SCHEMA_WHY])
{
    const size_t mark =
        content.len >= 3 && memcmp(content.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    const struct bytes json =
        json_text_check((struct bytes){content.data + mark, content.len - mark});
    struct schema *s = schema_new(json.len == 0                 ? SCHEMA_PROTOBUF
                                  : schema_is_json_schema(json) ? SCHEMA_JSON
                                                                : SCHEMA_AVRO);

    if (json.len > 0 ? schema_add(s, json, why)
                     : schema_add_descriptor_set(s, content, why))
        return s;
    schema_free(s);
    return NULL;
}

/* Counts the messages in `scope` whose names end with `name`, and sets `out` to one. A
 * full name counts as the only one. */
static size_t schema_match_messages(const struct protobuf_type *scope, struct bytes name,
                                    struct message_path *at, struct message_path *out,
                                    bool *is_exact)
{
    size_t matches = 0;

    for (uint32_t n = 0; n < scope->nested_count && !*is_exact; n++) {
        const struct bytes full = scope->nested[n]->name;
        const size_t before = full.len - name.len;

        at->at[at->count++] = n;
        if (full.len >= name.len &&
            memcmp(full.data + before, name.data, name.len) == 0 &&
            (before == 0 || full.data[before - 1] == '.')) {
            *out = *at;
            *is_exact = before == 0;
            matches++;
        }
        matches += schema_match_messages(scope->nested[n], name, at, out, is_exact);
        at->count--;
    }
    return matches;
}

bool schema_find_message(const struct schema *s, const char *name,
                         struct message_path *out, char why[static SCHEMA_WHY])
{
    struct message_path at = {0};
    bool is_exact = false;
    size_t matches;

    *out = (struct message_path){.count = 1};
    if (name == NULL)
        return true;
    matches = s->file != NULL
                  ? schema_match_messages(s->file, bytes_of(name), &at, out, &is_exact)
                  : 0;
    (void)snprintf(why, SCHEMA_WHY, "the schema has %s named '%.100s'%s",
                   matches > 0 ? "several messages" : "no message", name,
                   matches > 0       ? ": give the full name"
                   : s->file != NULL ? " outside its imports"
                                     : "");
    return is_exact || matches == 1;
}

static const struct protobuf_type *schema_message_at(struct schema_walk *w,
                                                     const struct schema *s,
                                                     const struct message_path *path)
{
    const struct protobuf_type *type = s->file;

    for (uint32_t n = 0; type != NULL && n < path->count; n++)
        type = path->at[n] < type->nested_count ? type->nested[path->at[n]] : NULL;
    if (type == NULL)
        walk_fail(w, "the schema does not have the record's message");
    return type;
}

bool schema_decode(const struct schema *s, const struct message_path *path,
                   struct bytes data, size_t bytes_max, struct writer *out,
                   char why[static SCHEMA_WHY])
{
    struct schema_walk w = schema_begin_walk(out, bytes_max, why);
    const struct protobuf_type *message =
        s->format == SCHEMA_PROTOBUF ? schema_message_at(&w, s, path) : NULL;

    if (message != NULL) {
        protobuf_decode(&w, message, data);
    } else if (s->format == SCHEMA_AVRO) {
        avro_decode(&w, s->avro, data);
    } else if (s->format == SCHEMA_JSON) {
        data = json_text_check(data);
        if (data.len == 0)
            walk_fail(&w, "it is not valid JSON");
        else if (walk_has_room(&w, data.len))
            write_bytes(out, data.data, data.len);
    }
    return schema_end_walk(&w);
}

bool schema_encode(const struct schema *s, const struct message_path *path,
                   struct bytes json, size_t bytes_max, struct writer *out,
                   char why[static SCHEMA_WHY])
{
    enum { WORK_BASE = 1 << 20 }; /* for defaults */
    struct schema_walk w;
    const struct protobuf_type *message;

    if (s->format == SCHEMA_JSON &&
        (json_text_kind(s->properties) != JSON_KIND_OBJECT ||
         json_text_kind(json_text_check(json)) != JSON_KIND_OBJECT))
        return schema_decode(s, path, json, bytes_max, out, why);
    w = schema_begin_walk(out, bytes_max, why);
    w.work_left = WORK_BASE + (uint64_t)json.len * 4 * SCHEMA_DEPTH_MAX;
    json = json_text_check(json);
    if (json.len == 0)
        walk_fail(&w, "it is not valid JSON");
    else if (s->format == SCHEMA_JSON)
        json_schema_encode(&w, s->properties, json);
    else if (s->format == SCHEMA_AVRO)
        avro_encode(&w, s->avro, json);
    else if ((message = schema_message_at(&w, s, path)) != NULL)
        protobuf_encode(&w, message, json);
    return schema_end_walk(&w);
}
