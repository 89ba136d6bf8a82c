/* SPDX-License-Identifier: Apache-2.0
 *
 * The last part of a backup that has met transactions; transaction_cut.h has the rule. A
 * partition's tail is what lies between the copied batches and the second cut. The tails
 * are kept short by copying the stable batches just before. */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tools/leat/backup/spool.h"
#include "tools/leat/backup/transaction_cut.h"
#include "tools/leat/output/screen.h"

#include <stdlib.h>
#include <string.h>

enum { CUT_ATTEMPTS_MAX = 10 };

struct backup_tails {
    struct tail_reader reader;
    struct spool spool;
    struct transaction_cut cut;
};

/* ---- the barrier ---- */

/* Commits in other topics must not hold up a backup of named ones. */
static void barrier_start_all(struct backup *b)
{
    const size_t count = b->invocation->argument_count > 0 ? b->topic_count : 0;
    Leat__TransactionBarrierRequest q = LEAT__TRANSACTION_BARRIER_REQUEST__INIT;

    q.topic_ids =
        (ProtobufCBinaryData){count * UUID_BYTES, must_alloc(count * UUID_BYTES + 1)};
    for (size_t i = 0; i < count; i++)
        memcpy(q.topic_ids.data + i * UUID_BYTES, b->topics[i].id.id, UUID_BYTES);
    for (; q.partition < COORDINATORS; q.partition++)
        calls_start(&b->calls,
                    &(struct backup_call_spec){.api = RPC_TRANSACTION_BARRIER,
                                               .message = &q.base,
                                               .target = LEAT_RAW_COORDINATOR});
    free(q.topic_ids.data);
}

/* `*obstacle`: why the backup goes on without a barrier. Without `obstacle` that fails.
 */
static int barrier_await(struct backup *b, const char **obstacle)
{
    struct backup_call *call;

    barrier_start_all(b);
    while ((call = calls_next(&b->calls, true)) != NULL) {
        const bool is_unsupported = call->status == STATUS_UNKNOWN_API ||
                                    call->status == STATUS_UNSUPPORTED_VERSION;

        if (obstacle != NULL && call->status &&
            (is_unsupported || flag_given(b->invocation, "accept-loss"))) {
            *obstacle =
                is_unsupported
                    ? "the cluster is below feature level 4 ('leat cluster upgrade')"
                    : "one of their coordinators or partitions is unavailable";
            calls_cancel(&b->calls);
        } else if (call->status) {
            progress_end(&b->progress);
            return calls_fail(&b->calls, call,
                              "wait for committed transactions (see 'leat cluster "
                              "problems'; --accept-loss goes on without them)");
        }
        backup_call_free(call);
    }
    return EXIT_DONE;
}

/* ---- the tails ---- */

static void tails_take(struct tail_reader *reader, struct source_topic *t, int32_t number,
                       uint8_t *data, size_t len)
{
    struct backup_tails *tails = container_of(reader, struct backup_tails, reader);
    struct source_partition *p = &t->partitions[number];
    struct batch batch;

    for (size_t at = 0; at < len; at += batch.size) {
        CHECK(batch_parse((struct bytes){data + at, len - at}, &batch) == STATUS_OK);
        outcomes_note_batch(&p->outcomes, &batch);
        cut_note_batch(&tails->cut, &batch, p->first_cut);
        /* Its coordinator had not learned of the feature level yet. */
        if (batch_is_marker(&batch) && batch.base_offset >= p->first_cut &&
            marker_number(&batch) == MARKER_UNNUMBERED && marker_is_commit(&batch))
            reader->is_intact = false;
    }
    spool_add(&tails->spool, (struct spool_entry){t->index, number, len, data});
}

static void tails_write_entry(struct backup *b, const struct transaction_cut *cut,
                              const struct spool_entry *e)
{
    struct batch_selection s = {
        .topic = &b->topics[e->topic], .number = e->partition, .data = e->data};
    const struct source_partition *p = &s.topic->partitions[s.number];
    struct batch batch;

    while (s.at < e->len) {
        CHECK(batch_parse((struct bytes){s.data + s.at, e->len - s.at}, &batch) ==
              STATUS_OK);
        backup_select_batch(b, &s, &batch,
                            !batch_is_marker(&batch) &&
                                cut_includes(cut, batch.producer_id,
                                             outcomes_find(&p->outcomes, &batch),
                                             p->first_cut));
    }
    if (s.kept > 0)
        backup_write_batches(&b->writer, e->topic, e->partition,
                             (struct bytes){s.data, s.kept});
    progress_update(&b->progress, b->records, b->writer.bytes);
}

