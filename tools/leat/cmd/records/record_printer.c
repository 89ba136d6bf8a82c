/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/record_printer.h"

#include "proto/base/check.h"
#include "proto/json/json_out.h"
#include "proto/json/json_text.h"
#include "proto/schema/protobuf.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/output/screen.h"

#include <unistd.h>

enum { FAILURES_SHOWN = 3 };

#define COMMITTED_HINT "; --isolation committed leaves them out"

int record_printer_open(struct record_printer *p, struct invocation *i,
                        bool read_committed, bool is_isolation_given)
{
    const char *where = flag_text(i, "where", NULL);
    char why[WHERE_WHY];

    *p = (struct record_printer){
        .i = i,
        .is_json = i->output->format == OUTPUT_JSON,
        .is_terminal = screen_is(STDOUT_FILENO),
        .decodes = flag_given(i, "decode") || schema_source_is_given(i),
        .sees_uncommitted = !read_committed,
        .warns_of_uncommitted = !is_isolation_given,
        .parts = {{.buffer = writer_growing()}, {.buffer = writer_growing()}},
        .members = writer_growing(),
        .outcomes.i = i};
    if (!format_compile(&p->format, flag_text(i, "format", "%v\\n"), why))
        return fail(i->output, EXIT_USAGE, "-f: %s", why);
    if (where != NULL &&
        (p->where = where_parse(&p->arena, bytes_of(where), why)) == NULL)
        return fail(i->output, EXIT_USAGE, "--where: %s", why);
    if ((flag_given(i, "message") && !flag_given(i, "schema")) ||
        (flag_given(i, "key-message") && !flag_given(i, "key-schema")))
        return fail(i->output, EXIT_USAGE,
                    "--message needs --schema, and --key-message needs --key-schema");
    return p->decodes ? schema_source_open(&p->schemas, i) : EXIT_DONE;
}

void record_printer_close(struct record_printer *p)
{
    if (p->undecoded > FAILURES_SHOWN)
        print_error("leat: %llu keys and values in all could not be decoded",
                    (unsigned long long)p->undecoded);
    if (p->unreadable > 1)
        print_error("leat: --where left out %llu values that are not JSON",
                    (unsigned long long)p->unreadable);
    outcome_lookup_release(&p->outcomes);
    arena_release(&p->arena);
    writer_release(&p->members);
    writer_release(&p->parts[0].buffer);
    writer_release(&p->parts[1].buffer);
    schema_source_close(&p->schemas);
    format_release(&p->format);
}

static struct bytes printer_view(leat_bytes bytes)
{
    return (struct bytes){bytes.data, bytes.len};
}

static struct bytes printer_find_header(const void *ctx, struct bytes name)
{
    const leat_record *record = ctx;

    for (size_t n = record->header_count; n-- > 0;)
        if (bytes_equal(printer_view(record->headers[n].name), name))
            return printer_view(record->headers[n].value);
    return (struct bytes){0};
}

/* Replaces the key or the value with its JSON. A failure of the registry may pass, so no
 * record is printed or committed as bytes because of it. */
static bool printer_decode(struct record_printer *p, leat_record *record, bool is_key)
{
    leat_bytes *data = is_key ? &record->key : &record->value;
    struct decoded *part = &p->parts[is_key];
    const struct bytes header =
        printer_find_header(record, bytes_of(record_decoder_header_name(is_key)));

    record_decode_part(&p->schemas.decoder, record->topic, is_key, printer_view(*data),
                       header, part);
    if (part->lookup == REGISTRY_POSTPONED &&
        (part->why[0] != '\0' || where_reads_key(p->where))) {
        registry_renew(p->schemas.decoder.registry, monotonic_ms());
        record_decode_part(&p->schemas.decoder, record->topic, is_key,
                           printer_view(*data), header, part);
    }
    if (part->json.data != NULL && part->format == SCHEMA_PROTOBUF && !is_key &&
        !p->has_decoded_protobuf) {
        const struct schema *local = p->schemas.decoder.local[false].schema;

        p->has_decoded_protobuf = true;
        if (local != NULL && local->file->nested_count > 1 &&
            !flag_given(p->i, "message"))
            print_error("leat: the schema has several messages; unless a record names "
                        "one, it is decoded as the first, and --message chooses another");
    }
    if (part->json.data != NULL)
        *data = (leat_bytes){part->json.data, part->json.len};
    if (part->lookup == REGISTRY_UNAVAILABLE || part->lookup == REGISTRY_FORBIDDEN) {
        p->code =
            fail(p->i->output, schema_source_exit_code(part->lookup), "%s", part->why);
        return false;
    }
    if (part->why[0] != '\0' && ++p->undecoded <= FAILURES_SHOWN)
        print_error("leat: %s/%d at offset %lld: the %s is not decoded: %s",
                    record->topic, record->partition, (long long)record->offset,
                    is_key ? "key" : "value", part->why);
    return true;
}

