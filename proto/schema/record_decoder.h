/* SPDX-License-Identifier: Apache-2.0
 *
 * Decodes the key or the value of a record to JSON: by a local schema if there is one,
 * else by the registry's schema that it names. */
#pragma once

#include "proto/schema/registry.h"

/* Whether data for a local schema begins with Confluent's prefix. */
enum schema_framing { FRAMING_AUTO, FRAMING_CONFLUENT, FRAMING_NONE };

struct local_schema {
    struct schema *schema;  /* NULL: there is none */
    char error[SCHEMA_WHY]; /* not empty: there should be one, so nothing is decoded */
    struct message_path message;
    bool is_message_named; /* so the path in a prefix does not count */
    enum schema_framing framing;
};

/* After `schema` is set. `message` as for schema_find_message; `framing` is "confluent",
 * "none" or NULL. */
bool local_schema_choose(struct local_schema *local, const char *message,
                         const char *framing, char why[static SCHEMA_WHY]);

/* All is borrowed. */
struct record_decoder {
    struct registry *registry;    /* may be NULL */
    struct local_schema local[2]; /* of values, and of keys */
    size_t bytes_max;             /* of one key's or value's JSON */
};

/* Zero but for `buffer`, a growing writer, which the caller releases. */
struct decoded {
    struct bytes json; /* data NULL: it has no schema, or `why` says what failed */
    enum schema_format format;
    struct schema_id id; /* zero for a local schema */
    enum registry_outcome lookup;
    char why[SCHEMA_WHY];
    struct writer buffer;
};

/* "__key_schema_id" or "__value_schema_id". */
const char *record_decoder_header_name(bool is_key);
/* `header` is the value of the last header with that name; data NULL without one. */
void record_decode_part(const struct record_decoder *d, const char *topic, bool is_key,
                        struct bytes data, struct bytes header, struct decoded *out);
/* Appends the member NAME_schema or NAME_error to a JSON object, if either applies. */
void decoded_put_status(struct writer *out, const struct decoded *part, bool is_key);
