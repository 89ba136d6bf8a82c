/* SPDX-License-Identifier: Apache-2.0
 *
 * Start: lock the directory, bind the ports, recover on shard 0, open the nodes one after
 * the other, then let all of them serve. Stop: accept nothing more, let what is under way
 * be answered, wait until no errand is on its way either, close. */
#include "broker/io/broker_inner.h"

#include "broker/io/gateway/decoder.h"
#include "broker/io/sys/audit_file.h"
#include "broker/io/net/certificates.h"
#include "broker/io/sys/clock.h"
#include "broker/io/controllers.h"
#include "broker/io/controllers_watch.h"
#include "broker/io/datadir/data_dir.h"
#include "broker/io/sys/fatal.h"
#include "broker/io/auth/first_users.h"
#include "broker/core/settings/listener_config.h"
#include "broker/io/gateway/mqtt_connection.h"
#include "broker/io/http/http.h"
#include "broker/io/sys/large.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/auth/logins.h"
#include "broker/io/http/metrics_page.h"
#include "broker/io/sys/process.h"
#include "broker/io/sys/processors.h"
#include "broker/io/sys/reload.h"
#include "broker/io/shard.h"
#include "broker/io/datadir/temporary.h"
#include "proto/base/arena.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    POLL_MS = 5,
    RELOAD_MS = 5000, /* changed files are noticed */
    PATIENCE_S = 3,   /* before the log says what the start waits for, again and again */
    EXIT_FAILED = 1,
    EXIT_SLOW = 3,
};

/* ---- starting ------------------------------------------------------------------------
 */

static void announce(struct broker *b, const char *address)
{
    char line[ENDPOINT_TEXT + 1];
    int fd = b->options->ready_fd;
    int len = snprintf(line, sizeof line, "%s\n", address);

    if (fd >= 0) {
        if (write(fd, line, (size_t)len) != len)
            SAY(WARN, "broker.ready_fd",
                "the descriptor of --ready-fd cannot be written to: its reader is gone");
        close(fd);
    }
    if (b->temporary != NULL) {
        printf("leatd is listening on %s; its data is deleted when it exits (^C)\n",
               address);
        if (b->http != NULL && b->pages.has_console) {
            endpoint_format(&b->http_address, line);
            printf("its console is at http://%s/\n", line);
        }
        fflush(stdout);
    }
    process_notify("READY=1\nSTATUS=serving");
}

static void tell_ready(struct broker *b)
{
    const struct shard *first = &b->shards[0];
    const struct door *last = &b->doors.list[b->doors.count - 1];
    char address[ENDPOINT_TEXT], http[ENDPOINT_TEXT] = "none",
                                 mqtt[ENDPOINT_TEXT] = "none";

    endpoint_format(&b->doors.list[0].at, address);
    if (b->http != NULL)
        endpoint_format(&b->http_address, http);
    if (last->protocol == &mqtt_protocol)
        endpoint_format(&last->at, mqtt);
    SAY(INFO, "broker.ready", "accepting connections", TEXT("address", address),
        TEXT("http", http), TEXT("mqtt", mqtt), TEXT("data", b->dir.path),
        NUM("shards", b->count),
        NUM("memory_limit", (int64_t)memory_account_plan(b->budget.memory)->limit),
        TEXT("disk", first->disk_kind), TEXT("disk_reason", first->disk_reason),
        NUM("recovered_frames", first->recovery.frames),
        NUM("recovered_bytes", first->recovery.bytes),
        NUM("torn_journals", first->recovery.torn), NUM("logs", first->recovery.logs),
        NUM("ready_ms", (clock_mono_us() - b->started_us) / 1000),
        TEXT("version", LEAT_VERSION));
    announce(b, address);
}

static bool all_are(const struct broker *b, enum shard_state state)
{
    for (unsigned i = 0; i < b->count; i++)
        if (shard_state(&b->shards[i]) != state)
            return false;
    return true;
}

