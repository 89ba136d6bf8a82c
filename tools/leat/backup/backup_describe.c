/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/output/screen.h"

#include <string.h>

enum { COMMITS_BYTES_MAX = 16 * 1024 }; /* metadata per frame, and one entry more */

/* Defaults of the cluster that decide which records a topic keeps and accepts. */
static const char *const inherited_keys[] = {
    "cleanup.policy",         "retention.ms",          "retention.bytes",
    "max.message.bytes",      "delete.retention.ms",   "min.compaction.lag.ms",
    "message.timestamp.type", "max.compaction.lag.ms", "min.insync.replicas",
};

static void *backup_alloc(struct backup *b, size_t size)
{
    void *p = arena_zalloc(&b->arena, size + 1);

    CHECK(p != NULL);
    return p;
}

static char *backup_copy_text(struct backup *b, struct bytes text)
{
    char *copy = backup_alloc(b, text.len);

    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    return copy;
}

static void backup_note_deletion(struct backup *b, struct uuid topic_id)
{
    struct uuid *id = backup_alloc(b, sizeof *id);
    const struct bytes key = {id->id, UUID_BYTES};

    *id = topic_id;
    if (map_get(&b->deleted_ids, key) == NULL)
        CHECK(map_put(&b->deleted_ids, key, id));
}

static bool backup_keeps_inherited(const char *key)
{
    for (size_t i = 0; i < sizeof inherited_keys / sizeof inherited_keys[0]; i++)
        if (strcmp(inherited_keys[i], key) == 0)
            return true;
    return false;
}

static int64_t backup_tombstone_retention_ms(const struct backup_topic *t)
{
    const struct backup_setting *policy = backup_topic_setting(t, "cleanup.policy");
    const struct backup_setting *retention =
        backup_topic_setting(t, "delete.retention.ms");
    int64_t ms;

    if (policy == NULL || strstr(policy->value, "compact") == NULL)
        return INT64_MAX;
    return retention != NULL && parse_duration(retention->value, &ms) ? ms : 0;
}

static void backup_take_settings(struct backup *b, struct source_topic *t,
                                 const Leat__DescribeConfigResponse *a)
{
    struct backup_setting kept[BACKUP_SETTINGS_MAX];
    size_t count = 0;
    int64_t bytes;

    for (size_t i = 0; i < a->n_entries && count < BACKUP_SETTINGS_MAX; i++) {
        const Leat__ConfigInfo *e = a->entries[i];
        const bool is_own = strcmp(e->origin, "topic") == 0;

        if (strcmp(e->key, RESTORE_MARKER) == 0 ||
            !(is_own || backup_keeps_inherited(e->key)))
            continue;
        if (!is_own && strcmp(e->value, e->default_value) != 0)
            print_error(
                "leat: warning: the brokers differ in %s; a restore sets '%s' on the "
                "topic",
                e->key, e->value);
        kept[count++] =
            (struct backup_setting){backup_copy_text(b, bytes_of(e->key)),
                                    backup_copy_text(b, bytes_of(e->value)), is_own};
        if (strcmp(e->key, "max.message.bytes") == 0)
            t->batch_bytes_max =
                parse_bytes(e->value, &bytes) && bytes >= 0 && bytes < BACKUP_FRAME_MAX
                    ? (size_t)bytes
                    : BACKUP_FRAME_MAX;
    }
    t->topic.settings = backup_alloc(b, count * sizeof kept[0]);
    t->topic.setting_count = count;
    memcpy(t->topic.settings, kept, count * sizeof kept[0]);
    t->tombstone_retention_ms = backup_tombstone_retention_ms(&t->topic);
}

/* Below the minimum the high watermark stands still, while acks=1 is still acknowledged.
 */
static void backup_warn_below_minimum(const Leat__TopicInfo *info)
{
    size_t count = 0;

    for (size_t i = 0; i < info->n_partitions; i++)
        count +=
            (int64_t)info->partitions[i]->n_in_sync < info->partitions[i]->min_in_sync;
    if (count > 0)
        print_error(
            "%s: %zu %s fewer replicas in sync than min.insync.replicas; the backup "
            "lacks what was written there with acks=1 or acks=0 since then",
            info->name, count, plural(count, "partition has", "partitions have"));
}

static void backup_note_absent_replicas(struct source_topic *t,
                                        const Leat__TopicInfo *info)
{
    for (size_t i = 0; i < info->n_partitions && i < (size_t)t->topic.partition_count;
         i++)
        t->partitions[i].has_absent_replica |=
            info->partitions[i]->n_in_sync < info->partitions[i]->n_replicas;
}

