/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/document.h"

json_t *document_load(struct rest_call *c)
{
    const struct bytes body = c->request.body;
    json_error_t error;
    json_t *document;

    if (body.len > DOCUMENT_BYTES_MAX) {
        rest_fail(c,
                  &(struct rest_error){413, "BODY_TOO_LARGE",
                                       "the body of this request may have at most 1 MiB",
                                       "send several smaller requests"});
        return NULL;
    }
    document = json_loadb(body.len > 0 ? (const char *)body.data : "", body.len,
                          JSON_REJECT_DUPLICATES, &error);
    if (document == NULL)
        rest_fail_invalid(c, "the body is not JSON: %s at byte %d", error.text,
                          error.position);
    return document;
}

bool document_unpack(struct rest_call *c, json_t *value, const char *format, ...)
{
    json_error_t error;
    va_list args;
    int result;

    va_start(args, format);
    result = json_vunpack_ex(value, &error, JSON_STRICT, format, args);
    va_end(args);
    if (result != 0)
        rest_fail_invalid(c, "the body has a missing, unknown or wrong member: %s",
                          error.text);
    return result == 0;
}

bool document_check_range(struct rest_call *c, const char *name, json_int_t value,
                          json_int_t min, json_int_t max)
{
    if (value >= min && value <= max)
        return true;
    rest_fail_invalid(c, "'%s' must be an integer from %lld to %lld", name, min, max);
    return false;
}
