/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LEADER_PATIENCE_MS = 5000 };

static struct bytes view(ProtobufCBinaryData b)
{
    return (struct bytes){b.data, b.len};
}

/* ---- cluster ---- */

/* What a broker said of itself when we met it; empty if we have not. */
static const char *version_of(struct cluster *c, int32_t node_id)
{
    struct node *n;
    struct server *s;

    for (size_t i = 0; (n = map_next(&c->nodes, &i)) != NULL;)
        if (n->id == node_id && n->connection.version[0] != '\0')
            return n->connection.version;
    TAILQ_FOREACH (s, &c->servers, link)
        if (s->connection.node_id == node_id)
            return s->connection.version;
    return "";
}

static enum status take_cluster(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__MetadataResponse *m = (const void *)message;
    struct leat_reply *r = a->reply;
    const char *cluster_id = reply_uuid(r, view(m->cluster_id));

    if (cluster_id == NULL || !reply_reserve(r, m->n_brokers))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_brokers; i++) {
        const Leat__BrokerInfo *b = m->brokers[i];
        leat_cluster_row *row = reply_row(r);

        row->cluster_id = cluster_id;
        row->node_id = b->node_id;
        row->host = reply_text(r, b->host);
        row->port = (uint16_t)b->port;
        row->rack = reply_text(r, b->rack);
        row->controller = b->node_id == m->controller_id;
        row->version = reply_text(r, version_of(&a->client->cluster, b->node_id));
        if (row->host == NULL || row->rack == NULL || row->version == NULL)
            return STATUS_NO_MEMORY;
    }
    return STATUS_OK;
}

int leat_cluster_describe(leat_client *client, leat_reply **reply, int timeout_ms,
                          leat_error *error)
{
    Leat__MetadataRequest m = LEAT__METADATA_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_BROKERS)) == NULL;
        a.call.repeat = true;
        code = admin_ask(&a, RPC_METADATA, &m.base, take_cluster, timeout_ms, error,
                         "describe cluster");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- topics: where they are ---- */

static enum status fill_partition(struct leat_reply *r, const char *topic, const char *id,
                                  const Leat__TopicInfo *t, const Leat__PartitionInfo *p)
{
    leat_partition_row *row = reply_row(r);

    row->topic = topic;
    row->topic_id = id;
    row->internal = t->internal;
    row->partition = p->partition;
    row->leader = p->leader;
    row->leader_epoch = p->leader_epoch;
    row->replicas = reply_numbers(r, p->replicas, p->n_replicas);
    row->replica_count = p->n_replicas;
    row->in_sync = reply_numbers(r, p->in_sync, p->n_in_sync);
    row->in_sync_count = p->n_in_sync;
    row->log_start = row->high_watermark = row->log_end = row->last_append_ms = -1;
    row->copied = row->stable_offset = -1;
    row->eligible = reply_numbers(r, p->eligible, p->n_eligible);
    row->eligible_count = p->n_eligible;
    row->adding = reply_numbers(r, p->adding, p->n_adding);
    row->adding_count = p->n_adding;
    row->removing = reply_numbers(r, p->removing, p->n_removing);
    row->removing_count = p->n_removing;
    row->min_in_sync = p->min_in_sync;
    return row->replicas != NULL && row->in_sync != NULL && row->eligible != NULL &&
                   row->adding != NULL && row->removing != NULL
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}

static enum status take_topic(struct leat_reply *r, const Leat__TopicInfo *t)
{
    const char *topic = reply_text(r, t->name);
    const char *id = reply_uuid(r, view(t->topic_id));
    const Leat__PartitionInfo nowhere = {
        .base = PROTOBUF_C_MESSAGE_INIT(&leat__partition_info__descriptor),
        .partition = -1,
        .leader = -1,
    };
    enum status st = topic != NULL && id != NULL ? STATUS_OK : STATUS_NO_MEMORY;

    for (size_t i = 0; i < t->n_partitions && !st && !t->error; i++)
        st = fill_partition(r, topic, id, t, t->partitions[i]);
    if (t->error && !st) {
        st = fill_partition(r, topic, id, t, &nowhere);
        ((leat_partition_row *)r->rows)[r->len - 1].code = t->error;
    }
    return st;
}

enum { STALE_ATTEMPTS = 4, STALE_RETRY_MS = 2000 };

/* A broker without a controller may be cut off from the others. Its answer is taken only
 * if a few refreshes of the metadata find no better one. */
static bool admin_seeks_controller(const struct admin *a, const Leat__MetadataResponse *m)
{
    return m->controller_id < 0 && m->n_brokers > 1 &&
           a->call.attempts < STALE_ATTEMPTS &&
           a->deadline_ms - engine_now_ms() >
               STALE_RETRY_MS +
                   conf_number(a->client->cluster.conf, CONF_RETRY_BACKOFF_MAX);
}

