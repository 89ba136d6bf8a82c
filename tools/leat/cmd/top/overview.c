/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/top/overview.h"

#include "proto/base/memory.h"
#include "tools/leat/output/progress.h"

#include <stdlib.h>
#include <string.h>

/* Each refused request is a line in the broker's audit log, so it is repeated rarely. */
enum { DENIAL_RETRY_MS = 60000 };

struct overview_broker {
    int32_t node_id;
    char name[12], address[SURVEY_ADDRESS_MAX], state[48];
};

/* ---- rows ---- */

void overview_row_init(struct overview_row *row, const char *name)
{
    *row = (struct overview_row){.text[FIELD_NAME] = name};
    for (size_t field = 0; field < FIELD_COUNT; field++)
        row->number[field] = OVERVIEW_UNKNOWN;
}

void overview_row_add(struct overview_row *row, enum overview_field field, int64_t amount)
{
    int64_t *sum = &row->number[field];

    if (amount == OVERVIEW_UNKNOWN)
        return;
    if (__builtin_add_overflow(*sum == OVERVIEW_UNKNOWN ? 0 : *sum, amount, sum))
        *sum = INT64_MAX;
}

int overview_row_compare(const void *left, const void *right)
{
    const struct overview_row *a = left, *b = right;

    return strcmp(a->text[FIELD_NAME], b->text[FIELD_NAME]);
}

struct overview_row *overview_find_row(const struct overview_rows *part, const char *name)
{
    const struct overview_row key = {.text[FIELD_NAME] = name};

    return part->count == 0
               ? NULL
               : bsearch(&key, part->rows, part->count, sizeof key, overview_row_compare);
}

/* ---- brokers ---- */

static struct overview_row *overview_add_broker(struct overview *o, int32_t node_id,
                                                const char *host, uint16_t port)
{
    struct overview_rows *part = &o->parts[PART_BROKERS];
    struct overview_broker *b = &o->brokers[part->count];
    struct overview_row *row = &part->rows[part->count++];

    b->node_id = node_id;
    snprintf(b->name, sizeof b->name, "%d", node_id);
    survey_format_address(b->address, host, port);
    overview_row_init(row, b->name);
    row->text[FIELD_DETAIL] = b->address;
    row->text[FIELD_STATE] = b->state;
    return row;
}

static void overview_list_brokers(struct overview *o)
{
    const size_t count = leat_reply_len(o->survey.brokers) + leat_reply_len(o->metadata);
    const leat_broker_row *b;
    const leat_cluster_row *listed;

    o->brokers = must_zalloc((count + 1) * sizeof *o->brokers);
    o->parts[PART_BROKERS].rows = must_alloc((count + 1) * sizeof(struct overview_row));
    for (size_t at = 0; (b = leat_reply_broker_state(o->survey.brokers, at)); at++) {
        struct overview_row *row = overview_add_broker(o, b->node_id, b->host, b->port);

        snprintf(o->brokers[at].state, sizeof o->brokers[at].state, "%s%s", b->state,
                 b->draining ? ", draining" : "");
        row->text[FIELD_ROLE] = b->controller ? "controller" : b->voter ? "voter" : NULL;
        row->number[FIELD_PARTITIONS] = (int64_t)b->leaders;
        row->number[FIELD_REPLICAS] = (int64_t)b->replicas;
    }
    for (size_t at = 0; (listed = leat_reply_broker(o->metadata, at)) != NULL; at++) {
        struct overview_row *row =
            overview_add_broker(o, listed->node_id, listed->host, listed->port);

        row->text[FIELD_STATE] = NULL;
        row->text[FIELD_ROLE] = listed->controller ? "controller" : NULL;
    }
}

static struct overview_row *overview_find_broker(const struct overview *o,
                                                 int32_t node_id)
{
    for (size_t at = 0; at < o->parts[PART_BROKERS].count; at++)
        if (o->brokers[at].node_id == node_id)
            return &o->parts[PART_BROKERS].rows[at];
    return NULL;
}

/* ---- topics ---- */

static int overview_order_partition(const leat_partition_row *row, const char *topic,
                                    int32_t partition)
{
    const int order = strcmp(row->topic, topic);

    return order != 0 ? order
                      : (row->partition > partition) - (row->partition < partition);
}

static int overview_compare_partitions(const void *left, const void *right)
{
    const leat_partition_row *const *a = left, *const *b = right;

    return overview_order_partition(*a, (*b)->topic, (*b)->partition);
}