static void order_all(struct broker *b, enum shard_order order)
{
    for (unsigned i = 0; i < b->count; i++)
        shard_command(&b->shards[i], order);
}

static void give_up(struct broker *b, const struct shard *s)
{
    SAY(ERROR, "broker.start", s->why[0] ? s->why : status_text(s->status),
        TEXT("error", status_text(s->status)), TEXT("data", b->dir.path),
        NUM("shard", s->index));
    b->status = EXIT_FAILED;
    event_base_loopbreak(b->base);
}

/* The ports are open; ready is who the cluster has taken in as well. */
static void look_ready(struct broker *b)
{
    if (b->told_ready || !atomic_load(&b->shards[0].is_ready))
        return;
    b->told_ready = true;
    event_del(b->waiting);
    tell_ready(b);
}

static void on_waiting(evutil_socket_t fd, short what, void *arg)
{
    const struct broker *b = arg;
    char why[160], status[200];

    if (broker_is_serving(b) || broker_is_ready(arg, why) || b->stage != SERVING)
        return;
    SAY(INFO, "broker.waiting", why);
    snprintf(status, sizeof status, "STATUS=waiting: %s", why);
    process_notify(status);
}

static void start_waiting(struct broker *b)
{
    const struct timeval patience = {PATIENCE_S, 0};

    b->stage = SERVING;
    event_add(b->waiting, &patience);
    look_ready(b);
}

/* The nodes open one after the other: the later ones copy the first one's image. */
static void go_on_starting(struct broker *b)
{
    for (unsigned i = 0; i < b->count; i++) {
        struct shard *s = &b->shards[i];
        enum shard_state state = shard_state(s);

        if (state == SHARD_FAILED) {
            give_up(b, s);
            return;
        }
        if (state == SHARD_OPENING && s->thread == 0 && shard_start(s)) {
            snprintf(s->why, sizeof s->why, "cannot start a thread");
            give_up(b, s);
            return;
        }
        if (state < SHARD_OPENED)
            return;
    }
    if (all_are(b, SHARD_OPENED)) {
        order_all(b, SHARD_SERVE);
    } else if (all_are(b, SHARD_SERVING)) {
        start_waiting(b);
    }
}

/* ---- the format ----------------------------------------------------------------------
 *
 * The cluster's feature level may ask for a newer format. Older brokers would take what
 * they do not know for damage, so the identity keeps them away before it is written. */

_Static_assert((int)DATA_DIR_NEWEST == (int)STORE_FORMAT_NEWEST,
               "identity must be able to name each format of the store");

static void raise_format(struct broker *b)
{
    unsigned wanted = atomic_load(&b->shards[0].format_wanted);
    const struct timeval again = {PATIENCE_S, 0};
    char why[256];

    if (wanted <= (unsigned)b->dir.version)
        return;
    if (data_dir_raise(&b->dir, (int)wanted, why)) {
        if (!b->told_format)
            SAY(ERROR, "broker.format", why, TEXT("data", b->dir.path));
        b->told_format = true;
        event_add(b->format, &again);
        return;
    }
    SAY(INFO, "broker.format",
        b->dir.created
            ? "the data directory has the cluster's format"
            : "the data directory has a newer format now; older releases cannot open it",
        TEXT("data", b->dir.path), NUM("format", wanted));
    for (unsigned i = 0; i < b->count; i++)
        shard_raise_format(&b->shards[i], wanted);
}

static void on_format(evutil_socket_t fd, short what, void *arg)
{
    raise_format(arg);
}

/* ---- stopping ------------------------------------------------------------------------
 */

static void start_closing(struct broker *b)
{
    b->stage = CLOSING;
    event_del(b->drained);
    order_all(b, SHARD_CLOSE);
}

/* Drained shards may still have errands between them: only when two looks in a row find
 * as many received as sent, and as many as before, all of them are at home. */