static int backup_add_topic(struct backup *b, const Leat__TopicInfo *info)
{
    const struct output *o = b->invocation->output;
    struct source_topic *t = &b->topics[b->topic_count];
    struct backup_call *settings;
    size_t replication;

    if (info->error)
        return fail(o, exit_code_of(info->error), "topic %s: %s", info->name,
                    status_text(info->error));
    if (info->internal)
        return fail(o, EXIT_USAGE,
                    "%s is internal; committed offsets are backed up with "
                    "their topics",
                    info->name);
    if (map_get(&b->by_name, bytes_of(info->name)) != NULL)
        return EXIT_DONE;
    if (info->n_partitions == 0 ||
        !uuid_from((struct bytes){info->topic_id.data, info->topic_id.len}, &t->id))
        return fail(o, EXIT_REFUSED, "topic %s: %s", info->name,
                    status_text(STATUS_PROTOCOL));
    settings = calls_ask_settings(&b->calls, info->name, -1);
    if (backup_call_shows_deleted_topic(&b->calls, settings)) {
        backup_call_free(settings);
        backup_note_deletion(b, t->id);
        print_error("%s is left out: it was deleted during the backup", info->name);
        return EXIT_DONE;
    }
    if (settings->status)
        return calls_fail(&b->calls, settings, "settings of %s", info->name);
    if (settings_restore_started_ms(settings) != 0) {
        backup_call_free(settings);
        if (b->invocation->argument_count > 0)
            return fail(o, EXIT_REFUSED, "'leat restore' has not completed %s",
                        info->name);
        print_error("%s is left out: 'leat restore' has not completed it", info->name);
        return EXIT_DONE;
    }
    backup_warn_below_minimum(info);
    backup_take_settings(b, t, (const void *)settings->response);
    backup_call_free(settings);
    replication = info->partitions[0]->n_replicas;
    if (info->partitions[0]->n_removing < replication) /* a move is under way */
        replication -= info->partitions[0]->n_removing;
    t->index = (uint32_t)b->topic_count++;
    t->topic.name = backup_copy_text(b, bytes_of(info->name));
    t->topic.replication = replication > 0 ? (int32_t)replication : 1;
    t->topic.partition_count = (int32_t)info->n_partitions;
    t->topic.partitions =
        backup_alloc(b, info->n_partitions * sizeof *t->topic.partitions);
    t->watermarks.partition_count = t->topic.partition_count;
    t->watermarks.partitions =
        backup_alloc(b, info->n_partitions * sizeof *t->watermarks.partitions);
    t->partitions = backup_alloc(b, info->n_partitions * sizeof *t->partitions);
    for (size_t i = 0; i < info->n_partitions; i++)
        t->partitions[i].unclean_epoch = info->partitions[i]->unclean_epoch;
    backup_note_absent_replicas(t, info);
    CHECK(map_put(&b->by_name, bytes_of(t->topic.name), t));
    return EXIT_DONE;
}

enum { CONTROLLER_WAIT_MS = 5000 };

/* A broker that is cut off from the controller does not know the newest topics. */
static enum status backup_check_controller(struct backup_call *call)
{
    const Leat__MetadataResponse *a = (const void *)call->response;

    if (a->controller_id >= 0)
        return STATUS_OK;
    snprintf(call->text, sizeof call->text, "no reachable broker has a controller");
    return STATUS_NOT_CONTROLLER;
}

/* The controller's list, because another broker's metadata may be behind. */
static struct backup_call *backup_ask_topics(struct backup *b)
{
    const struct invocation *i = b->invocation;
    Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;
    struct backup_call_spec spec = {
        .api = RPC_METADATA, .message = &q.base, .check = backup_check_controller};
    struct backup_call *first, *current;

    q.topics = (char **)i->arguments;
    q.n_topics = i->argument_count;
    q.all_topics = i->argument_count == 0;
    first = calls_ask(&b->calls, &spec);
    if (first->status)
        return first;
    spec.node = ((const Leat__MetadataResponse *)first->response)->controller_id;
    if (spec.node == first->node)
        return first;
    spec.target = LEAT_RAW_NODE;
    spec.timeout_ms = CONTROLLER_WAIT_MS;
    current = calls_ask(&b->calls, &spec);
    if (current->status == STATUS_OK || current->status == STATUS_CLOSED) {
        backup_call_free(first);
        return current;
    }
    print_error("leat: warning: the controller, broker %d, does not answer; the backup "
                "may lack the newest topics and partitions",
                spec.node);
    backup_call_free(current);
    return first;
}