static int tails_write(struct backup *b, struct backup_tails *tails)
{
    struct spool_entry entry;

    while (b->writer.error == 0 && spool_next(&tails->spool, &entry))
        tails_write_entry(b, &tails->cut, &entry);
    if (tails->spool.error == 0)
        return EXIT_DONE;
    progress_end(&b->progress);
    return fail(b->invocation->output, EXIT_REFUSED,
                "the records behind open transactions cannot be kept in $TMPDIR: %s",
                strerror(tails->spool.error));
}

static void tails_release(struct backup *b, struct backup_tails *tails)
{
    for (size_t i = 0; i < b->topic_count; i++)
        for (int32_t n = 0; n < b->topics[i].topic.partition_count; n++)
            outcomes_release(&b->topics[i].partitions[n].outcomes);
    cut_release(&tails->cut);
    spool_release(&tails->spool);
}

/* ---- the cut ---- */

static int cut_catch_up(struct backup *b)
{
    const int code = backup_list_watermarks(b);

    return code == EXIT_DONE ? backup_copy_stable(b) : code;
}

static int cut_list_after_barrier(struct backup *b)
{
    const int code = barrier_await(b, NULL);

    return code == EXIT_DONE ? backup_list_watermarks(b) : code;
}

/* Without `*is_complete` no tail was written. */
static int cut_attempt(struct backup *b, bool *is_complete)
{
    struct backup_tails tails = {.reader.take = tails_take};
    int code = cut_catch_up(b);

    if (code == EXIT_DONE)
        code = cut_list_after_barrier(b);
    for (size_t i = 0; i < b->topic_count; i++) {
        struct source_topic *t = &b->topics[i];

        for (int32_t n = 0; n < t->topic.partition_count; n++)
            t->partitions[n].first_cut = t->watermarks.partitions[n].range.end;
    }
    if (code == EXIT_DONE)
        code = cut_list_after_barrier(b);
    if (code == EXIT_DONE)
        code = backup_read_tails(b, &tails.reader);
    *is_complete = tails.reader.is_intact;
    if (code == EXIT_DONE && *is_complete)
        code = tails_write(b, &tails);
    tails_release(b, &tails);
    return code;
}

static void cut_warn_incomplete(struct backup *b, const char *obstacle)
{
    progress_end(&b->progress);
    print_error(
        "leat: warning: the topics have transactions, and %s: the backup may hold a "
        "part of a transaction, or its offsets without its records",
        obstacle);
    for (size_t i = 0; i < b->topic_count; i++) {
        const struct source_topic *t = &b->topics[i];
        size_t count = 0;

        for (int32_t n = 0; n < t->topic.partition_count; n++)
            count += t->partitions[n].has_open_transaction;
        if (count > 0)
            print_error(
                "warning: %s: the backup of %zu %s ends before an open transaction; see "
                "'leat explain topic'",
                t->topic.name, count, plural(count, "partition", "partitions"));
    }
}

int backup_complete_transactions(struct backup *b)
{
    const char *obstacle = NULL;
    bool is_complete = false;
    int code;

    /* Records are below the high watermark before their transaction commits, and the
     * watermarks were listed after the committed offsets. */
    if (!b->has_transactions || b->writer.error != 0)
        return EXIT_DONE;
    code = barrier_await(b, &obstacle);
    if (obstacle != NULL)
        cut_warn_incomplete(b, obstacle);
    if (code != EXIT_DONE || obstacle != NULL)
        return code;
    backup_begin_catching_up(b);
    /* Later offsets leave fewer records for a restored group to process again. */
    b->has_new_commits = true;
    code = cut_catch_up(b);
    if (code == EXIT_DONE)
        code = backup_read_commits(b);
    if (code == EXIT_DONE)
        code = backup_check_commits(b);
    for (int n = 0; n < CUT_ATTEMPTS_MAX && code == EXIT_DONE && !is_complete; n++)
        code = cut_attempt(b, &is_complete);
    if (code != EXIT_DONE)
        return code;
    if (is_complete)
        return backup_check_new_partitions(b);
    progress_end(&b->progress);
    return fail(b->invocation->output, EXIT_REFUSED,
                "the newest records were compacted or deleted before they were read, %d "
                "times; raise min.compaction.lag.ms or the retention of the topics",
                CUT_ATTEMPTS_MAX);
}
