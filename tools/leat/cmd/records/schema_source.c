/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/schema_source.h"

#include "broker/io/sys/small_file.h"
#include "tools/leat/output/progress.h"

enum { DECODED_BYTES_MAX = 64 << 20, RENEW_MS = 1000 };

bool schema_source_is_given(const struct invocation *i)
{
    return flag_given(i, "registry") || flag_given(i, "schema") ||
           flag_given(i, "key-schema");
}

static int schema_source_load(const struct invocation *i, const char *path,
                              const char *message, struct local_schema *out)
{
    struct writer content = writer_growing();
    char why[SCHEMA_WHY];
    int code = EXIT_DONE;

    if (small_file_read(path, &content, why) ||
        (out->schema =
             schema_from_file((struct bytes){content.data, content.len}, why)) == NULL ||
        !local_schema_choose(out, message, flag_text(i, "framing", NULL), why))
        code = fail(i->output, EXIT_USAGE, "%s: %s", path, why);
    writer_release(&content);
    return code;
}

int schema_source_open(struct schema_source *s, const struct invocation *i)
{
    const struct registry_settings settings = {
        flag_text(i, "registry", session_setting(i->session, "schema.registry.url")),
        session_setting(i->session, "schema.registry.basic.auth.user.info"),
        session_setting(i->session, "schema.registry.ssl.ca.location")};
    char why[SCHEMA_WHY];
    int code = EXIT_DONE;

    s->decoder.bytes_max = DECODED_BYTES_MAX;
    if (flag_given(i, "schema"))
        code =
            schema_source_load(i, flag_text(i, "schema", NULL),
                               flag_text(i, "message", NULL), &s->decoder.local[false]);
    if (code == EXIT_DONE && flag_given(i, "key-schema"))
        code = schema_source_load(i, flag_text(i, "key-schema", NULL),
                                  flag_text(i, "key-message", NULL),
                                  &s->decoder.local[true]);
    if (code != EXIT_DONE || settings.url == NULL)
        return code;
    s->client = registry_client_new(&settings, why);
    if (s->client == NULL)
        return fail(i->output, EXIT_USAGE, "%s", why);
    s->decoder.registry = registry_new(registry_client_get, s->client);
    return EXIT_DONE;
}

void schema_source_close(struct schema_source *s)
{
    schema_free(s->decoder.local[false].schema);
    schema_free(s->decoder.local[true].schema);
    registry_free(s->decoder.registry);
    registry_client_free(s->client);
}

void schema_source_renew(struct schema_source *s, const struct invocation *i)
{
    const int64_t now_ms = monotonic_ms();

    if (s->client == NULL)
        return;
    registry_client_allow(s->client, session_timeout_ms(i->session));
    if (s->renewed_ms == 0 || now_ms - s->renewed_ms >= RENEW_MS) {
        registry_renew(s->decoder.registry, now_ms);
        s->renewed_ms = now_ms;
    }
}

int schema_source_exit_code(enum registry_outcome outcome)
{
    return outcome == REGISTRY_UNAVAILABLE ? EXIT_UNREACHABLE
           : outcome == REGISTRY_FORBIDDEN ? EXIT_FORBIDDEN
                                           : EXIT_NOT_FOUND;
}