int backup_check_new_partitions(struct backup *b)
{
    struct backup_call *call = backup_ask_topics(b);
    const Leat__MetadataResponse *a = (const void *)call->response;
    int code = EXIT_DONE;

    progress_end(&b->progress);
    if (call->status)
        return calls_fail(&b->calls, call, "list topics");
    for (size_t at = 0; at < a->n_topics && code == EXIT_DONE; at++) {
        const Leat__TopicInfo *info = a->topics[at];
        const struct source_topic *t = map_get(&b->by_name, bytes_of(info->name));

        if (t == NULL || t->is_deleted)
            print_error("leat: warning: %s is newer than the backup's list of topics; "
                        "transactions in the backup lack what they wrote there",
                        info->name);
        else if (info->n_partitions > (size_t)t->topic.partition_count)
            code =
                fail(b->invocation->output, EXIT_REFUSED,
                     "%s got more partitions during the backup, which could hold parts "
                     "of its transactions; run it again",
                     info->name);
    }
    backup_call_free(call);
    return code;
}

int backup_confirm_deletions(struct backup *b)
{
    const Leat__MetadataResponse *a;
    struct backup_call *call;
    int code = EXIT_DONE;

    if (b->deleted_ids.count == 0)
        return EXIT_DONE;
    call = backup_ask_topics(b);
    if (call->status)
        return calls_fail(&b->calls, call, "list topics");
    a = (const void *)call->response;
    for (size_t at = 0; at < a->n_topics && code == EXIT_DONE; at++) {
        const Leat__TopicInfo *info = a->topics[at];
        const struct bytes id = {info->topic_id.data, info->topic_id.len};

        if (!info->error && map_get(&b->deleted_ids, id) != NULL)
            code =
                fail(b->invocation->output, EXIT_REFUSED,
                     "%s was not deleted after all, but a broker does not know it: see "
                     "'leat cluster problems', and run the backup again",
                     info->name);
    }
    backup_call_free(call);
    return code;
}

static int backup_check_loss(struct backup *b, struct source_topic *t, int32_t number)
{
    if (!t->is_deleted) {
        struct backup_call *call = calls_ask_metadata(&b->calls, t->topic.name);
        const Leat__MetadataResponse *a = (const void *)call->response;

        if (call->status)
            return calls_fail(&b->calls, call, "describe %s", t->topic.name);
        if (a->n_topics == 1)
            backup_note_absent_replicas(t, a->topics[0]);
        backup_call_free(call);
    }
    if (!t->partitions[number].has_absent_replica)
        return EXIT_DONE;
    return fail(
        b->invocation->output, EXIT_REFUSED,
        "%s/%d: a replica that is not in sync may have the lost records; start its "
        "broker, or back up the rest with --accept-loss",
        t->topic.name, number);
}

int backup_check_losses(struct backup *b)
{
    int code = EXIT_DONE;

    if (flag_given(b->invocation, "accept-loss"))
        return EXIT_DONE;
    for (struct source_topic *t = b->topics; t < b->topics + b->topic_count; t++)
        for (int32_t n = 0; n < t->topic.partition_count && code == EXIT_DONE; n++)
            if (t->partitions[n].has_loss && (!t->is_deleted || t->was_copied))
                code = backup_check_loss(b, t, n);
    return code;
}

static int backup_describe_topics(struct backup *b)
{
    struct backup_call *call = backup_ask_topics(b);
    const Leat__MetadataResponse *a;
    int code = EXIT_DONE;

    if (call->status)
        return calls_fail(&b->calls, call, "list topics");
    a = (const void *)call->response;
    b->header.created_ms = backup_wall_ms();
    b->header.brokers = (int32_t)a->n_brokers;
    uuid_from((struct bytes){a->cluster_id.data, a->cluster_id.len},
              &b->header.cluster_id);
    b->topics = backup_alloc(b, a->n_topics * sizeof *b->topics);
    for (size_t at = 0; at < a->n_topics && code == EXIT_DONE; at++)
        code = backup_add_topic(b, a->topics[at]);
    backup_call_free(call);
    return code;
}

/* ---- committed offsets ---- */

static void backup_add_commits(struct backup *b, const char *group, uint32_t topic,
                               const struct backup_commit *commits, size_t count)
{
    struct source_commits *c = backup_alloc(b, sizeof *c + count * sizeof *commits);

    c->group = group;
    c->topic = topic;
    c->count = count;
    memcpy(c->commits, commits, count * sizeof *commits);
    *b->commits_tail = c;
    b->commits_tail = &c->next;
}

static void backup_take_commits(struct backup *b, const char *group,
                                const Leat__OffsetFetchTopic *in)
{
    const struct source_topic *t = map_get(&b->by_name, bytes_of(in->name));
    struct backup_commit commits[BACKUP_COMMITS_MAX];
    size_t count = 0, bytes = 0;

    for (size_t i = 0; t != NULL && i < in->n_partitions; i++) {
        const Leat__OffsetFetchResult *row = in->partitions[i];
        struct bytes metadata =
            row->any_metadata.len > 0
                ? (struct bytes){row->any_metadata.data, row->any_metadata.len}
                : bytes_of(row->metadata);

        if (row->offset < 0 || row->partition < 0 ||
            row->partition >= t->topic.partition_count)
            continue;
        if (metadata.len > 0)
            metadata.data = (const uint8_t *)backup_copy_text(b, metadata);
        commits[count++] = (struct backup_commit){row->partition, row->offset, metadata,
                                                  row->leader_epoch};
        bytes += metadata.len;
        if (count == BACKUP_COMMITS_MAX || bytes >= COMMITS_BYTES_MAX) {
            backup_add_commits(b, group, t->index, commits, count);
            count = bytes = 0;
        }
    }
    if (count > 0)
        backup_add_commits(b, group, t->index, commits, count);
}

