/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/cluster/report_brokers.h"

#include "proto/base/memory.h"
#include "tools/leat/cli/units.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

enum { BROKERS_AT_ONCE = 32, METADATA_MS = 2000 };

struct report_request {
    struct report_broker *broker;
    leat_client *client;
    uint32_t log_lines;
    int timeout_ms;
    pthread_t thread;
    bool has_thread;
};

/* ---- whom to ask ---- */

static void report_add_address(struct report_brokers *brokers, const char *address,
                               int32_t node_id)
{
    struct report_broker *b;

    for (size_t at = 0; at < brokers->count; at++)
        if (strcmp(brokers->list[at].address, address) == 0 ||
            (node_id >= 0 && brokers->list[at].node_id == node_id))
            return;
    brokers->list = must_realloc(brokers->list, (brokers->count + 1) * sizeof *b);
    b = &brokers->list[brokers->count++];
    *b = (struct report_broker){.node_id = node_id};
    snprintf(b->address, sizeof b->address, "%s", address);
}

/* The metadata comes first, as it has the addresses of this client's listener. */
static void report_list_addresses(struct report_brokers *brokers, struct session *session,
                                  const struct overview *o)
{
    const char *given = session_brokers(session);
    char address[SURVEY_ADDRESS_MAX];
    const leat_cluster_row *listed;
    const leat_broker_row *known;
    leat_reply *metadata;

    if (o->parts[PART_TOPICS].error.code == LEAT_OK &&
        leat_cluster_describe(session_client(session), &metadata, METADATA_MS, NULL) ==
            LEAT_OK) {
        for (size_t at = 0; (listed = leat_reply_broker(metadata, at)) != NULL; at++) {
            survey_format_address(address, listed->host, listed->port);
            report_add_address(brokers, address, listed->node_id);
        }
        leat_reply_free(metadata);
    }
    for (size_t at = 0; (known = leat_reply_broker_state(o->survey.brokers, at)); at++) {
        survey_format_address(address, known->host, known->port);
        report_add_address(brokers, address, known->node_id);
    }
    while (survey_next_address(&given, address))
        report_add_address(brokers, address, -1);
}

/* ---- asking ---- */

/* The broker's own word for its id replaces what the address suggested. */
static void report_take_node_id(struct report_broker *b)
{
    const leat_config_row *row;
    int64_t id;

    for (size_t at = 0; (row = leat_reply_config(b->settings, at)) != NULL; at++)
        if (strcmp(row->key, "node.id") == 0 &&
            parse_number(row->value, 0, INT32_MAX, &id))
            b->node_id = (int32_t)id;
}

/* The first request is not retried, so a broker that is down fails at once. */
static void *report_request_run(void *arg)
{
    struct report_request *r = arg;
    struct report_broker *b = r->broker;
    const int code =
        leat_diagnostics_describe(r->client, true, r->log_lines, &b->diagnostics,
                                  r->timeout_ms, &b->diagnostics_error);

    if (exit_code_of(code) == EXIT_UNREACHABLE)
        b->settings_error = b->diagnostics_error;
    else if (leat_config_describe(r->client, LEAT_BROKER, "", &b->settings, r->timeout_ms,
                                  &b->settings_error) == LEAT_OK)
        report_take_node_id(b);
    leat_client_close(r->client, 0);
    return NULL;
}

static void report_request_start(struct report_request *r, struct session *session)
{
    r->client = session_open_silent_client(session, r->broker->address);
    if (r->client == NULL) {
        r->broker->settings_error = r->broker->diagnostics_error = (leat_error){
            .code = LEAT_E_INVALID_ARGUMENT, .text = "no client could be opened for it"};
        return;
    }
    r->has_thread = pthread_create(&r->thread, NULL, report_request_run, r) == 0;
    if (!r->has_thread)
        report_request_run(r);
}

/* By id, unknown ones last; of two addresses of a broker, first the one that answered. */
static int report_compare_brokers(const void *left, const void *right)
{
    const struct report_broker *a = left, *b = right;

    if (a->node_id != b->node_id)
        return (uint32_t)a->node_id < (uint32_t)b->node_id ? -1 : 1;
    if ((a->settings == NULL) != (b->settings == NULL))
        return a->settings == NULL ? 1 : -1;
    return strcmp(a->address, b->address);
}

static void report_drop_duplicates(struct report_brokers *brokers)
{
    size_t kept = 0;

    if (brokers->count > 0)
        qsort(brokers->list, brokers->count, sizeof *brokers->list,
              report_compare_brokers);
    for (size_t at = 0; at < brokers->count; at++) {
        const struct report_broker *b = &brokers->list[at];

        if (kept > 0 && b->node_id >= 0 &&
            brokers->list[kept - 1].node_id == b->node_id) {
            leat_reply_free(b->settings);
            leat_reply_free(b->diagnostics);
        } else {
            brokers->list[kept++] = *b;
        }
    }
    brokers->count = kept;
}

void report_brokers_read(struct report_brokers *out, struct session *session,
                         const struct overview *o, uint32_t log_lines)
{
    *out = (struct report_brokers){0};
    report_list_addresses(out, session, o);
    for (size_t first = 0; first < out->count; first += BROKERS_AT_ONCE) {
        struct report_request requests[BROKERS_AT_ONCE];
        size_t count = 0;

        for (; count < BROKERS_AT_ONCE && first + count < out->count; count++) {
            requests[count] =
                (struct report_request){.broker = &out->list[first + count],
                                        .log_lines = log_lines,
                                        .timeout_ms = session_timeout_ms(session)};
            report_request_start(&requests[count], session);
        }
        for (size_t n = 0; n < count; n++)
            if (requests[n].has_thread)
                pthread_join(requests[n].thread, NULL);
    }
    report_drop_duplicates(out);
}

void report_brokers_release(struct report_brokers *brokers)
{
    for (size_t at = 0; at < brokers->count; at++) {
        leat_reply_free(brokers->list[at].settings);
        leat_reply_free(brokers->list[at].diagnostics);
    }
    free(brokers->list);
    *brokers = (struct report_brokers){0};
}