static void on_drained(evutil_socket_t fd, short what, void *arg)
{
    struct broker *b = arg;
    size_t sent = 0, received = 0;

    for (unsigned i = 0; i < b->count; i++)
        received += atomic_load(&b->shards[i].received);
    for (unsigned i = 0; i < b->count; i++)
        sent += atomic_load(&b->shards[i].sent);
    if (!all_are(b, SHARD_DRAINED) || sent != received) {
        b->settled = SIZE_MAX;
        return;
    }
    if (b->count == 1 || b->settled == sent)
        start_closing(b);
    b->settled = sent;
}

static void stop_all(struct broker *b)
{
    const struct timeval soon = {0, POLL_MS * 1000};

    if (b->stage != LEAVING)
        return;
    b->stage = STOPPING;
    b->settled = SIZE_MAX;
    event_del(b->left);
    order_all(b, SHARD_STOP);
    event_add(b->drained, &soon);
}

/* The others had their time to take over. */
static void on_left(evutil_socket_t fd, short what, void *arg)
{
    stop_all(arg);
}

/* First the cluster takes our leaderships away, then we stop. */
static void stop(struct broker *b, const char *reason)
{
    int64_t limit_ms = config_number(b->config, CONFIG_STOP_TIMEOUT);
    int64_t leave_ms = atomic_load(&b->shards[0].is_ready) ? limit_ms / 2 : 0;
    const struct timeval late = {limit_ms / 1000, limit_ms % 1000 * 1000};
    const struct timeval left = {leave_ms / 1000, leave_ms % 1000 * 1000};

    SAY(INFO, "broker.stopping", "stopping: finishing the requests in progress",
        TEXT("reason", reason));
    process_notify("STOPPING=1\nSTATUS=stopping");
    b->stage = LEAVING;
    evtimer_add(b->late, &late);
    evtimer_add(b->left, &left);
    if (config_text(b->config, CONFIG_MQTT_LISTEN)[0] != '\0')
        order_all(b, SHARD_END_MQTT);
    else
        shard_command(&b->shards[0], SHARD_LEAVE);
}

static bool broker_has_ended_mqtt(const struct broker *b)
{
    for (unsigned i = 0; i < b->count; i++)
        if (!atomic_load(&b->shards[i].has_ended_mqtt))
            return false;
    return true;
}

static void on_late(evutil_socket_t fd, short what, void *arg)
{
    struct broker *b = arg;

    SAY(WARN, "broker.stopped",
        "stopped before finishing, as stop.timeout.ms has expired; the next start "
        "replays the journals");
    if (b->temporary != NULL)
        temporary_remove(b->temporary);
    sink_flush();
    _exit(EXIT_SLOW);
}

static void on_signal(evutil_socket_t number, short what, void *arg)
{
    struct broker *b = arg;
    const char *name = number == SIGINT ? "SIGINT" : "SIGTERM";

    if (b->stage == SERVING) {
        stop(b, name);
        return;
    }
    /* Before it serves there is nothing to lose; a second signal means it. */
    SAY(WARN, "broker.stopped", "stopped at once; the next start replays the journals",
        TEXT("reason", name));
    if (b->temporary != NULL)
        temporary_remove(b->temporary);
    sink_flush();
    _exit(b->stage == STARTING ? 0 : EXIT_SLOW);
}

static void on_hangup(evutil_socket_t fd, short what, void *arg)
{
    const struct broker *b = arg;

    SAY(INFO, "broker.hangup",
        "reloading certificate, key and secret files; settings change with 'leat config "
        "set', or by a restart",
        NUM("files", reload_all(b->reload)));
}

/* Every shard, connection and proof has the old id, so the program starts again in this
 * process. It has stored no record and no vote. */
