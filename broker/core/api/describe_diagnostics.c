/* SPDX-License-Identifier: Apache-2.0
 *
 * This broker's metrics and recent log lines, which the process provides. */
#include "broker/core/api/api.h"

#include <string.h>

/* Empties the writer into the answer's arena. NULL without memory. */
static char *diagnostics_take_text(struct request *r, struct writer *w)
{
    char *text = w->failed    ? NULL
                 : w->len > 0 ? arena_text(&r->arena, w->data, w->len)
                              : answer_constant("");

    writer_release(w);
    return text;
}

static bool diagnostics_split_lines(struct request *r, char *text,
                                    Leat__DescribeDiagnosticsResponse *a)
{
    size_t count = 0;

    for (const char *at = text; (at = strchr(at, '\n')) != NULL; at++)
        count++;
    a->log_lines = (char **)request_alloc(r, (count + 1) * sizeof(char *));
    for (char *end; a->log_lines != NULL && (end = strchr(text, '\n')) != NULL;
         text = end + 1) {
        *end = '\0';
        a->log_lines[a->n_log_lines++] = text;
    }
    return a->log_lines != NULL;
}

void handle_describe_diagnostics(struct node *n, struct request *r)
{
    const Leat__DescribeDiagnosticsRequest *q =
        REQUEST_AS(Leat__DescribeDiagnosticsRequest, r);
    Leat__DescribeDiagnosticsResponse *a = ANSWER_NEW(
        Leat__DescribeDiagnosticsResponse, leat__describe_diagnostics_response, r);
    struct writer metrics = writer_growing(), lines = writer_growing();
    char *metrics_text, *lines_text;

    if (q->metrics && n->o.write_metrics != NULL)
        n->o.write_metrics(n->o.ctx, &metrics);
    if (n->o.write_log_lines != NULL)
        n->o.write_log_lines(q->log_lines, &lines);
    metrics_text = diagnostics_take_text(r, &metrics);
    lines_text = diagnostics_take_text(r, &lines);
    if (a == NULL || metrics_text == NULL || lines_text == NULL ||
        !diagnostics_split_lines(r, lines_text, a)) {
        request_refuse_memory(r);
        return;
    }
    a->metrics = metrics_text;
    request_answer(r, &a->base);
}
