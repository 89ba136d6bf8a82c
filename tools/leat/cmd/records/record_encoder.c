/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/record_encoder.h"

#include "proto/json/json_out.h"
#include "proto/json/json_text.h"

#include <stdio.h>

static const struct {
    const char *schema, *message, *subject, *id;
} part_flags[2] = {{"schema", "message", "subject", "schema-id"},
                   {"key-schema", "key-message", "key-subject", "key-schema-id"}};

/* Each part has its own registry, whose result is valid only until its next lookup. */
static int encoder_open_part(struct part_encoder *e, const struct invocation *i,
                             bool is_key)
{
    const char *subject = flag_text(i, part_flags[is_key].subject, NULL);
    const bool is_local = flag_given(i, part_flags[is_key].schema);
    char own_subject[300], why[SCHEMA_WHY];
    struct registry_result found;
    int64_t id;
    int code;

    if (!flag_number(i, part_flags[is_key].id, 0, 1, INT32_MAX, &id))
        return EXIT_USAGE;
    if (subject != NULL && (is_local || id > 0))
        return fail(i->output, EXIT_USAGE, "--%s cannot be combined with --%s or --%s",
                    part_flags[is_key].subject, part_flags[is_key].schema,
                    part_flags[is_key].id);
    if (!is_local && id == 0 && subject == NULL &&
        (is_key || !(flag_given(i, "encode") || flag_given(i, "registry"))))
        return !flag_given(i, part_flags[is_key].message)
                   ? EXIT_DONE
                   : fail(i->output, EXIT_USAGE, "--%s needs a schema",
                          part_flags[is_key].message);
    code = schema_source_open(&e->source, i);
    if (code != EXIT_DONE)
        return code;
    e->id = (int32_t)id;
    e->has_plain_keys = flag_given(i, "key-field");
    e->buffer = writer_growing();
    e->schema = e->source.decoder.local[is_key].schema;
    if (!is_local && e->source.client == NULL)
        return fail(
            i->output, EXIT_USAGE,
            "give --schema FILE, --registry URL or the setting schema.registry.url");
    if (!is_local) {
        (void)snprintf(own_subject, sizeof own_subject, "%s-value", i->arguments[0]);
        schema_source_renew(&e->source, i);
        found = id > 0 ? registry_find(e->source.decoder.registry,
                                       &(struct schema_id){.number = e->id},
                                       i->arguments[0], is_key)
                       : registry_find_latest(e->source.decoder.registry,
                                              subject != NULL ? subject : own_subject,
                                              &e->id);
        if (found.outcome != REGISTRY_FOUND)
            return fail(i->output, schema_source_exit_code(found.outcome), "%s",
                        found.why);
        e->schema = found.schema;
    }
    if (e->schema->format == SCHEMA_PROTOBUF &&
        !flag_given(i, part_flags[is_key].message))
        say(i->output,
            "leat: encoding as the schema's first message; --%s chooses another",
            part_flags[is_key].message);
    return schema_find_message(e->schema, flag_text(i, part_flags[is_key].message, NULL),
                               &e->message, why)
               ? EXIT_DONE
               : fail(i->output, EXIT_USAGE, "%s", why);
}

int record_encoder_open(struct record_encoder *e, const struct invocation *i)
{
    const int code = encoder_open_part(&e->parts[false], i, false);

    return code == EXIT_DONE ? encoder_open_part(&e->parts[true], i, true) : code;
}

void record_encoder_close(struct record_encoder *e)
{
    for (size_t n = 0; n < 2; n++) {
        writer_release(&e->parts[n].buffer);
        schema_source_close(&e->parts[n].source);
    }
}

static bool encoder_encode_part(struct part_encoder *e, struct bytes json,
                                leat_bytes *out, char why[static SCHEMA_WHY])
{
    e->buffer.len = 0;
    if (e->id > 0)
        schema_frame_write(&e->buffer, e->id,
                           e->schema->format == SCHEMA_PROTOBUF ? &e->message : NULL);
    if (!schema_encode(e->schema, &e->message, json, e->source.decoder.bytes_max,
                       &e->buffer, why))
        return false;
    *out = e->buffer.len > 0 ? (leat_bytes){e->buffer.data, e->buffer.len}
                             : (leat_bytes){"", 0};
    return true;
}

/* Keys of --key-field have no quotes, so "42" may be a string or a number. */
static bool encoder_encode_key(struct part_encoder *e, leat_bytes *key,
                               char why[static SCHEMA_WHY])
{
    const struct bytes text = {key->data, key->len};
    const enum json_kind kind = json_text_kind(json_text_check(text));
    struct writer quoted = writer_growing();
    const bool is_text =
        kind == JSON_KIND_MISSING || (kind == JSON_KIND_STRING && e->has_plain_keys);
    bool is_encoded = !is_text && encoder_encode_part(e, text, key, why);

    if (!is_encoded && (is_text || kind < JSON_KIND_STRING)) {
        (void)snprintf(why, SCHEMA_WHY, "the text is not UTF-8");
        is_encoded =
            json_put_bytes(&quoted, NULL, text) &&
            encoder_encode_part(e, (struct bytes){quoted.data, quoted.len}, key, why);
    }
    writer_release(&quoted);
    return is_encoded;
}

bool record_encoder_encode(struct record_encoder *e, leat_record *record,
                           char why[static SCHEMA_WHY + 16])
{
    const char *failed = NULL;
    char reason[SCHEMA_WHY];

    if (e->parts[true].schema != NULL && record->key.data != NULL &&
        !encoder_encode_key(&e->parts[true], &record->key, reason))
        failed = "key";
    else if (e->parts[false].schema != NULL && record->value.data != NULL &&
             !encoder_encode_part(&e->parts[false],
                                  (struct bytes){record->value.data, record->value.len},
                                  &record->value, reason))
        failed = "value";
    if (failed != NULL)
        (void)snprintf(why, SCHEMA_WHY + 16, "the %s: %s", failed, reason);
    return failed == NULL;
}

/* A JSON Schema also accepts text in members of which it says nothing. */
bool record_encoder_is_text(void *encoder, const char *name, struct bytes row)
{
    struct part_encoder *e = &((struct record_encoder *)encoder)->parts[false];
    char why[SCHEMA_WHY];
    leat_bytes encoded;

    if (e->schema->format == SCHEMA_JSON &&
        json_text_field(json_text_field(e->schema->properties, bytes_of(name)),
                        bytes_of("type"))
                .len == 0)
        return false;
    return encoder_encode_part(e, row, &encoded, why);
}