size_t overview_seek_partition(const struct overview *o, const char *topic,
                               int32_t partition)
{
    size_t low = 0, high = o->partition_count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (overview_order_partition(o->partitions[middle], topic, partition) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool overview_has_log(const leat_partition_row *p)
{
    return p->code == LEAT_OK && p->log_start >= 0 && p->high_watermark >= 0;
}

/* NULL if it was not read, or belonged to an earlier topic of that name. */
static const leat_partition_row *overview_find_earlier(const struct overview *before,
                                                       const leat_partition_row *p)
{
    const size_t at = overview_seek_partition(before, p->topic, p->partition);
    const leat_partition_row *old =
        at < before->partition_count ? before->partitions[at] : NULL;

    return old != NULL && overview_order_partition(old, p->topic, p->partition) == 0 &&
                   strcmp(old->topic_id, p->topic_id) == 0 && overview_has_log(old)
               ? old
               : NULL;
}

/* Brokers tell a log's size, not what was appended. Where the size has changed for
 * another reason too, the new records are taken to be of the log's mean size. */
static int64_t overview_appended_bytes(const leat_partition_row *old,
                                       const leat_partition_row *p, int64_t records)
{
    const int64_t held = p->log_end > p->log_start ? p->log_end - p->log_start : 0;

    if (p->log_start == old->log_start && p->leader == old->leader &&
        p->bytes >= old->bytes)
        return (int64_t)(p->bytes - old->bytes);
    if (records >= held)
        return (int64_t)p->bytes;
    return (int64_t)((double)(p->bytes & INT64_MAX) * ((double)records / (double)held));
}

/* The rate fields get amounts, which overview_divide_rates turns into rates. */
static void overview_count_partition(struct overview_row *row,
                                     const leat_partition_row *p,
                                     const leat_partition_row *old)
{
    int64_t records;

    overview_row_add(row, FIELD_BYTES, (int64_t)p->bytes);
    overview_row_add(row, FIELD_RECORDS,
                     p->high_watermark > p->log_start ? p->high_watermark - p->log_start
                                                      : 0);
    if (old == NULL)
        return;
    records = p->high_watermark > old->high_watermark
                  ? p->high_watermark - old->high_watermark
                  : 0;
    overview_row_add(row, FIELD_RECORDS_PER_S, records);
    overview_row_add(row, FIELD_BYTES_PER_S, overview_appended_bytes(old, p, records));
}

static void overview_divide_rates(struct overview_row *rows, size_t count,
                                  int64_t elapsed_ms)
{
    for (struct overview_row *row = rows; row < rows + count; row++)
        for (size_t field = FIELD_RECORDS_PER_S; field <= FIELD_BYTES_PER_S; field++) {
            int64_t *value = &row->number[field];

            *value = *value < 0 || *value > INT64_MAX / 2000 || elapsed_ms <= 0
                         ? OVERVIEW_UNKNOWN
                         : (*value * 1000 + elapsed_ms / 2) / elapsed_ms;
        }
}

/* Topics are described by their worst partition. */
static void overview_note_state(struct overview_row *row, const leat_partition_row *p)
{
    static const char *const states[] = {"no leader", "no answer", "under min ISR",
                                         "under-replicated", "ok"};
    const size_t state = p->leader < 0                                           ? 0
                         : !overview_has_log(p)                                  ? 1
                         : (int64_t)p->in_sync_count < p->min_in_sync            ? 2
                         : p->in_sync_count + p->adding_count < p->replica_count ? 3
                                                                                 : 4;

    for (size_t worse = 0; worse < state; worse++)
        if (row->text[FIELD_STATE] == states[worse])
            return;
    row->text[FIELD_STATE] = states[state];
}

static void overview_sum_topics(struct overview *o, const struct overview *before)
{
    struct overview_rows *part = &o->parts[PART_TOPICS];
    struct overview_row *topic = NULL;

    for (size_t at = 0; at < o->partition_count; at++) {
        const leat_partition_row *p = o->partitions[at], *old;
        struct overview_row *leader = overview_find_broker(o, p->leader);

        if (topic == NULL || strcmp(topic->text[FIELD_NAME], p->topic) != 0)
            overview_row_init(topic = &part->rows[part->count++], p->topic);
        overview_row_add(topic, FIELD_PARTITIONS, 1);
        topic->number[FIELD_REPLICAS] = (int64_t)p->replica_count;
        overview_note_state(topic, p);
        if (!overview_has_log(p)) {
            o->silent_partitions++;
            continue;
        }
        old = before != NULL ? overview_find_earlier(before, p) : NULL;
        overview_count_partition(topic, p, old);
        overview_count_partition(&o->total, p, old);
        if (leader != NULL)
            overview_count_partition(leader, p, old);
    }
    for (size_t at = 0; at < o->partition_count; at++) {
        if (overview_has_log(o->partitions[at]))
            continue;
        /* The sums would be partial. */
        topic = overview_find_row(part, o->partitions[at]->topic);
        topic->number[FIELD_RECORDS] = topic->number[FIELD_BYTES] = OVERVIEW_UNKNOWN;
        o->total.number[FIELD_RECORDS] = o->total.number[FIELD_BYTES] = OVERVIEW_UNKNOWN;
    }
}

static void overview_read_topics(struct overview *o, leat_client *client,
                                 const struct overview *before, int timeout_ms)
{
    struct overview_rows *part = &o->parts[PART_TOPICS];
    int64_t elapsed_ms;

    o->topics_ms = monotonic_ms();
    if (leat_topics_describe(client, NULL, 0, false, true, &o->topics, timeout_ms,
                             &part->error) != LEAT_OK)
        return;
    o->partition_count = leat_reply_len(o->topics);
    o->partitions = must_alloc((o->partition_count + 1) * sizeof *o->partitions);
    part->rows = must_alloc((o->partition_count + 1) * sizeof *part->rows);
    for (size_t at = 0; at < o->partition_count; at++)
        o->partitions[at] = leat_reply_partition(o->topics, at);
    qsort((void *)o->partitions, o->partition_count, sizeof *o->partitions,
          overview_compare_partitions);
    overview_sum_topics(o, before);
    elapsed_ms = before != NULL ? o->topics_ms - before->topics_ms : 0;
    overview_divide_rates(&o->total, 1, elapsed_ms);
    for (size_t n = PART_BROKERS; n <= PART_TOPICS; n++)
        if (o->parts[n].count > 0)
            overview_divide_rates(o->parts[n].rows, o->parts[n].count, elapsed_ms);
}

/* ---- the whole ---- */

static void overview_read_health(struct overview *o, leat_client *client,
                                 const struct overview *before, int timeout_ms)
{
    leat_error *error = &o->parts[PART_BROKERS].error;

    if (before != NULL && before->denials_from_ms == o->denials_from_ms &&
        before->health_error.code == LEAT_E_CLUSTER_AUTHORIZATION_FAILED)
        o->health_error = before->health_error;
    else if (survey_open(&o->survey, client, timeout_ms, &o->health_error) == LEAT_OK)
        return;
    if (o->health_error.code != LEAT_E_CLUSTER_AUTHORIZATION_FAILED)
        *error = o->health_error;
    else if (leat_cluster_describe(client, &o->metadata, timeout_ms, error) != LEAT_OK)
        o->health_error = *error;
}

struct overview *overview_read(leat_client *client, const struct overview *before,
                               int timeout_ms)
{
    struct overview *o = must_zalloc(sizeof *o);
    const leat_error *failure = &o->parts[PART_BROKERS].error;

    o->denials_from_ms = monotonic_ms();
    if (before != NULL && o->denials_from_ms - before->denials_from_ms < DENIAL_RETRY_MS)
        o->denials_from_ms = before->denials_from_ms;
    overview_row_init(&o->total, "");
    overview_read_health(o, client, before, timeout_ms);
    overview_list_brokers(o);
    /* Without a connection or a login, other requests would only fail in the same way. */
    if (exit_code_of(failure->code) == EXIT_UNREACHABLE ||
        exit_code_of(failure->code) == EXIT_FORBIDDEN) {
        o->parts[PART_TOPICS].error = o->parts[PART_GROUPS].error = *failure;
        return o;
    }
    overview_read_topics(o, client, before, timeout_ms);
    overview_read_groups(o, client, before, timeout_ms);
    return o;
}

void overview_free(struct overview *o)
{
    if (o == NULL)
        return;
    for (size_t n = 0; n < PART_COUNT; n++)
        free(o->parts[n].rows);
    free(o->groups);
    free(o->brokers);
    free((void *)o->partitions);
    leat_reply_free(o->group_list);
    leat_reply_free(o->topics);
    leat_reply_free(o->metadata);
    survey_release(&o->survey);
    free(o);
}

bool overview_is_empty(const struct overview *o)
{
    for (size_t n = 0; n < PART_COUNT; n++)
        if (o->parts[n].error.code == LEAT_OK)
            return false;
    return true;
}

size_t overview_gaps(const struct overview *o,
                     char out[static OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX])
{
    const leat_error *topics = &o->parts[PART_TOPICS].error;
    const leat_error *groups = &o->parts[PART_GROUPS].error;
    size_t count = 0;

    if (o->health_error.code == LEAT_E_CLUSTER_AUTHORIZATION_FAILED)
        snprintf(out[count++], OVERVIEW_GAP_MAX,
                 "health: this user may not describe the cluster, and may see only a "
                 "part");
    else if (o->health_error.code != LEAT_OK)
        snprintf(out[count++], OVERVIEW_GAP_MAX, "health: %s", o->health_error.text);
    if (topics->code != LEAT_OK)
        snprintf(out[count++], OVERVIEW_GAP_MAX, "topics: %s", topics->text);
    if (o->silent_partitions > 0)
        snprintf(out[count++], OVERVIEW_GAP_MAX, "size of %zu %s: no leader answers",
                 o->silent_partitions,
                 plural(o->silent_partitions, "partition", "partitions"));
    if (groups->code != LEAT_OK)
        snprintf(out[count++], OVERVIEW_GAP_MAX, "groups: %s", groups->text);
    if (o->unread_groups > 0)
        snprintf(out[count++], OVERVIEW_GAP_MAX, "lag of %zu %s: %s", o->unread_groups,
                 plural(o->unread_groups, "group", "groups"), o->offsets_error.text);
    return count;
}
