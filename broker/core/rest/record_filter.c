/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/record_filter.h"

bool record_filter_read(struct rest_call *c, struct record_filter *out)
{
    const struct bytes text = rest_parameter(c, "contains"),
                       where = rest_parameter(c, "where");
    char why[WHERE_WHY];

    *out = (struct record_filter){.key = rest_parameter(c, "key")};
    if (text.len > WHERE_BYTES_MAX) {
        rest_fail_invalid(c, "'contains' may have at most %d bytes", WHERE_BYTES_MAX);
        return false;
    }
    if (text.len > 0)
        out->text = text;
    if (where.len > 0 &&
        (out->where = where_parse(&c->gateway.carrier->arena, where, why)) == NULL) {
        rest_fail_invalid(c, "the filter in 'where' is not valid: %s", why);
        return false;
    }
    return true;
}

bool record_filter_accepts_key(const struct record_filter *f, struct bytes key)
{
    return f->key.data == NULL || (key.data != NULL && bytes_equal(f->key, key));
}

struct bytes record_find_header(const struct record *record, struct bytes name)
{
    struct bytes headers = record->headers, found = {0};
    struct record_header header;

    while (record->header_count > 0 && record_header_next(&headers, &header))
        if (bytes_equal(header.name, name))
            found = header.value;
    return found;
}

static struct bytes record_filter_find_header(const void *record, struct bytes name)
{
    return record_find_header(record, name);
}

static bool record_filter_finds_text(struct bytes text, const struct record *record)
{
    struct bytes headers = record->headers;
    struct record_header header;

    if (where_finds_text(text, record->value) || where_finds_text(text, record->key))
        return true;
    while (record->header_count > 0 && record_header_next(&headers, &header))
        if (where_finds_text(text, header.name) || where_finds_text(text, header.value))
            return true;
    return false;
}

enum where_result record_filter_test_content(const struct record_filter *f,
                                             int32_t partition,
                                             const struct record *record)
{
    if (f->text.data != NULL && !record_filter_finds_text(f->text, record))
        return WHERE_DIFFERS;
    return f->where == NULL
               ? WHERE_MATCHES
               : where_test(f->where,
                            &(struct where_record){
                                partition, record->offset, record->timestamp, record->key,
                                record->value, record_filter_find_header, record});
}
