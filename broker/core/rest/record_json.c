/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/record_json.h"

#include "broker/core/rest/json_scan.h"
#include "proto/json/json_out.h"

static void record_json_put_field(struct writer *out, const char *name,
                                  const char *exact_name, struct bytes bytes)
{
    if (!json_put_bytes(out, name, bytes))
        json_put_base64(out, exact_name, bytes);
}

static bool record_json_may_embed(struct bytes text)
{
    struct json_scan s = {.text = text};

    return json_scan_skip_value(&s) && json_scan_end(&s);
}

static void record_json_put_part(struct writer *out, const struct record_json *j,
                                 bool is_key)
{
    const char *name = is_key ? "key" : "value",
               *exact_name = is_key ? "key_base64" : "value_base64";
    const struct decoded *decoded = is_key ? j->key : j->value;
    const struct bytes stored = is_key ? j->record->key : j->record->value;

    if (decoded != NULL && decoded->json.data != NULL) {
        if (j->embeds_json)
            json_put_raw(out, name, decoded->json);
        else
            json_put_bytes(out, name, decoded->json);
        json_put_base64(out, exact_name, stored);
    } else if (j->embeds_json && !is_key && record_json_may_embed(stored)) {
        json_put_raw(out, name, stored);
    } else {
        record_json_put_field(out, name, exact_name, stored);
    }
    if (decoded != NULL)
        decoded_put_status(out, decoded, is_key);
}

void record_json_write(struct writer *out, const struct record_json *j)
{
    struct bytes headers = j->record->headers;
    struct record_header header;

    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", j->topic);
    json_put_number(out, "partition", j->partition);
    json_put_number(out, "offset", j->record->offset);
    json_put_number(out, "timestamp_ms", j->record->timestamp);
    record_json_put_part(out, j, true);
    record_json_put_part(out, j, false);
    if (j->record->header_count > 0) {
        json_put_open(out, "headers", '[');
        while (record_header_next(&headers, &header)) {
            json_put_open(out, NULL, '{');
            record_json_put_field(out, "name", "name_base64", header.name);
            record_json_put_field(out, "value", "value_base64", header.value);
            json_put_close(out, '}');
        }
        json_put_close(out, ']');
    }
    if (j->is_transactional)
        json_put_bool(out, "transactional", true);
    json_put_close(out, '}');
}