static enum status take_topics(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__MetadataResponse *m = (const void *)message;
    enum status st = STATUS_OK;
    size_t rows = 0;

    if (admin_seeks_controller(a, m))
        return STATUS_NOT_CONTROLLER;
    for (size_t i = 0; i < m->n_topics; i++)
        rows += m->topics[i]->error ? 1 : m->topics[i]->n_partitions;
    if (!reply_reserve(a->reply, rows))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_topics && !st; i++)
        st = take_topic(a->reply, m->topics[i]);
    return st;
}

/* ---- topics: what they hold ---- */

static void fill_log(leat_partition_row *row, const Leat__LogInfo *log)
{
    /* It has no leader, or another one since that was looked up: what is known of it is
     * right, only nobody can say at the moment what it holds. */
    if (log->error == STATUS_NOT_LEADER || log->error == STATUS_LEADER_NOT_AVAILABLE)
        return;
    if (log->error) {
        row->code = log->error;
        return;
    }
    row->log_start = log->log_start;
    row->high_watermark = log->high_watermark;
    row->log_end = log->log_end;
    row->bytes = log->bytes;
    row->segments = log->segments;
    row->last_append_ms = log->last_append_ms;
    row->copied = log->copied;
    if (log->unstable >= 0 && log->unstable <= log->high_watermark)
        row->stable_offset = log->high_watermark - log->unstable;
    row->blocking_producer = log->blocking_producer;
    row->upgrade_deletes = log->upgrade_deletes;
}

static int compare_log_topics(const void *left, const void *right)
{
    const Leat__LogTopic *const *a = left, *const *b = right;

    return strcmp((*a)->name, (*b)->name);
}

/* `topics` are sorted by name. Brokers list a topic's partitions by number. */
static const Leat__LogInfo *find_log(const Leat__LogTopic *const *topics, size_t count,
                                     const leat_partition_row *row)
{
    const Leat__LogTopic wanted = {.name = (char *)row->topic}, *key = &wanted, *t;
    const Leat__LogTopic *const *found =
        bsearch(&key, topics, count, sizeof *topics, compare_log_topics);

    if (found == NULL)
        return NULL;
    t = *found;
    for (size_t i = 0; i < t->n_partitions; i++) {
        const Leat__LogInfo *log =
            t->partitions[((uint32_t)row->partition + i) % t->n_partitions];

        if (log->partition == row->partition)
            return log;
    }
    return NULL;
}

/* Only the leader's word counts, and it is the leader that was asked. */
static enum status take_logs(struct admin *a, const ProtobufCMessage *message)
{
    const Leat__DescribeLogsResponse *m = (const void *)message;
    const Leat__LogTopic **topics = admin_alloc(a, m->n_topics, sizeof *topics);
    leat_partition_row *rows = a->reply->rows;

    if (topics == NULL)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < m->n_topics; i++)
        topics[i] = m->topics[i];
    qsort((void *)topics, m->n_topics, sizeof *topics, compare_log_topics);
    for (size_t i = 0; i < a->reply->len; i++) {
        const Leat__LogInfo *log;

        if (rows[i].leader != a->call.node || rows[i].code)
            continue;
        log = find_log(topics, m->n_topics, &rows[i]);
        if (log != NULL)
            fill_log(&rows[i], log);
    }
    return STATUS_OK;
}

static bool asked_before(const leat_partition_row *rows, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (rows[i].leader == rows[at].leader)
            return true;
    return false;
}

/* Moves `at` to a row whose leader was not asked yet. False if there is none. */
static bool seek_next_leader(struct admin *a)
{
    const leat_partition_row *rows = a->reply->rows;

    while (a->at < a->reply->len && (rows[a->at].leader < 0 || asked_before(rows, a->at)))
        a->at++;
    return a->at < a->reply->len;
}

/* One leader after the other; `fill` has the names that were asked for, in the arena. A
 * leader that is down leaves half of the time to those after it. */
static bool ask_next_leader(struct admin *a)
{
    Leat__DescribeLogsRequest m = LEAT__DESCRIBE_LOGS_REQUEST__INIT;
    const leat_partition_row *rows = a->reply->rows;
    const int64_t now_ms = engine_now_ms();
    int64_t wait_ms = a->deadline_ms - now_ms;

    if (!seek_next_leader(a))
        return false;
    a->call.target = CALL_NODE;
    a->call.node = rows[a->at++].leader;
    a->take = take_logs;
    for (m.topics = a->fill[0]; m.topics[m.n_topics] != NULL;)
        m.n_topics++;
    m.include_internal = a->internal;
    if (seek_next_leader(a))
        wait_ms /= 2;
    if (wait_ms > LEADER_PATIENCE_MS)
        wait_ms = LEADER_PATIENCE_MS;
    a->out_of_memory =
        call_start(&a->call, RPC_DESCRIBE_LOGS, &m.base, now_ms + wait_ms) != 0;
    return !a->out_of_memory;
}

