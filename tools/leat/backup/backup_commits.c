/* SPDX-License-Identifier: Apache-2.0
 *
 * Corrects the commits with which a restored group would skip records. */
#include "tools/leat/backup/backup.h"

#include "tools/leat/output/screen.h"

#include <inttypes.h>

static enum status commit_check_response(struct backup_call *call)
{
    const Leat__ListOffsetsResult *r = backup_call_offsets_row(call);

    return r == NULL ? STATUS_PROTOCOL : (enum status)r->error;
}

/* If the log has nothing of the commit's epoch, any of its records may be unread. */
static void commit_lower(struct backup *b, const struct backup_call *call)
{
    struct backup_commit *c = call->spec.owner;
    const struct source_topic *t = map_get(&b->by_name, bytes_of(call->spec.topic));
    const Leat__ListOffsetsResult *r = backup_call_offsets_row(call);
    const int64_t first = t->topic.partitions[c->partition].range.start;
    const int64_t start = r->log_start > first ? r->log_start : first;
    const int64_t intact =
        r->leader_epoch == c->source_epoch && r->offset > start ? r->offset : start;

    if (c->offset <= intact || r->log_start < 0)
        return;
    /* The epoch alone proves no loss: some clients keep committing an old one. */
    if (c->source_epoch >= t->partitions[c->partition].unclean_epoch) {
        print_error(
            "warning: group %s: offset %" PRId64 " of %s/%" PRId32 " is past the end of "
            "its leader epoch. If the partition has lost records, reset the restored "
            "group to %" PRId64,
            call->spec.group, c->offset, call->spec.topic, c->partition, intact);
        return;
    }
    print_error("group %s: offset %" PRId64 " of %s/%" PRId32
                " may come after records that were "
                "lost in an unclean election; %" PRId64 " is backed up instead",
                call->spec.group, c->offset, call->spec.topic, c->partition, intact);
    c->offset = intact;
}

static int commits_await(struct backup *b, size_t left)
{
    while (b->calls.count > left) {
        struct backup_call *call = calls_next(&b->calls, true);

        if (backup_call_shows_deleted_topic(&b->calls, call))
            b->calls.on_topic_deleted(&b->calls, call->spec.topic);
        else if (call->status)
            return calls_fail(&b->calls, call, "leader epochs of %s/%d", call->spec.topic,
                              call->spec.partition);
        else
            commit_lower(b, call);
        backup_call_free(call);
    }
    return EXIT_DONE;
}

static void commit_ask(struct backup *b, const char *group, struct source_topic *topic,
                       struct backup_commit *c)
{
    Leat__ListOffsetsPartition row = LEAT__LIST_OFFSETS_PARTITION__INIT, *rows = &row;
    Leat__ListOffsetsTopic t = LEAT__LIST_OFFSETS_TOPIC__INIT, *topics = &t;
    Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;
    struct backup_call_spec spec = {.api = RPC_LIST_OFFSETS,
                                    .message = &q.base,
                                    .target = LEAT_RAW_LEADER,
                                    .topic = topic->topic.name,
                                    .partition = c->partition,
                                    .check = commit_check_response,
                                    .owner = c};

    row.partition = c->partition;
    row.of_epoch = c->source_epoch;
    t.name = (char *)topic->topic.name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, topic->id.id};
    t.partitions = &rows;
    t.n_partitions = 1;
    q.topics = &topics;
    q.n_topics = 1;
    snprintf(spec.group, sizeof spec.group, "%s", group);
    calls_start(&b->calls, &spec);
}

int backup_check_commits(struct backup *b)
{
    for (struct source_commits *s = b->commits; s != NULL; s = s->next) {
        struct source_topic *topic = &b->topics[s->topic];

        for (size_t i = 0; i < s->count; i++) {
            struct backup_commit *c = &s->commits[i];
            const int64_t start = topic->topic.partitions[c->partition].range.start;
            const int code = commits_await(b, CALLS_MAX - 1);

            if (code != EXIT_DONE)
                return code;
            /* Out of range, a consumer at `latest` would skip all. The start may have
             * passed the commit since that was read, and -2 is reported as 0. */
            if (c->offset < start)
                c->offset = start;
            if (c->source_epoch > 0 && !topic->is_deleted)
                commit_ask(b, s->group, topic, c);
        }
    }
    return commits_await(b, 0);
}

/* A group that has read the last record would otherwise lag in the restored topic. */
static int64_t commit_floor(const struct source_topic *t, const struct backup_commit *c)
{
    const struct source_partition *p = &t->partitions[c->partition];
    const bool has_read_all = c->offset >= t->topic.partitions[c->partition].next;

    return has_read_all && p->skipped_end > p->moved_start ? p->skipped_end
                                                           : p->moved_start;
}

void backup_write_first_commits(struct backup *b)
{
    for (const struct source_commits *s = b->commits; s != NULL; s = s->next) {
        const struct backup_partition *partitions = b->topics[s->topic].topic.partitions;
        struct backup_commit first[BACKUP_COMMITS_MAX];

        for (size_t i = 0; i < s->count; i++) {
            const int64_t end = partitions[s->commits[i].partition].range.end;

            first[i] = s->commits[i];
            if (first[i].offset > end)
                first[i].offset = end;
        }
        backup_write_commits(&b->writer, s->group, s->topic, first, s->count);
    }
}

void backup_write_last_commits(struct backup *b)
{
    for (struct source_commits *s = b->commits; s != NULL; s = s->next) {
        const struct source_topic *t = &b->topics[s->topic];
        size_t count = 0;

        for (size_t i = 0; i < s->count && !t->is_deleted; i++) {
            struct backup_commit c = s->commits[i];
            const int64_t start = commit_floor(t, &c);
            const int64_t first_end = t->topic.partitions[c.partition].range.end;

            if (!b->has_new_commits && c.offset >= start && c.offset <= first_end)
                continue;
            c.offset = c.offset > start ? c.offset : start;
            s->commits[count++] = c;
        }
        s->count = count;
        if (count > 0)
            backup_write_commits(&b->writer, s->group, s->topic, s->commits, count);
    }
}
