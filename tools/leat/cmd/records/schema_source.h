/* SPDX-License-Identifier: Apache-2.0
 *
 * Where `leat consume` and `leat produce` get schemas: files, and the registry of
 * --registry or of the setting schema.registry.url. Functions that return an exit code
 * have printed the cause of a failure. */
#pragma once

#include "broker/io/net/registry_client.h"
#include "proto/schema/record_decoder.h"
#include "tools/leat/cli/session.h"

/* Zero at first. */
struct schema_source {
    struct registry_client *client; /* NULL: there is no registry */
    struct record_decoder decoder;
    int64_t renewed_ms;
};

/* Whether any flag names a registry or a schema. */
bool schema_source_is_given(const struct invocation *i);
int schema_source_open(struct schema_source *s, const struct invocation *i);
void schema_source_close(struct schema_source *s);
/* Before lookups: they may take --timeout together. */
void schema_source_renew(struct schema_source *s, const struct invocation *i);
/* For a lookup that has failed. */
int schema_source_exit_code(enum registry_outcome outcome);