static void broker_adopt_cluster_id(struct broker *b)
{
    char why[256], text[UUID_TEXT];

    CHECK(!b->told_ready);
    uuid_format(b->adoption.id, text);
    if (!data_dir_join(&b->dir, b->adoption.id, why)) {
        SAY(INFO, "broker.cluster",
            "the empty data directory takes the cluster id of the other brokers",
            TEXT("cluster", text), TEXT("data", b->dir.path));
        sink_flush();
        if (b->temporary != NULL) /* --dev makes another directory */
            setenv("LEAT_CLUSTER_ID", text, 1);
        execv((const char *)getauxval(AT_EXECFN), b->options->argv);
        snprintf(why, sizeof why, "start the broker again to use the new cluster id");
    }
    SAY(ERROR, "broker.start", why, TEXT("data", b->dir.path));
    b->status = EXIT_FAILED;
    event_base_loopbreak(b->base);
}

static void on_news(evutil_socket_t fd, short what, void *arg)
{
    struct broker *b = arg;
    uint64_t count;

    if (read(fd, &count, sizeof count) < 0)
        return;
    raise_format(b);
    if (b->stage <= SERVING && !b->told_ready && atomic_load(&b->adoption.is_decided))
        broker_adopt_cluster_id(b);
    else if (b->stage == STARTING)
        go_on_starting(b);
    else if (b->stage == SERVING)
        look_ready(b);
    else if (b->stage == LEAVING && atomic_load(&b->shards[0].may_stop))
        stop_all(b);
    else if (b->stage == LEAVING && broker_has_ended_mqtt(b))
        shard_command(&b->shards[0], SHARD_LEAVE);
    else if (b->stage == CLOSING && all_are(b, SHARD_CLOSED))
        event_base_loopbreak(b->base);
}

/* ---- life ----------------------------------------------------------------------------
 */

/* Of a new directory: as configured, or what the secret says, or anything. */
static struct uuid cluster_id(const struct broker *b, struct prng *random)
{
    const char *text = config_text(b->config, CONFIG_CLUSTER_ID);
    struct uuid id;

    if (uuid_parse(text, strlen(text), &id))
        return id;
    return b->secret.len > 0 ? secret_cluster_id(&b->secret) : uuid_random(random);
}

/* Who the others are, and what we share with them. */
static bool read_cluster(struct broker *b)
{
    const char *path = config_text(b->config, CONFIG_CLUSTER_SECRET);
    char why[256];

    if ((path[0] == '\0' || !secret_read(&b->secret, path, why)) &&
        !controllers_parse(config_text(b->config, CONFIG_CONTROLLERS), &b->bootstrap,
                           &b->bootstrap_count, why))
        return true;
    SAY(ERROR, "broker.start", why);
    return false;
}

static bool read_certificates(struct broker *b)
{
    char why[TLS_WHY] = "";

    if (certificates_new(&b->certificates, b->config, b->count + 1, clock_now().wall_ms,
                         why)) {
        SAY(ERROR, "broker.start", why);
        return false;
    }
    certificates_watch(b->certificates, b->reload);
    return true;
}

/* A directory stays in its cluster, whatever the secret is by now; `cluster.id` has to
 * agree. */
static bool is_our_cluster(const struct broker *b, struct uuid told)
{
    const bool is_set = config_text(b->config, CONFIG_CLUSTER_ID)[0] != '\0';
    char ours[UUID_TEXT], theirs[UUID_TEXT], text[320];

    if ((b->secret.len == 0 && !is_set) || uuid_equal(told, b->dir.cluster_id))
        return true;
    uuid_format(told, ours);
    uuid_format(b->dir.cluster_id, theirs);
    snprintf(text, sizeof text,
             is_set
                 ? "the data directory belongs to cluster %s, but cluster.id says %s"
                 : "the data directory belongs to cluster %s (%s would be derived from "
                   "the secret): to join another cluster, use an empty directory",
             theirs, ours);
    if (is_set)
        SAY(ERROR, "broker.start", text, TEXT("data", b->dir.path));
    else
        SAY(INFO, "broker.cluster", text, TEXT("data", b->dir.path));
    return !is_set;
}

