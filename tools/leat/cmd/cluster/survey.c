/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/cluster/survey.h"

#include "proto/base/memory.h"
#include "proto/base/status.h"
#include "proto/rpc/optional_id.h"
#include "tools/leat/output/screen.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PROBE_MS = 2000, PROBES_AT_ONCE = 64 };

static const char address_kind[] = "address_unreachable";

/* A question to one address, with a client of its own. */
struct survey_probe {
    char address[SURVEY_ADDRESS_MAX];
    int32_t advertised_by; /* the active broker of which clients are told it; -1: none */
    int timeout_ms;
    leat_client *client;
    pthread_t thread;
    bool has_thread;
    bool seeks_controller; /* the survey's first broker knew none */

    leat_error error;
    int code;
    int32_t answered_by; /* -1: no answer, or one without the id */
    leat_reply *problems;
    uint64_t unlisted;
    struct survey view; /* with seeks_controller: the cluster as seen from there */
    char place[24], text[SURVEY_ADDRESS_MAX + 400]; /* of its own problem, if it failed */
};

/* ---- the list ------------------------------------------------------------------------
 */

bool problem_is_warning(const leat_problem_row *row)
{
    return strcmp(row->severity, "warning") == 0;
}

static int problem_rank(const leat_problem_row *row)
{
    return strcmp(row->severity, "unavailable") == 0 ? 0
           : problem_is_warning(row)                 ? 2
                                                     : 1;
}

static int problem_compare(const void *left, const void *right)
{
    const leat_problem_row *a = left, *b = right;
    int order = problem_rank(a) - problem_rank(b);

    if (order == 0)
        order = strcmp(a->kind, b->kind);
    if (order == 0)
        order = strcmp(a->place, b->place);
    return order != 0 ? order : (a->node_id > b->node_id) - (a->node_id < b->node_id);
}

static void survey_sort(struct survey *s)
{
    if (s->problem_count > 0)
        qsort(s->problems, s->problem_count, sizeof *s->problems, problem_compare);
}

static leat_problem_row *survey_find(const struct survey *s, const char *kind,
                                     const char *place, int32_t node_id)
{
    for (size_t i = 0; i < s->problem_count; i++) {
        leat_problem_row *row = &s->problems[i];

        if (row->node_id == node_id && strcmp(row->kind, kind) == 0 &&
            strcmp(row->place, place) == 0)
            return row;
    }
    return NULL;
}

static leat_problem_row *survey_append(struct survey *s, const leat_problem_row *row)
{
    s->problems = must_realloc(s->problems, (s->problem_count + 1) * sizeof *s->problems);
    s->problems[s->problem_count] = *row;
    return &s->problems[s->problem_count++];
}

int survey_open(struct survey *s, leat_client *client, int timeout_ms, leat_error *error)
{
    const leat_problem_row *row;
    int code;

    *s = (struct survey){0};
    code = leat_brokers_describe(client, &s->brokers, &s->health, timeout_ms, error);
    if (code == LEAT_OK)
        code =
            leat_problems_describe(client, &s->listed, &s->unlisted, timeout_ms, error);
    if (code != LEAT_OK) {
        survey_release(s);
        return code;
    }
    for (size_t at = 0; (row = leat_reply_problem(s->listed, at)) != NULL; at++)
        survey_append(s, row);
    survey_sort(s);
    return LEAT_OK;
}

void survey_release(struct survey *s)
{
    for (size_t i = 0; i < s->probe_count; i++) {
        leat_reply_free(s->probes[i].problems);
        survey_release(&s->probes[i].view);
    }
    free(s->probes);
    free(s->problems);
    leat_reply_free(s->listed);
    leat_reply_free(s->brokers);
    *s = (struct survey){0};
}

bool survey_is_serving(const struct survey *s)
{
    return s->health.controller_id >= 0 && s->health.leaderless == 0;
}

/* The counts matter where the controller runs a release that lists no cluster problems.
 */
bool survey_is_healthy_but_for(const struct survey *s, const char *kind)
{
    const leat_broker_row *row;
    bool is_healthy = survey_is_serving(s) && s->health.under_replicated == 0;

    for (size_t at = 0; (row = leat_reply_broker_state(s->brokers, at)) != NULL; at++)
        if (row->faulty > 0 ||
            (strcmp(row->state, "active") != 0 && (row->replicas > 0 || row->voter)))
            is_healthy = false;
    for (size_t at = 0; at < s->problem_count; at++)
        if (!problem_is_warning(&s->problems[at]) &&
            strcmp(s->problems[at].kind, kind) != 0)
            is_healthy = false;
    return is_healthy;
}

