/* SPDX-License-Identifier: Apache-2.0
 *
 * One broker's metrics and recent log lines. */
#include "client/admin/admin.h"

static enum status diagnostics_take(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeDiagnosticsResponse *m = (const void *)message;
    struct leat_reply *r = a->reply;
    const char **lines = arena_alloc(&r->arena, (m->n_log_lines + 1) * sizeof *lines);
    const char *metrics = reply_text(r, m->metrics);

    if (lines == NULL || metrics == NULL || !reply_reserve(r, 1))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_log_lines; i++)
        if ((lines[i] = reply_text(r, m->log_lines[i])) == NULL)
            return STATUS_NO_MEMORY;
    *(leat_diagnostics_row *)reply_row(r) = (leat_diagnostics_row){
        .metrics = metrics, .log_lines = lines, .log_line_count = m->n_log_lines};
    return STATUS_OK;
}

int leat_diagnostics_describe(leat_client *client, bool metrics, uint32_t log_lines,
                              leat_reply **reply, int timeout_ms, leat_error *error)
{
    Leat__DescribeDiagnosticsRequest m = LEAT__DESCRIBE_DIAGNOSTICS_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_DIAGNOSTICS)) == NULL;
        a.older = "this broker's release cannot send its metrics and log";
        a.call.repeat = true;
        a.call.once = true;
        m.metrics = metrics;
        m.log_lines = log_lines;
        code = admin_ask(&a, RPC_DESCRIBE_DIAGNOSTICS, &m.base, diagnostics_take,
                         timeout_ms, error, "describe diagnostics");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}