static bool open_data(struct broker *b)
{
    const char *path = temporary_or_not(b->config, b->options->dev, &b->temporary);
    char why[256];
    struct uuid cluster;
    struct prng random;
    uint64_t seed;

    if (path == NULL)
        return false;
    CHECK(getrandom(&seed, sizeof seed, 0) == sizeof seed);
    prng_init(&random, seed);
    cluster = cluster_id(b, &random);
    b->incarnation = uuid_random(&random);
    if (data_dir_open(&b->dir, path, (int32_t)config_number(b->config, CONFIG_NODE_ID),
                      cluster, uuid_random(&random), why)) {
        SAY(ERROR, "broker.start", why, TEXT("data", path));
        return false;
    }
    secret_split(&b->secret, b->dir.cluster_id);
    b->has_other_cluster_id = !uuid_equal(cluster, b->dir.cluster_id);
    if (is_our_cluster(b, cluster))
        return true;
    data_dir_close(&b->dir);
    return false;
}

/* What clients are told must be something they can connect to. */
static void settle_advertised(struct broker *b)
{
    for (size_t i = 0; i < b->advertised.count; i++) {
        const struct endpoint *told = &b->advertised.list[i].at;

        if (endpoint_is_every(&b->doors.list[i].at) &&
            strcmp(told->host, b->machine) == 0)
            SAY(INFO, "broker.advertise",
                "'listen' is a wildcard address, so the host name is advertised; set "
                "'advertise' to override it",
                TEXT("host", told->host));
    }
}

/* False: all ports are closed again. */
static bool open_mqtt_port(struct broker *b)
{
    const char *address = config_text(b->config, CONFIG_MQTT_LISTEN);
    struct door door = door_for_protocol(b->config, LISTENER_MQTT, &mqtt_protocol);
    char why[256];

    if (address[0] == '\0')
        return true;
    CHECK(!endpoint_parse(address, &door.at)); /* preflight.h */
    door.machine = b->machine;
    door.advertised = &b->advertised;
    if (!doors_add(&b->doors, &door, why))
        return true;
    SAY(ERROR, "broker.start", why, TEXT("setting", "mqtt.listen"));
    doors_close(&b->doors);
    return false;
}

static bool open_ports(struct broker *b)
{
    const int32_t self = (int32_t)config_number(b->config, CONFIG_NODE_ID);
    const char *advertise = config_text(b->config, CONFIG_ADVERTISE);
    char why[256], reason[160];

    if (gethostname(b->machine, sizeof b->machine - 1) != 0)
        snprintf(b->machine, sizeof b->machine, "localhost");
    if (doors_open(&b->doors, b->config, why)) {
        SAY(ERROR, "broker.start", why, TEXT("setting", "listen"));
        return false;
    }
    if (!open_mqtt_port(b))
        return false;
    b->advertised = doors_addresses(&b->doors);
    if (listeners_advertise(&b->advertised, advertise, b->machine, reason))
        SAY(ERROR, "broker.start", reason, TEXT("setting", "advertise"));
    else if (controllers_check(b->bootstrap, b->bootstrap_count, self,
                               &b->doors.list[0].at, &b->advertised.list[0].at, why))
        SAY(ERROR, "broker.start", why, TEXT("setting", "controllers"));
    else
        return true;
    doors_close(&b->doors);
    return false;
}

static unsigned shard_count(const struct config *c)
{
    const int64_t by_memory = (int64_t)(budget_limit(c) / BUDGET_LIMIT_MIN);
    int64_t wish = config_number(c, CONFIG_SHARDS);

    if (wish == 0) {
        wish = processors_usable() / 2;
        wish = wish < by_memory ? wish : by_memory;
    }
    if (wish < 1)
        wish = 1;
    return wish > SHARDS_MAX ? SHARDS_MAX : (unsigned)wish;
}

static void broker_open_budget(struct broker *b)
{
    const struct memory_plan plan =
        budget_fit(b->config, b->count, budget_limit(b->config));
    const uint64_t fixed = plan.batches + 2 * plan.medium +
                           (uint64_t)config_number(b->config, CONFIG_COMPACT_BYTES);

    budget_open(&b->budget, plan, &b->total);
    if (fixed * b->count > plan.limit / 2)
        SAY(WARN, "config.warning",
            "the broker may exceed its memory limit: lower shards, memory.hot or "
            "memory.compaction",
            NUM("limit", plan.limit));
}

