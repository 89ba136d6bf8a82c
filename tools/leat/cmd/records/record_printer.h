/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat consume` does with each record: decode, filter, mark and print it. */
#pragma once

#include "proto/schema/where.h"
#include "tools/leat/cmd/records/outcome_lookup.h"
#include "tools/leat/cmd/records/schema_source.h"
#include "tools/leat/output/format.h"

struct record_printer {
    struct invocation *i;
    int code; /* of a failure that was printed */

    /* private */
    struct format format;
    bool has_decoded_protobuf;
    bool is_json, is_terminal, decodes, sees_uncommitted, warns_of_uncommitted;
    struct schema_source schemas;
    struct decoded parts[2]; /* the value and the key */
    struct writer members;   /* of a line of JSON */
    struct arena arena;
    const struct where *where;
    struct outcome_lookup outcomes;
    uint64_t undecoded, unreadable;
    bool has_warned[OUTCOMES];
};

enum print_result { PRINT_DONE, PRINT_FILTERED, PRINT_FAILED };

/* An exit code. record_printer_close follows either way. */
int record_printer_open(struct record_printer *p, struct invocation *i,
                        bool read_committed, bool is_isolation_given);
/* Also says how many records could not be decoded. */
void record_printer_close(struct record_printer *p);

/* FAILED: stdout has failed, or `code` is set because the registry cannot be asked. */
enum print_result record_printer_print(struct record_printer *p, const leat_batch *batch,
                                       size_t index);