static int backup_describe_group(struct backup *b, const char *name)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    struct source_commits **const tail = b->commits_tail;
    const Leat__OffsetFetchResponse *a;
    struct backup_call *call;

    q.group = backup_copy_text(b, bytes_of(name));
    call =
        calls_ask(&b->calls, &(struct backup_call_spec){.api = RPC_OFFSET_FETCH,
                                                        .message = &q.base,
                                                        .target = LEAT_RAW_COORDINATOR});
    if (call->status && call->status != STATUS_GROUP_NOT_FOUND) /* deleted meanwhile */
        return calls_fail(&b->calls, call, "committed offsets of group %s", name);
    a = (const void *)call->response;
    for (size_t i = 0; !call->status && i < a->n_topics; i++)
        backup_take_commits(b, q.group, a->topics[i]);
    b->group_count += b->commits_tail != tail;
    backup_call_free(call);
    return EXIT_DONE;
}

static int backup_describe_groups(struct backup *b)
{
    const Leat__GroupListRequest q = LEAT__GROUP_LIST_REQUEST__INIT;
    struct backup_call *call =
        calls_ask(&b->calls, &(struct backup_call_spec){.api = RPC_GROUP_LIST,
                                                        .message = &q.base,
                                                        .target = LEAT_RAW_COORDINATOR});
    const Leat__GroupListResponse *a = (const void *)call->response;
    int code = EXIT_DONE;

    if (call->status)
        return calls_fail(&b->calls, call, "list groups (--no-groups leaves them out)");
    for (size_t i = 0; i < a->n_groups && code == EXIT_DONE; i++)
        code = backup_describe_group(b, a->groups[i]->name);
    backup_call_free(call);
    return code;
}

int backup_read_commits(struct backup *b)
{
    b->commits = NULL;
    b->commits_tail = &b->commits;
    b->group_count = 0;
    return flag_given(b->invocation, "no-groups") ? EXIT_DONE : backup_describe_groups(b);
}

static void backup_on_topic_deleted(struct calls *c, const char *name)
{
    struct backup *b = container_of(c, struct backup, calls);
    struct source_topic *t = map_get(&b->by_name, bytes_of(name));

    if (t->is_deleted)
        return;
    t->is_deleted = true;
    backup_note_deletion(b, t->id);
    t->was_copied = b->is_catching_up;
    print_error("%s was deleted during the backup%s", name,
                t->was_copied
                    ? "; its records are kept, but may lack the newest transactions"
                    : ", and will not be restored");
}

void backup_begin_catching_up(struct backup *b)
{
    b->is_catching_up = true;
    b->calls.on_topic_deleted = backup_on_topic_deleted;
}

static int backup_list_offsets(struct backup *b, enum offsets_use use)
{
    int code = EXIT_DONE;

    for (size_t i = 0; i < b->topic_count && code == EXIT_DONE; i++) {
        struct source_topic *t = &b->topics[i];

        if (!t->is_deleted)
            code = calls_list_offsets(
                &b->calls, t->topic.name, &t->id,
                use == OFFSETS_STORE_STABLE ? &t->topic : &t->watermarks, use);
    }
    return code == EXIT_DONE ? calls_await_offsets(&b->calls, 0) : code;
}

int backup_list_watermarks(struct backup *b)
{
    return backup_list_offsets(b, OFFSETS_STORE_WATERMARK);
}

int backup_describe(struct backup *b)
{
    int code;

    if (b->invocation->argument_count == 0)
        b->calls.on_topic_deleted = backup_on_topic_deleted;
    code = backup_describe_topics(b);
    if (code == EXIT_DONE)
        code = backup_read_commits(b);
    if (code == EXIT_DONE)
        code = backup_list_offsets(b, OFFSETS_STORE_STABLE);
    if (code == EXIT_DONE)
        code = backup_list_watermarks(b);
    for (size_t i = 0; i < b->topic_count; i++) {
        struct source_topic *t = &b->topics[i];

        for (int32_t n = 0; n < t->topic.partition_count; n++)
            t->partitions[n].copied.start = t->partitions[n].copied.end =
                t->topic.partitions[n].range.start;
    }
    return code == EXIT_DONE ? backup_check_commits(b) : code;
}
