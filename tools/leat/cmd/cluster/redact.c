/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/cluster/redact.h"

#include <string.h>

bool redact_is_secret_setting(const char *key)
{
    static const char *const endings[] = {".password", ".secret",      ".token",
                                          ".key",      ".jaas.config", ".user.info"};
    const size_t len = strlen(key);

    for (size_t n = 0; n < sizeof endings / sizeof endings[0]; n++)
        if (len >= strlen(endings[n]) &&
            strcasecmp(key + len - strlen(endings[n]), endings[n]) == 0)
            return true;
    return false;
}

/* Each of these writes what `text` begins with and returns its length, or returns 0. */

/* From "://" on. A password may itself hold '/', '?' or '@', so all before the last '@'
 * is hidden. */
static size_t redact_url(FILE *to, const char *text)
{
    const char *start = text + strlen("://"), *end, *host, *query;

    if (strncmp(text, "://", strlen("://")) != 0)
        return 0;
    end = start + strcspn(start, " \t\n\"");
    end -= end > start && end[-1] == '\\'; /* of \" in a log line */
    host = memrchr(start, '@', (size_t)(end - start));
    query = memchr(start, '?', (size_t)(end - start));
    fputs("://", to);
    if (host != NULL && query != NULL && query < host) {
        fputs(REDACTED, to);
        return (size_t)(end - text);
    }
    if (host != NULL)
        fputs(REDACTED, to);
    host = host != NULL ? host : start;
    fwrite(host, 1, (size_t)((query != NULL ? query : end) - host), to);
    if (query != NULL)
        fputs("?" REDACTED, to);
    return (size_t)(end - text);
}

/* The key may be cut short, so the rest of its string or line is hidden. */
static size_t redact_private_key(FILE *to, const char *text)
{
    static const char label[] = "PRIVATE KEY-----";

    if (strncmp(text, label, strlen(label)) != 0)
        return 0;
    fprintf(to, "%s" REDACTED, label);
    return strcspn(text, "\n\"");
}

/* A token begins with {" in Base64, and has three parts. */
static size_t redact_token(FILE *to, const char *text)
{
    enum { TOKEN_LEAST = 40 };
    size_t len, dots = 0;

    if (strncmp(text, "eyJ", 3) != 0)
        return 0;
    len =
        strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    for (size_t at = 0; at < len; at++)
        dots += text[at] == '.';
    if (len >= TOKEN_LEAST && dots > 0)
        fputs(REDACTED, to);
    else
        fwrite(text, 1, len, to);
    return len;
}

void redact_write(FILE *to, const char *text)
{
    while (*text != '\0') {
        size_t len = *text == ':'   ? redact_url(to, text)
                     : *text == 'P' ? redact_private_key(to, text)
                                    : redact_token(to, text);

        if (len == 0) {
            len = 1 + strcspn(text + 1, ":Pe");
            fwrite(text, 1, len, to);
        }
        text += len;
    }
}