bool survey_is_healthy(const struct survey *s)
{
    return survey_is_healthy_but_for(s, "");
}

const char *survey_state(const struct survey *s)
{
    return !survey_is_serving(s)  ? "unhealthy"
           : survey_is_healthy(s) ? "healthy"
                                  : "degraded";
}

const char *survey_counts(const struct survey *s, char out[static SURVEY_VERDICT_MAX])
{
    const leat_cluster_health *h = &s->health;

    /* After a start, a broker applies its metadata only once there is a controller. */
    if (h->controller_id < 0 && leat_reply_len(s->brokers) == 0)
        return "brokers and topics are not known until there is a controller";
    snprintf(out, SURVEY_VERDICT_MAX,
             "%" PRIu64 " %s, %" PRIu64 " %s, %" PRIu64 " without a leader, %" PRIu64
             " under-replicated%s",
             h->topics, plural(h->topics, "topic", "topics"), h->partitions,
             plural(h->partitions, "partition", "partitions"), h->leaderless,
             h->under_replicated, h->controller_id < 0 ? " (the last known state)" : "");
    return out;
}

/* ---- whom to ask ---------------------------------------------------------------------
 */

static void survey_add_probe(struct survey *s, const char *address, int32_t advertised_by)
{
    struct survey_probe *p;

    for (size_t i = 0; advertised_by < 0 && i < s->probe_count; i++)
        if (strcmp(s->probes[i].address, address) == 0)
            return;
    s->probes = must_realloc(s->probes, (s->probe_count + 1) * sizeof *s->probes);
    p = &s->probes[s->probe_count++];
    *p = (struct survey_probe){.advertised_by = advertised_by,
                               .answered_by = -1,
                               .seeks_controller = s->health.controller_id < 0};
    snprintf(p->address, sizeof p->address, "%s", address);
}

void survey_format_address(char out[static SURVEY_ADDRESS_MAX], const char *host,
                           uint16_t port)
{
    snprintf(out, SURVEY_ADDRESS_MAX, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host,
             port);
}

bool survey_next_address(const char **list, char out[static SURVEY_ADDRESS_MAX])
{
    size_t len;

    *list += strspn(*list, ", \t\r\n");
    len = strcspn(*list, ", \t\r\n");
    snprintf(out, SURVEY_ADDRESS_MAX, "%.*s", (int)len, *list);
    *list += len;
    return len > 0;
}

static void survey_add_broker_probe(struct survey *s, const char *host, uint16_t port,
                                    int32_t advertised_by)
{
    char address[SURVEY_ADDRESS_MAX];

    survey_format_address(address, host, port);
    survey_add_probe(s, address, advertised_by);
}

static bool survey_is_active(const struct survey *s, int32_t node_id)
{
    const leat_broker_row *row;

    for (size_t at = 0; (row = leat_reply_broker_state(s->brokers, at)) != NULL; at++)
        if (row->node_id == node_id)
            return strcmp(row->state, "active") == 0;
    return false;
}

/* The metadata has the addresses of this client's listener. False if it was not had. */
static bool survey_add_advertised(struct survey *s, leat_client *client, int timeout_ms)
{
    const leat_cluster_row *row;
    leat_reply *reply;
    leat_error error;

    if (s->health.controller_id < 0 ||
        leat_cluster_describe(client, &reply, timeout_ms, &error) != LEAT_OK)
        return false;
    for (size_t at = 0; (row = leat_reply_broker(reply, at)) != NULL; at++)
        if (survey_is_active(s, row->node_id))
            survey_add_broker_probe(s, row->host, row->port, row->node_id);
    leat_reply_free(reply);
    return true;
}

/* Brokers without heartbeats, and the addresses that the user gave, where a broker may
 * run that has never registered. */
static void survey_add_others(struct survey *s, const char *list, bool has_advertised)
{
    const leat_broker_row *row;
    char address[SURVEY_ADDRESS_MAX];

    for (size_t at = 0; (row = leat_reply_broker_state(s->brokers, at)) != NULL; at++)
        if (!has_advertised || strcmp(row->state, "active") != 0)
            survey_add_broker_probe(s, row->host, row->port, -1);
    while (survey_next_address(&list, address))
        survey_add_probe(s, address, -1);
}

