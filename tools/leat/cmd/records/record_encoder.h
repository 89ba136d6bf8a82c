/* SPDX-License-Identifier: Apache-2.0
 *
 * For `leat produce`: turns a key and a value from JSON into Avro, Protobuf or JSON with
 * a schema's id. Functions that return an exit code have printed the cause of a failure.
 */
#pragma once

#include "tools/leat/cmd/records/schema_source.h"

struct part_encoder {
    struct schema_source source;
    const struct schema *schema; /* NULL: this part is sent as it is */
    struct message_path message;
    int32_t id;          /* 0: no prefix */
    bool has_plain_keys; /* quotes are a part of them */
    struct writer buffer;
};

/* Zero at first. */
struct record_encoder {
    struct part_encoder parts[2]; /* the value and the key */
};

int record_encoder_open(struct record_encoder *e, const struct invocation *i);
void record_encoder_close(struct record_encoder *e);
/* The record then points into the encoder, until the next call. A key that is not JSON is
 * taken as a string. False with a sentence. */
bool record_encoder_encode(struct record_encoder *e, leat_record *record,
                           char why[static SCHEMA_WHY + 16]);
/* A csv_text_test (input/csv_table.h) for an encoder whose values have a schema. */
bool record_encoder_is_text(void *encoder, const char *name, struct bytes row);