static bool printer_matches(struct record_printer *p, const leat_record *r)
{
    const enum where_result result = where_test(
        p->where, &(struct where_record){r->partition, r->offset, r->timestamp_ms,
                                         printer_view(r->key), printer_view(r->value),
                                         printer_find_header, r});

    if (result == WHERE_UNREADABLE && p->unreadable++ == 0)
        print_error("leat: %s/%d at offset %lld: the value is not JSON, so --where "
                    "leaves it out%s",
                    r->topic, r->partition, (long long)r->offset,
                    p->decodes
                        ? ""
                        : "; for Avro or Protobuf, add --decode, --registry or --schema");
    return result == WHERE_MATCHES;
}

/* Only JSON has a place for the outcome, so for other output it is not looked up. */
static enum outcome printer_find_outcome(struct record_printer *p,
                                         const leat_batch *batch, size_t index)
{
    static const char *const warnings[OUTCOMES] = {
        [OUTCOME_ABORTED] =
            "records of aborted transactions, marked with \"transaction\":\"aborted\"",
        [OUTCOME_OPEN] = "records of transactions that may still be aborted, marked with "
                         "\"transaction\":\"open\"",
        [OUTCOME_UNKNOWN] = "records of transactions, also of any aborted ones"};
    const leat_record *record = leat_batch_at(batch, index);
    enum outcome outcome = OUTCOME_UNKNOWN;

    if (!p->sees_uncommitted || !leat_batch_is_transactional(batch, index))
        return OUTCOME_COMMITTED;
    if (p->is_json)
        outcome =
            outcome_lookup_find(&p->outcomes, record,
                                leat_batch_at(batch, leat_batch_len(batch) - 1)->offset);
    if (p->warns_of_uncommitted && outcome != OUTCOME_COMMITTED &&
        !p->has_warned[outcome])
        print_error("leat: the output has %s" COMMITTED_HINT, warnings[outcome]);
    p->has_warned[outcome] = true;
    return outcome;
}

/* With --decode, what is decoded stands in the line as JSON, and so does a value that is
 * an object or an array. `leat produce -i json` refuses both; it would misread other
 * JSON. */
static bool printer_print_json(struct record_printer *p, const leat_record *record,
                               enum outcome outcome)
{
    static const char *const names[OUTCOMES] = {NULL, "aborted", "open", "unknown"};
    const struct bytes key = p->parts[true].json;
    struct bytes value = p->parts[false].json;

    if (p->decodes && value.data == NULL &&
        json_text_kind(json_text_check(printer_view(record->value))) >= JSON_KIND_ARRAY)
        value = printer_view(record->value);
    p->members.len = 0;
    write_u8(&p->members, '0'); /* so that a comma follows */
    if (key.data != NULL)
        json_put_raw(&p->members, "key", key);
    if (value.data != NULL)
        json_put_raw(&p->members, "value", value);
    decoded_put_status(&p->members, &p->parts[true], true);
    decoded_put_status(&p->members, &p->parts[false], false);
    if (names[outcome] != NULL)
        json_put_text(&p->members, "transaction", names[outcome]);
    CHECK(!p->members.failed);
    return format_json(record,
                       &(struct format_members){{p->members.data + 1, p->members.len - 1},
                                                key.data != NULL,
                                                value.data != NULL,
                                                p->is_terminal});
}

enum print_result record_printer_print(struct record_printer *p, const leat_batch *batch,
                                       size_t index)
{
    leat_record record = *leat_batch_at(batch, index);
    enum outcome outcome;

    if (p->decodes) {
        schema_source_renew(&p->schemas, p->i);
        if (!printer_decode(p, &record, true) || !printer_decode(p, &record, false))
            return PRINT_FAILED;
    }
    if (p->where != NULL && !printer_matches(p, &record))
        return PRINT_FILTERED;
    outcome = printer_find_outcome(p, batch, index);
    return (p->is_json ? printer_print_json(p, &record, outcome)
                       : format_print(&p->format, &record, stdout, p->is_terminal))
               ? PRINT_DONE
               : PRINT_FAILED;
}