/* ---- asking --------------------------------------------------------------------------
 */

static void survey_ignore_log(int level, const char *message, void *arg)
{
    (void)level, (void)message, (void)arg;
}

static void *survey_probe_run(void *arg)
{
    struct survey_probe *p = arg;
    int32_t answered_by = 0;
    leat_error ignored;

    p->code = leat_problems_describe_local(p->client, &p->problems, &p->unlisted,
                                           &answered_by, p->timeout_ms, &p->error);
    p->answered_by = optional_id_decode(answered_by);
    if (p->code == LEAT_OK && p->seeks_controller)
        (void)survey_open(&p->view, p->client, p->timeout_ms, &ignored);
    leat_client_close(p->client, 0);
    return NULL;
}

/* A probe that cannot start leaves LEAT_OK and no answer: it says nothing of the broker.
 */
static void survey_probe_start(struct survey_probe *p, leat_conf *conf, int timeout_ms)
{
    p->timeout_ms = timeout_ms;
    if (leat_conf_set(conf, "bootstrap.servers", p->address, &p->error) != LEAT_OK ||
        (p->client = leat_client_open(conf, &p->error)) == NULL)
        return;
    p->has_thread = pthread_create(&p->thread, NULL, survey_probe_run, p) == 0;
    if (!p->has_thread)
        survey_probe_run(p);
}

static void survey_run_probes(struct survey *s, leat_conf *conf, int timeout_ms)
{
    leat_conf_log(conf, survey_ignore_log, NULL);
    for (size_t first = 0; first < s->probe_count; first += PROBES_AT_ONCE) {
        const size_t left = s->probe_count - first;
        const size_t end = first + (left < PROBES_AT_ONCE ? left : PROBES_AT_ONCE);

        for (size_t i = first; i < end; i++)
            survey_probe_start(&s->probes[i], conf, timeout_ms);
        for (size_t i = first; i < end; i++)
            if (s->probes[i].has_thread)
                pthread_join(s->probes[i].thread, NULL);
    }
}

/* ---- what they said ------------------------------------------------------------------
 */

bool survey_has_reached(const struct survey *s, int32_t node_id)
{
    for (size_t i = 0; i < s->probe_count; i++) {
        const struct survey_probe *p = &s->probes[i];

        if (p->problems != NULL &&
            (p->answered_by >= 0 ? p->answered_by : p->advertised_by) == node_id)
            return true;
    }
    return false;
}

/* The broker that was asked first may be the only one without a controller. */
static void survey_adopt_view_with_controller(struct survey *s)
{
    for (size_t i = 0; i < s->probe_count && s->health.controller_id < 0; i++) {
        struct survey *view = &s->probes[i].view, first = *s;

        if (view->listed == NULL || view->health.controller_id < 0)
            continue;
        *s = *view;
        s->probes = first.probes;
        s->probe_count = first.probe_count;
        first.probes = NULL;
        first.probe_count = 0;
        *view = first;
    }
}

/* Few of the cluster's problems differ between brokers for long: a broker that is cut off
 * has no controller, though the others have one, and only a voter with a newer log
 * recognises a restored one. */
static void survey_merge_probe(struct survey *s, const struct survey_probe *p)
{
    const leat_problem_row *row;

    for (size_t at = 0; (row = leat_reply_problem(p->problems, at)) != NULL; at++) {
        leat_problem_row *known = survey_find(s, row->kind, row->place, row->node_id);
        leat_problem_row own = *row;

        if (row->of_cluster && strcmp(row->kind, "controller_lost") != 0 &&
            strcmp(row->kind, "voter_restored") != 0) {
            if (s->health.controller_id < 0 || strcmp(row->kind, "no_controller") != 0)
                continue;
            own.node_id = p->answered_by;
            own.text = "no contact with the controller";
            own.advice =
                "check its network to the voters ('leat cluster quorum' lists them)";
            own.severity = "degraded";
            known = survey_find(s, own.kind, own.place, own.node_id);
            own.of_cluster = false;
        }
        if (known != NULL)
            *known = own;
        else
            survey_append(s, &own);
    }
    if (p->unlisted > s->unlisted)
        s->unlisted = p->unlisted;
}

/* A broker's own refusal, such as of the login, proves that the address is reachable. */
static bool survey_probe_has_failed(const struct survey_probe *p)
{
    return p->advertised_by >= 0 &&
           (p->code < 0 || (p->answered_by >= 0 && p->answered_by != p->advertised_by));
}

