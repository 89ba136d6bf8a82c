/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/registry.h"

#include "proto/base/base64.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/json/json_check.h"
#include "proto/json/json_text.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { REFERENCE_DEPTH_MAX = 16 };

struct registry_entry {
    struct schema_id id;   /* the key in the cache */
    struct schema *schema; /* NULL: the lookup failed */
    enum registry_outcome outcome;
    int64_t retry_ms;
    char why[SCHEMA_WHY];
};

struct registry {
    registry_get_fn *get;
    void *ctx;
    struct map cache; /* oldest first */
    size_t cache_bytes;
    int64_t now_ms;
    unsigned misses[2];           /* of values, and of keys */
    struct registry_entry outage; /* the last failure that concerns all lookups */
    struct registry_entry latest; /* of the last lookup of a subject */
};

struct registry_lookup {
    struct registry *registry;
    struct registry_entry *entry;
    struct writer loaded; /* the paths of references, each up to its question mark */
    unsigned references;
};

struct registry *registry_new(registry_get_fn *get, void *ctx)
{
    struct registry *r = must_zalloc(sizeof *r);

    r->get = get;
    r->ctx = ctx;
    map_init(&r->cache);
    return r;
}

static struct bytes registry_key(const struct schema_id *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

static void registry_evict(struct registry *r, struct registry_entry *entry)
{
    map_remove(&r->cache, registry_key(&entry->id));
    r->cache_bytes -= entry->schema != NULL ? entry->schema->arena.used : 0;
    schema_free(entry->schema);
    free(entry);
}

void registry_free(struct registry *r)
{
    struct registry_entry *entry;

    if (r == NULL)
        return;
    for (size_t at = 0; (entry = map_next(&r->cache, &at)) != NULL;)
        registry_evict(r, entry);
    map_release(&r->cache);
    free(r);
}

void registry_renew(struct registry *r, int64_t now_ms)
{
    r->now_ms = now_ms;
    r->misses[0] = r->misses[1] = 0;
}

__attribute__((format(printf, 3, 4))) static bool registry_fail(
    struct registry_lookup *l, enum registry_outcome outcome, const char *format, ...)
{
    va_list args;

    l->entry->outcome = outcome;
    va_start(args, format);
    (void)vsnprintf(l->entry->why, sizeof l->entry->why, format, args);
    va_end(args);
    return false;
}

static void registry_write_escaped(struct writer *path, struct bytes text)
{
    for (size_t n = 0; n < text.len; n++) {
        const uint8_t c = text.data[n];

        if ((c < 0x80 && isalnum(c)) || c == '-' || c == '_' ||
            (c == '.' && text.len > 2))
            write_u8(path, c);
        else
            write_format(path, "%%%02X", c);
    }
}

/* Sets `*out` to a copy of the JSON object at `path`, and releases the path. */
static bool registry_fetch(struct registry_lookup *l, struct writer *path,
                           struct writer *out)
{
    struct registry_response response = {0};
    struct bytes json;
    char shown[120];

    write_u8(path, 0);
    CHECK(!path->failed);
    l->registry->get(l->registry->ctx, (const char *)path->data, &response);
    (void)snprintf(shown, sizeof shown, "%.*s",
                   (int)strcspn((const char *)path->data, "?"), path->data);
    writer_release(path);
    json = json_text_check(response.body);
    if (response.status == 0)
        return registry_fail(l, REGISTRY_UNAVAILABLE,
                             "the schema registry is not available: %.200s",
                             response.error);
    if (response.status == 401 || response.status == 403)
        return registry_fail(l, REGISTRY_FORBIDDEN,
                             "the schema registry refuses %s with HTTP status %d: check "
                             "schema.registry.basic.auth.user.info",
                             shown, response.status);
    if (response.status == 400 || response.status == 404 || response.status == 422)
        return registry_fail(l, REGISTRY_NOT_FOUND,
                             "the schema registry does not have %s", shown);
    if (response.status != 200 || json_text_kind(json) != JSON_KIND_OBJECT)
        return registry_fail(
            l, REGISTRY_UNAVAILABLE,
            "the schema registry answers %s with HTTP status %d, and no schema", shown,
            response.status);
    out->len = 0;
    write_bytes(out, json.data, json.len);
    CHECK(!out->failed);
    return true;
}

static struct bytes registry_member(const struct writer *object, const char *name)
{
    return json_text_field((struct bytes){object->data, object->len}, bytes_of(name));
}

/* 0 unless the value is a number from 1 to INT32_MAX. */
static int32_t registry_number(struct bytes value)
{
    const double number =
        json_text_kind(value) == JSON_KIND_NUMBER ? json_parse_double(value) : 0;

    return number >= 1 && number <= INT32_MAX ? (int32_t)number : 0;
}

static bool registry_fetch_by_id(struct registry_lookup *l, const struct schema_id *id,
                                 struct bytes subject, bool is_serialized,
                                 struct writer *out)
{
    struct writer path = writer_growing();

    write_text(&path, id->number > 0 ? "/schemas/ids/" : "/schemas/guids/");
    if (id->number > 0)
        write_decimal(&path, id->number);
    else
        uuid_write_dashed(&path, id->guid.id);
    if (is_serialized)
        write_text(&path, "?format=serialized");
    if (id->number > 0 && subject.len > 0) {
        write_text(&path, is_serialized ? "&subject=" : "?subject=");
        registry_write_escaped(&path, subject);
    }
    return registry_fetch(l, &path, out);
}

static enum schema_format registry_format_of(const struct writer *object)
{
    const struct bytes type = registry_member(object, "schemaType");

    return bytes_equal(type, bytes_of("\"PROTOBUF\"")) ? SCHEMA_PROTOBUF
           : bytes_equal(type, bytes_of("\"JSON\""))   ? SCHEMA_JSON
                                                       : SCHEMA_AVRO;
}

static bool registry_has_proto_text(const struct writer *object)
{
    const struct bytes schema = registry_member(object, "schema");

    return schema.len > 0 &&
           memchr(schema.data, ' ', schema.len) != NULL; /* base64 has none */
}

static bool registry_add_document(struct registry_lookup *l, const struct writer *object,
                                  unsigned depth);

static bool registry_add_reference(struct registry_lookup *l, struct bytes reference,
                                   unsigned depth)
{
    struct writer path = writer_growing(), name = writer_growing(),
                  object = writer_growing();
    const struct bytes subject =
        json_text_content(json_text_field(reference, bytes_of("subject")), &name);
    const int32_t version =
        registry_number(json_text_field(reference, bytes_of("version")));
    bool is_added = true;

    write_text(&path, "/subjects/");
    registry_write_escaped(&path, subject);
    write_format(&path, "/versions/%d?", version > 0 ? version : -1); /* -1: the latest */
    if (l->loaded.len > 0 &&
        memmem(l->loaded.data, l->loaded.len, path.data, path.len) != NULL) {
        /* Two documents import it. */
    } else if (++l->references > REGISTRY_REFERENCES_MAX ||
               depth == REFERENCE_DEPTH_MAX || path.len > SCHEMA_NAME_MAX) {
        is_added = registry_fail(l, REGISTRY_NOT_FOUND,
                                 "the schema has more than %d references, or %d levels "
                                 "of them, or a long name",
                                 REGISTRY_REFERENCES_MAX, REFERENCE_DEPTH_MAX);
    } else {
        write_bytes(&l->loaded, path.data, path.len);
        if (l->entry->schema->format == SCHEMA_PROTOBUF)
            write_text(&path, "format=serialized");
        else
            path.len--; /* the question mark */
        is_added = registry_fetch(l, &path, &object);
        /* Karapace serializes a schema only when it is asked for by its id. */
        if (is_added && l->entry->schema->format == SCHEMA_PROTOBUF &&
            registry_has_proto_text(&object))
            is_added = registry_fetch_by_id(
                l,
                &(struct schema_id){.number =
                                        registry_number(registry_member(&object, "id"))},
                subject, true, &object);
        is_added = is_added && registry_add_document(l, &object, depth + 1);
    }
    writer_release(&object);
    writer_release(&name);
    writer_release(&path);
    return is_added;
}

static bool registry_add_document(struct registry_lookup *l, const struct writer *object,
                                  unsigned depth)
{
    const struct bytes references = registry_member(object, "references");
    struct writer text = writer_growing(), descriptor = writer_growing();
    struct schema *schema = l->entry->schema;
    struct bytes document, reference;
    char why[SCHEMA_WHY];
    bool is_added;

    if (json_text_kind(references) == JSON_KIND_ARRAY && schema->format != SCHEMA_JSON)
        for (struct bytes rest = json_text_inside(references);
             json_text_next(&rest, &reference);)
            if (!registry_add_reference(l, reference, depth))
                return false;
    document = json_text_content(registry_member(object, "schema"), &text);
    if (schema->format == SCHEMA_PROTOBUF &&
        !base64_read(&descriptor, BASE64_PADDED, document))
        is_added =
            registry_fail(l, REGISTRY_NOT_FOUND,
                          "the schema registry gives Protobuf schemas only as text, "
                          "and ignores format=serialized: use a descriptor set");
    else
        is_added = schema_add(schema,
                              schema->format == SCHEMA_PROTOBUF
                                  ? (struct bytes){descriptor.data, descriptor.len}
                                  : document,
                              why) ||
                   registry_fail(l, REGISTRY_NOT_FOUND,
                                 "the registry's schema is not valid: %.250s", why);
    writer_release(&descriptor);
    writer_release(&text);
    return is_added;
}

static struct registry_result registry_result_of(const struct registry_entry *entry)
{
    return (struct registry_result){entry->outcome, entry->schema, entry->why};
}

static struct registry_entry *registry_load(struct registry *r,
                                            const struct schema_id *id,
                                            struct bytes subject)
{
    struct registry_lookup l = {r, must_zalloc(sizeof *l.entry), writer_growing(), 0};
    struct writer object = writer_growing();
    struct registry_entry *oldest;

    *l.entry =
        (struct registry_entry){.id = *id, .retry_ms = r->now_ms + REGISTRY_RETRY_MS};
    /* Many of Confluent's releases fail if another type is requested as serialized. */
    if (registry_fetch_by_id(&l, id, subject, false, &object) &&
        (registry_format_of(&object) != SCHEMA_PROTOBUF ||
         registry_fetch_by_id(&l, id, subject, true, &object))) {
        l.entry->schema = schema_new(registry_format_of(&object));
        if (!registry_add_document(&l, &object, 0)) {
            schema_free(l.entry->schema);
            l.entry->schema = NULL;
        }
    }
    writer_release(&object);
    writer_release(&l.loaded);
    if (l.entry->outcome == REGISTRY_UNAVAILABLE)
        r->outage = *l.entry;
    r->cache_bytes += l.entry->schema != NULL ? l.entry->schema->arena.used : 0;
    for (size_t at = 0; (r->cache.count >= REGISTRY_CACHE_ENTRIES ||
                         r->cache_bytes > REGISTRY_CACHE_BYTES) &&
                        (oldest = map_next(&r->cache, &at)) != NULL;)
        registry_evict(r, oldest);
    CHECK(map_put(&r->cache, registry_key(&l.entry->id), l.entry));
    return l.entry;
}

/* A schema of the cache, or a failure that is still remembered; else NULL. */
static struct registry_entry *registry_recall(struct registry *r,
                                              const struct schema_id *id)
{
    struct registry_entry *entry = map_get(&r->cache, registry_key(id));

    if (entry != NULL && (entry->schema != NULL || r->now_ms < entry->retry_ms))
        return entry;
    if (entry != NULL)
        registry_evict(r, entry);
    return r->outage.outcome == REGISTRY_UNAVAILABLE && r->now_ms < r->outage.retry_ms
               ? &r->outage
               : NULL;
}

struct registry_result registry_find(struct registry *r, const struct schema_id *id,
                                     const char *topic, bool is_key)
{
    const struct registry_entry *entry = registry_recall(r, id);
    char subject[300];

    if (entry != NULL)
        return registry_result_of(entry);
    if (r->misses[is_key] == REGISTRY_MISSES_MAX)
        return (struct registry_result){REGISTRY_POSTPONED, NULL,
                                        "its schema was not looked up, after too many "
                                        "ids that the registry does not have"};
    (void)snprintf(subject, sizeof subject, "%s-%s", topic, is_key ? "key" : "value");
    entry = registry_load(r, id, bytes_of(subject));
    r->misses[is_key] += entry->schema == NULL;
    return registry_result_of(entry);
}

struct registry_result registry_find_latest(struct registry *r, const char *subject,
                                            int32_t *id)
{
    struct registry_lookup l = {.registry = r, .entry = &r->latest};
    struct writer path = writer_growing(), object = writer_growing();
    const struct registry_entry *entry = &r->latest;

    write_text(&path, "/subjects/");
    registry_write_escaped(&path, bytes_of(subject));
    write_text(&path, "/versions/latest");
    if (registry_fetch(&l, &path, &object)) {
        const struct schema_id found = {
            .number = registry_number(registry_member(&object, "id"))};

        *id = found.number;
        entry = registry_recall(r, &found);
        if (entry == NULL)
            entry = registry_load(r, &found, bytes_of(subject));
    }
    writer_release(&object);
    return registry_result_of(entry);
}