/* They are needed after the caller may have gone. */
static char **keep_names(struct admin *a, const char *const *names, size_t count)
{
    char **kept = admin_alloc(a, count + 1, sizeof kept[0]);

    for (size_t i = 0; i < count && !a->out_of_memory; i++) {
        kept[i] = arena_text(&a->arena, names[i], strlen(names[i]));
        a->out_of_memory = kept[i] == NULL;
    }
    return kept;
}

int leat_topics_describe(leat_client *client, const char *const *topics, size_t count,
                         bool internal, bool logs, leat_reply **reply, int timeout_ms,
                         leat_error *error)
{
    Leat__MetadataRequest m = LEAT__METADATA_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code) {
        a.out_of_memory = (a.reply = reply_new(REPLY_PARTITIONS)) == NULL;
        a.call.repeat = true;
        m.topics = (char **)topics;
        m.n_topics = count;
        m.all_topics = count == 0;
        m.include_internal = internal;
        if (logs) {
            a.fill[0] = keep_names(&a, topics, count);
            a.internal = internal;
            a.next = ask_next_leader;
        }
        code = admin_ask(&a, RPC_METADATA, &m.base, take_topics, timeout_ms, error,
                         "describe topics");
    }
    if (!code)
        *reply = a.reply;
    return admin_end(&a, code);
}

/* ---- create, delete, alter ---- */

static const char *about(struct admin *a, const char *what, const char *name)
{
    const char *text = arena_format(&a->arena, "%s %.60s", what, name);

    return text != NULL ? text : what;
}

static int no_name(const char *what, leat_error *error)
{
    return error_set(error, LEAT_E_INVALID_ARGUMENT, "a name is missing", "%s", what);
}

int leat_topic_create(leat_client *client, const char *topic, int32_t partitions,
                      int32_t replication, const leat_setting *settings, size_t count,
                      bool validate_only, int timeout_ms, leat_error *error)
{
    Leat__CreateTopicRequest m = LEAT__CREATE_TOPIC_REQUEST__INIT;
    struct admin_settings s;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code &&
        (topic == NULL || !admin_settings(&a, settings, count, &s) || s.unset_count > 0))
        code = no_name("create topic", error);
    if (!code) {
        m.name = (char *)topic;
        m.partitions = partitions;
        m.replication = replication;
        m.config = s.set;
        m.n_config = s.set_count;
        m.validate_only = validate_only;
        a.call.target = CALL_CONTROLLER;
        a.call.repeat = validate_only;
        code = admin_ask(&a, RPC_CREATE_TOPIC, &m.base, NULL, timeout_ms, error,
                         about(&a, "create topic", topic));
    }
    return admin_end(&a, code);
}

int leat_topic_delete(leat_client *client, const char *topic, int timeout_ms,
                      leat_error *error)
{
    Leat__DeleteTopicRequest m = LEAT__DELETE_TOPIC_REQUEST__INIT;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && topic == NULL)
        code = no_name("delete topic", error);
    if (!code) {
        m.name = (char *)topic;
        a.call.target = CALL_CONTROLLER;
        code = admin_ask(&a, RPC_DELETE_TOPIC, &m.base, NULL, timeout_ms, error,
                         about(&a, "delete topic", topic));
    }
    return admin_end(&a, code);
}

int leat_topic_alter(leat_client *client, const char *topic, int32_t partitions,
                     const leat_setting *settings, size_t count, bool validate_only,
                     int timeout_ms, leat_error *error)
{
    Leat__AlterTopicRequest m = LEAT__ALTER_TOPIC_REQUEST__INIT;
    struct admin_settings s;
    struct admin a;
    int code = admin_begin(&a, client, error);

    if (!code && (topic == NULL || !admin_settings(&a, settings, count, &s)))
        code = no_name("alter topic", error);
    if (!code) {
        m.name = (char *)topic;
        m.partitions = partitions;
        m.set = s.set;
        m.n_set = s.set_count;
        m.unset = s.unset;
        m.n_unset = s.unset_count;
        m.validate_only = validate_only;
        a.call.target = CALL_CONTROLLER;
        a.call.repeat = true; /* the same total and values once more */
        code = admin_ask(&a, RPC_ALTER_TOPIC, &m.base, NULL, timeout_ms, error,
                         about(&a, "alter topic", topic));
    }
    return admin_end(&a, code);
}