/* For the cluster it is a warning, as the fault may be one client's. This client cannot
 * use the broker. */
static void survey_add_unreachable(struct survey *s, struct survey_probe *p)
{
    leat_problem_row *row;

    snprintf(p->place, sizeof p->place, "broker %d", p->advertised_by);
    snprintf(
        p->text, sizeof p->text,
        "broker %d is active, but this client cannot reach its advertised address %s "
        "(%.256s)",
        p->advertised_by, p->address,
        p->code != LEAT_OK ? leat_code_text(p->code) : "another broker answers there");
    row = survey_find(s, address_kind, p->place, p->advertised_by);
    if (row == NULL)
        row = survey_append(s, &(leat_problem_row){.node_id = p->advertised_by,
                                                   .kind = address_kind,
                                                   .place = p->place,
                                                   .since_ms = (int64_t)time(NULL) * 1000,
                                                   .of_cluster = true});
    row->text = p->text;
    row->severity = "degraded";
    row->advice =
        "check that it runs, the network and port mappings; to correct the "
        "address, 'leat config set advertise=HOST:PORT' with -b naming that broker";
}

/* Such a broker cannot check a login, so it cannot tell its problems. */
static void survey_add_unjoined(struct survey *s, const struct survey_probe *p)
{
    survey_append(s, &(leat_problem_row){
                         .node_id = -1,
                         .kind = "controller_lost",
                         .severity = "degraded",
                         .place = p->address,
                         .since_ms = (int64_t)time(NULL) * 1000,
                         .text = "the broker at this address has not joined the cluster, "
                                 "and refuses logins",
                         .advice = "see its log or /metrics; check cluster.secret.file "
                                   "and its network to the voters",
                         .of_cluster = true});
}

/* This client's findings replace what another client has reported. */
static void survey_merge_addresses(struct survey *s, leat_client *client, int timeout_ms)
{
    int32_t *unreachable = must_alloc((s->probe_count + 1) * sizeof *unreachable);
    const size_t listed = s->problem_count;
    size_t count = 0, kept = 0;
    bool has_changed;
    leat_error error;

    for (size_t i = 0; i < s->probe_count; i++)
        if (survey_probe_has_failed(&s->probes[i])) {
            survey_add_unreachable(s, &s->probes[i]);
            unreachable[count++] = s->probes[i].advertised_by;
        }
    has_changed = s->problem_count > listed;
    for (size_t i = 0; i < s->problem_count; i++)
        if (strcmp(s->problems[i].kind, address_kind) == 0 &&
            problem_is_warning(&s->problems[i]))
            has_changed = true;
        else
            s->problems[kept++] = s->problems[i];
    s->problem_count = kept;
    if (has_changed && leat_unreachable_report(client, unreachable, count, timeout_ms,
                                               &error) != LEAT_OK)
        print_error("leat: %s", error.text);
    free(unreachable);
}

void survey_probe_brokers(struct survey *s, struct session *session, int timeout_ms)
{
    const int probe_ms = timeout_ms < PROBE_MS ? timeout_ms : PROBE_MS;
    leat_client *client = session_client(session);
    leat_conf *conf = session_conf(session);
    bool has_advertised;

    if (conf == NULL)
        return;
    has_advertised = survey_add_advertised(s, client, probe_ms);
    survey_add_others(s, session_brokers(session), has_advertised);
    survey_run_probes(s, conf, probe_ms);
    leat_conf_free(conf);
    survey_adopt_view_with_controller(s);
    for (size_t i = 0; i < s->probe_count; i++)
        if (s->probes[i].answered_by >= 0)
            survey_merge_probe(s, &s->probes[i]);
        else if (s->probes[i].code == STATUS_NOT_READY)
            survey_add_unjoined(s, &s->probes[i]);
    if (has_advertised)
        survey_merge_addresses(s, client, probe_ms);
    survey_sort(s);
}

int survey_take(struct survey *s, struct invocation *i)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    *s = (struct survey){0};
    if (client == NULL)
        return EXIT_REFUSED;
    if (survey_open(s, client, session_timeout_ms(i->session), &error) != LEAT_OK) {
        s->failure = error.code;
        return fail_error(i->output, &error);
    }
    survey_probe_brokers(s, i->session, session_timeout_ms(i->session));
    return EXIT_DONE;
}
