/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/registry.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct writer body;
static unsigned requests;
static int status;
static unsigned references, levels; /* of each schema, and how deep they go */
static size_t padding;

static void answer(void *ctx, const char *path, struct registry_response *out)
{
    const unsigned level =
        strncmp(path, "/subjects/", 10) == 0 ? (unsigned)strtoul(path + 10, NULL, 10) : 0;

    requests++;
    body.len = 0;
    write_format(
        &body, "{\"id\":1,\"schema\":\"{\\\"type\\\":\\\"int\\\"%*s}\",\"references\":[",
        (int)padding, "");
    for (unsigned n = 0; level < levels && n < references; n++)
        write_format(&body, "%s{\"subject\":\"%u\",\"version\":%u}", n > 0 ? "," : "",
                     level + 1, n + 1);
    write_text(&body, "]}");
    *out = (struct registry_response){status, "down", {body.data, body.len}};
    if (strstr(path, "format=") != NULL)
        out->status = 500; /* as Confluent's registry 7.8.1 does for Avro */
}

/* Schema 1 imports another. Each has one empty message. */
static void answer_protobuf(void *ctx, const char *path, struct registry_response *out)
{
    const bool is_root = strstr(path, "/ids/1") != NULL;
    const char *descriptor = is_root ? "IgMKAUE=" : "IgMKAUI=";

    write_format(ctx, "%s ", path);
    body.len = 0;
    write_format(&body,
                 "{\"schemaType\":\"PROTOBUF\",\"schema\":\"%s\",\"references\":[%s]}",
                 strstr(path, "format=serialized") != NULL ? descriptor : "message A {}",
                 is_root ? "{\"subject\":\"b\",\"version\":1}" : "");
    *out = (struct registry_response){200, "", {body.data, body.len}};
}

static struct registry *open_registry(void)
{
    body = writer_growing();
    requests = references = levels = 0;
    padding = 0;
    status = 200;
    return registry_new(answer, NULL);
}

static void close_registry(struct registry *r)
{
    registry_free(r);
    writer_release(&body);
}

static enum registry_outcome find(struct registry *r, int32_t id, bool is_key)
{
    return registry_find(r, &(struct schema_id){.number = id}, "t", is_key).outcome;
}

START_TEST(the_cache_is_limited_in_entries_and_in_bytes)
{
    for (int is_large = 0; is_large <= 1; is_large++) {
        struct registry *r = open_registry();
        const int32_t fitting = is_large ? 8 : REGISTRY_CACHE_ENTRIES;

        padding = is_large ? REGISTRY_CACHE_BYTES / 8 - 50000 : 0;
        for (int32_t id = 1; id <= fitting; id++)
            ck_assert_int_eq(find(r, id, false), REGISTRY_FOUND);
        find(r, 1, false);
        ck_assert_int_eq(requests, fitting);
        find(r, fitting + 1, false);
        find(r, 1, false);
        ck_assert_int_eq(requests, fitting + 2);
        close_registry(r);
    }
}
END_TEST

START_TEST(failures_are_remembered_briefly)
{
    struct registry *r = open_registry();

    status = 404;
    for (int32_t id = 1; id <= REGISTRY_MISSES_MAX + 1; id++)
        ck_assert_int_eq(find(r, id, true), id <= REGISTRY_MISSES_MAX
                                                ? REGISTRY_NOT_FOUND
                                                : REGISTRY_POSTPONED);
    ck_assert_uint_eq(requests, REGISTRY_MISSES_MAX);
    status = 0;
    ck_assert_int_eq(find(r, 50, false), REGISTRY_UNAVAILABLE);
    status = 200;
    registry_renew(r, REGISTRY_RETRY_MS - 1);
    ck_assert_int_eq(find(r, 1, true), REGISTRY_NOT_FOUND);
    ck_assert_int_eq(find(r, 51, false), REGISTRY_UNAVAILABLE);
    registry_renew(r, REGISTRY_RETRY_MS);
    ck_assert_int_eq(find(r, 1, true), REGISTRY_FOUND);
    ck_assert_int_eq(find(r, 50, false), REGISTRY_FOUND);
    close_registry(r);
}
END_TEST

START_TEST(references_are_loaded_once_and_limited)
{
    struct registry *r = open_registry();

    references = 3;
    levels = 16;
    ck_assert_int_eq(find(r, 1, false), REGISTRY_FOUND);
    ck_assert_uint_eq(requests, 1 + 3 * 16);
    levels = 17;
    ck_assert_int_eq(find(r, 2, false), REGISTRY_NOT_FOUND);
    levels = 1;
    references = REGISTRY_REFERENCES_MAX;
    ck_assert_int_eq(find(r, 3, false), REGISTRY_FOUND);
    references++;
    ck_assert_int_eq(find(r, 4, false), REGISTRY_NOT_FOUND);
    close_registry(r);
}
END_TEST

START_TEST(protobuf_is_requested_again_as_a_descriptor)
{
    struct writer paths = writer_growing();
    struct registry *r = registry_new(answer_protobuf, &paths);

    body = writer_growing();
    ck_assert_int_eq(find(r, 1, false), REGISTRY_FOUND);
    write_u8(&paths, 0);
    ck_assert_str_eq((const char *)paths.data,
                     "/schemas/ids/1?subject=t-value "
                     "/schemas/ids/1?format=serialized&subject=t-value "
                     "/subjects/b/versions/1?format=serialized ");
    writer_release(&paths);
    close_registry(r);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_cache_is_limited_in_entries_and_in_bytes);
    tcase_add_test(tc, failures_are_remembered_briefly);
    tcase_add_test(tc, protobuf_is_requested_again_as_a_descriptor);
    tcase_add_test(tc, references_are_loaded_once_and_limited);
}
