/* SPDX-License-Identifier: Apache-2.0
 *
 * A TLS setting holds PEM text or the path of a file. Inline, so that code that only
 * displays settings needs no OpenSSL. */
#pragma once

#include <stdbool.h>
#include <string.h>

static inline bool tls_value_is_pem(const char *value)
{
    return strstr(value, "-----BEGIN") != NULL;
}

static inline bool tls_value_is_path(const char *value)
{
    return value[0] != '\0' && !tls_value_is_pem(value);
}

/* Such a value must not be logged or displayed. Besides PEM keys, this finds keys that
 * were pasted without their PEM lines or encoded in base64 once more: they have a run of
 * base64 as long as a PEM line, which a relative path hardly has. */
static inline bool tls_value_may_hold_key(const char *value)
{
    static const char base64[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    enum { RUN_MIN = 60 };

    if (strstr(value, "PRIVATE KEY") != NULL)
        return true;
    if (value[0] == '/' || tls_value_is_pem(value))
        return false;
    for (const char *at = value; *at != '\0'; at += strcspn(at, base64)) {
        const size_t run = strspn(at, base64);

        if (run >= RUN_MIN)
            return true;
        at += run;
    }
    return false;
}