static void make_shards(struct broker *b)
{
    b->shards = must_zalloc(b->count * sizeof *b->shards);
    b->quotas = quotas_new();
    b->adoption = (struct cluster_adoption){
        .controllers = b->bootstrap,
        .count = b->bootstrap_count,
        .self = (int32_t)config_number(b->config, CONFIG_NODE_ID),
        .proven = must_zalloc((b->bootstrap_count + 1) * sizeof *b->adoption.proven)};
    for (unsigned i = 0; i < b->count; i++) {
        struct shard *s = &b->shards[i];

        *s = (struct shard){
            .index = i,
            .count = b->count,
            .all = b->shards,
            .config = b->config,
            .data = b->dir.path,
            .cluster_id = b->dir.cluster_id,
            .directory = b->dir.directory,
            .format = (unsigned)b->dir.version,
            .incarnation = b->incarnation,
            .secret = &b->secret,
            .certificates = b->certificates,
            .logins = b->logins,
            .first_users = &b->first_users.change,
            .controllers_watch = b->controllers_watch,
            .bootstrap = b->bootstrap,
            .bootstrap_count = b->bootstrap_count,
            .has_other_cluster_id = b->has_other_cluster_id,
            .adoption = &b->adoption,
            .machine = b->machine,
            .doors = &b->doors,
            .wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
            .news_fd = b->news_fd,
            .total = &b->total,
            .quotas = b->quotas,
            .budget = &b->budget,
            .sampler =
                i == 0 && b->metrics_sample != NULL ? &b->metrics_sample->sampler : NULL,
            .write_metrics = broker_write_metrics,
            .broker = b,
        };
        CHECK(s->wake_fd >= 0);
        CHECK(getrandom(&s->seed, sizeof s->seed, 0) == sizeof s->seed);
        CHECK(getrandom(&s->journal_seed, sizeof s->journal_seed, 0) ==
              sizeof s->journal_seed);
        shard_init(s);
    }
}

/* libevent would write to stderr, into the middle of our lines. */
static void on_event_log(int severity, const char *text)
{
    if (severity >= EVENT_LOG_WARN)
        SAY(WARN, "libevent", text);
    else
        SAY(INFO, "libevent", text);
}

static void open_events(struct broker *b)
{
    event_set_log_callback(on_event_log);
    b->base = event_base_new();
    CHECK(b->base != NULL);
    b->news_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(b->news_fd >= 0);
    b->news = event_new(b->base, b->news_fd, EV_READ | EV_PERSIST, on_news, b);
    b->drained = event_new(b->base, -1, EV_PERSIST, on_drained, b);
    b->waiting = event_new(b->base, -1, EV_PERSIST, on_waiting, b);
    b->late = evtimer_new(b->base, on_late, b);
    b->left = evtimer_new(b->base, on_left, b);
    b->format = evtimer_new(b->base, on_format, b);
    b->terminate = evsignal_new(b->base, SIGTERM, on_signal, b);
    b->interrupt = evsignal_new(b->base, SIGINT, on_signal, b);
    b->hangup = evsignal_new(b->base, SIGHUP, on_hangup, b);
    b->reload = reload_new(b->base, RELOAD_MS);
    secret_watch(&b->secret, config_text(b->config, CONFIG_CLUSTER_SECRET),
                 b->dir.cluster_id, b->reload);
    b->controllers_watch = controllers_watch_new(b->options, b->reload);
    event_add(b->news, NULL);
    event_add(b->terminate, NULL);
    event_add(b->interrupt, NULL);
    event_add(b->hangup, NULL);
    signal(SIGPIPE, SIG_IGN);
}

static void close_events(struct broker *b)
{
    http_free(b->http);
    metrics_sample_free(b->metrics_sample);
    reload_free(b->reload);
    controllers_watch_free(b->controllers_watch);
    event_free(b->news);
    event_free(b->waiting);
    event_free(b->drained);
    event_free(b->late);
    event_free(b->left);
    event_free(b->format);
    event_free(b->terminate);
    event_free(b->interrupt);
    event_free(b->hangup);
    event_base_free(b->base);
    close(b->news_fd);
}

/* All threads have ended. */
static void close_shards(struct broker *b)
{
    for (unsigned i = 0; i < b->count; i++) {
        struct shard *s = &b->shards[i];

        pthread_join(s->thread, NULL);
        if (s->status) {
            SAY(ERROR, "broker.close", "a shard did not close cleanly", NUM("shard", i),
                TEXT("error", status_text(s->status)));
            b->status = EXIT_FAILED;
        }
        shard_release(s);
    }
    free(b->shards);
    free(b->adoption.proven);
    quotas_free(b->quotas);
}

static void serve(struct broker *b)
{
    process_keep_files(b->count);
    settle_advertised(b);
    doors_warn(&b->doors);
    make_shards(b);
    go_on_starting(b);
    event_base_dispatch(b->base);
    if (b->status != 0) {
        /* It failed to start: other shards may wait for an order that will not come. */
        for (unsigned i = 0; i < b->count; i++)
            if (b->shards[i].thread != 0)
                pthread_detach(b->shards[i].thread);
        if (b->temporary != NULL)
            temporary_remove(b->temporary);
        sink_flush();
        _exit(b->status);
    }
    close_shards(b);
    SAY(INFO, "broker.stopped", "stopped; everything is on disk");
}

static bool broker_open_decoder(struct broker *b)
{
    char why[SCHEMA_WHY];

    b->decoder =
        decoder_new(b->config, memory_account_plan(b->budget.memory)->limit / 16, why);
    if (b->decoder == NULL)
        SAY(ERROR, "broker.start", why, TEXT("setting", "schema.*"));
    return b->decoder != NULL;
}

int broker_run(struct options *o, int64_t started_us)
{
    struct broker b = {
        .options = o,
        .config = &o->config,
        .started_us = started_us,
        .started_ms = clock_now().wall_ms,
    };

    sink_init(STDERR_FILENO,
              (enum log_format)config_number(&o->config, CONFIG_LOG_FORMAT),
              (enum log_level)config_number(&o->config, CONFIG_LOG_LEVEL));
    fatal_watch();
    fatal_watch_thread();
    process_fill_closed();
    sink_start_writer();
    process_return_memory();
#ifndef LEAT_INSPECT /* there, use after free shall show */
    arena_take_large_from(large_alloc, large_free);
#endif
    process_raise_files();
    b.status = EXIT_FAILED;
    if (!read_cluster(&b) || !open_data(&b))
        goto fail_temporary;
    open_events(&b);
    b.count = shard_count(b.config);
    broker_open_budget(&b);
    if (!audit_file_open(config_text(b.config, CONFIG_AUDIT_FILE), b.reload) ||
        !read_certificates(&b) ||
        !first_users_open(&b.first_users, b.config, b.dir.path) ||
        !logins_open(&b.logins, b.config, &b.secret, b.dir.directory) ||
        !broker_open_decoder(&b))
        goto fail_events;
    logins_watch(b.logins, b.reload);
    if (!open_ports(&b))
        goto fail_events;
    if (!operators_open(&b)) {
        doors_close(&b.doors);
        goto fail_events;
    }
    b.status = 0;
    serve(&b);
fail_events:
    decoder_free(b.decoder);
    logins_free(b.logins);
    first_users_release(&b.first_users);
    close_events(&b);
    budget_close(&b.budget);
    certificates_free(b.certificates);
    data_dir_close(&b.dir);
fail_temporary:
    if (b.temporary != NULL)
        temporary_remove(b.temporary);
    free(b.temporary);
    free(b.bootstrap);
    secret_release(&b.secret);
    sink_flush();
    return b.status;
}
