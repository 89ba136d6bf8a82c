/* SPDX-License-Identifier: Apache-2.0
 *
 * leat explain: the state of a topic or group in sentences, with what to do next. */
#include "tools/leat/cmd/group/lag.h"
#include "tools/leat/cmd/records/pending_offsets.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static void explain_log(const leat_partition_row *row)
{
    int64_t records = row->high_watermark - row->log_start;
    int64_t age_ms = (int64_t)time(NULL) * 1000 - row->last_append_ms;
    char count[32], bytes[32], age[32];

    print("%s %s in %s", count_text((uint64_t)records, count),
          plural((uint64_t)records, "record", "records"), bytes_text(row->bytes, bytes));
    if (row->log_start > 0)
        print(", %lld earlier %s gone (retention or trim)", (long long)row->log_start,
              plural((uint64_t)row->log_start, "record is", "records are"));
    if (row->log_end > row->high_watermark)
        print(", %lld not yet on all in-sync replicas",
              (long long)(row->log_end - row->high_watermark));
    if (row->last_append_ms >= 0)
        print(", last write %s ago", duration_text(age_ms > 0 ? age_ms : 0, age));
}

static void explain_partition(const leat_partition_row *row)
{
    print("  %d: ", row->partition);
    if (row->code != LEAT_OK) {
        print("%s\n", leat_code_text(row->code));
        return;
    }
    if (row->leader < 0) {
        puts("has no leader: nothing can be written to it or read from it. See 'leat "
             "cluster status'");
        return;
    }
    print("led by broker %d (epoch %d), %zu of %zu %s in sync, ", row->leader,
          row->leader_epoch, row->in_sync_count, row->replica_count,
          plural(row->replica_count, "replica", "replicas"));
    if (row->log_start >= 0)
        explain_log(row);
    else
        print("but that broker does not respond, so the number of records is unknown: "
              "see 'leat cluster status'");
    putchar('\n');
}

/* `*may_ask` becomes false when a coordinator does not answer: one timeout is enough. */
static void explain_transaction(struct invocation *i, const leat_partition_row *row,
                                bool *may_ask)
{
    const leat_transaction_row *t;
    char started[32], timeout[32];
    leat_reply *reply = NULL;
    leat_error error;

    if (row->blocking_producer == 0 || row->stable_offset >= row->high_watermark)
        return;
    if (*may_ask && leat_transaction_describe(
                        session_client(i->session), NULL, row->blocking_producer, &reply,
                        session_timeout_ms(i->session), &error) != LEAT_OK)
        *may_ask = error.code > 0 && !error.retriable;
    t = leat_reply_transaction(reply, 0);
    print("    read_committed consumers wait at offset %lld for the transaction of ",
          (long long)row->stable_offset);
    if (t != NULL)
        print("%s (%s, began at %s, timeout %s): see 'leat transaction describe'\n",
              t->transactional_id, t->state, time_text(t->started_ms, started),
              duration_text(t->timeout_ms, timeout));
    else
        print("producer %lld: see 'leat transaction list'\n",
              (long long)row->blocking_producer);
    leat_reply_free(reply);
}

int run_explain_topic(struct invocation *i)
{
    const char *slash = strrchr(i->arguments[0], '/');
    int64_t only = -1;
    char topic[256];
    const char *topics[] = {topic};
    const leat_partition_row *row;
    leat_client *client = session_client(i->session);
    leat_error error;
    leat_reply *reply;
    char bytes[32];
    uint64_t sum = 0;
    size_t shown = 0;
    bool may_ask = true;

    snprintf(topic, sizeof topic, "%.*s",
             slash ? (int)(slash - i->arguments[0]) : (int)strlen(i->arguments[0]),
             i->arguments[0]);
    /* Sentences are for people: programs get the rows behind them. */
    if (i->output->format != OUTPUT_TEXT) {
        i->arguments[0] = topic;
        return run_topic_describe(i);
    }
    if (slash != NULL && !parse_number(slash + 1, 0, INT32_MAX, &only))
        return fail(i->output, EXIT_USAGE, "'%s': write TOPIC or TOPIC/PARTITION",
                    i->arguments[0]);
    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_topics_describe(client, topics, 1, true, true, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    row = leat_reply_partition(reply, 0);
    if (row == NULL || row->partition < 0) {
        int code = row != NULL ? row->code : LEAT_E_UNKNOWN_TOPIC_OR_PARTITION;

        leat_reply_free(reply);
        return fail(i->output, exit_code_of(code), "topic %s: %s", topic,
                    leat_code_text(code));
    }
    for (size_t at = 0; at < leat_reply_len(reply); at++)
        sum += leat_reply_partition(reply, at)->bytes;
    print("%s: %zu %s, %s\n", topic, leat_reply_len(reply),
          plural(leat_reply_len(reply), "partition", "partitions"),
          bytes_text(sum, bytes));
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++)
        if (only < 0 || row->partition == only) {
            explain_partition(row);
            explain_transaction(i, row, &may_ask);
            shown++;
        }
    leat_reply_free(reply);
    return shown > 0 ? EXIT_DONE
                     : fail(i->output, EXIT_NOT_FOUND, "%s has no partition %lld", topic,
                            (long long)only);
}

static void explain_member(const leat_member_row *m, const struct lag *lag)
{
    char age[32], behind[32];
    int64_t held = 0;

    for (size_t n = 0; n < m->assigned_count; n++)
        for (size_t r = 0; r < lag->count; r++)
            if (lag->rows[r].partition == m->assigned[n].partition &&
                strcmp(lag->rows[r].topic, m->assigned[n].topic) == 0 &&
                lag->rows[r].lag > 0)
                held += lag->rows[r].lag;
    print("  %s (%s, %s): reads %zu %s, %s %s behind; last heartbeat %s ago\n",
          m->client_id, m->member_id, m->host, m->assigned_count,
          plural(m->assigned_count, "partition", "partitions"),
          count_text((uint64_t)held, behind), plural((uint64_t)held, "record", "records"),
          duration_text(m->heartbeat_age_ms > 0 ? m->heartbeat_age_ms : 0, age));
    if (m->heartbeat_age_ms > m->session_timeout_ms / 2)
        print("    no heartbeat for a while: after %s without one its partitions go to "
              "other members\n",
              duration_text(m->session_timeout_ms, age));
    if (m->target_count != m->assigned_count)
        print("    it will have %zu once the rebalance is over\n", m->target_count);
}

/* Of a group whose members agree among themselves. */
static void explain_protocol(const leat_member_row *g)
{
    print("  its members are Kafka clients of type '%s'", g->protocol_type);
    if (g->assignor[0] != '\0')
        print(", which agreed on '%s'", g->assignor);
    putchar('\n');
    if (strcmp(g->group_state, "joining") == 0)
        puts("  rebalancing: waiting for all members to join again; those that do not "
             "within their rebalance timeout are removed");
    else if (strcmp(g->group_state, "syncing") == 0)
        puts("  rebalancing: all members have joined and wait for the assignment by "
             "their leader");
}

/* Of a group with members of Kafka's consumer protocol; false if it has none. */
static bool explain_consumer_protocol(const leat_reply *members)
{
    const leat_member_row *row;
    size_t consumers = 0, classic = 0;

    for (size_t at = 0; (row = leat_reply_member(members, at)) != NULL; at++) {
        consumers += row->member_id != NULL && strcmp(row->protocol, "consumer") == 0;
        classic += row->member_id != NULL && strcmp(row->protocol, "classic") == 0;
    }
    if (consumers == 0)
        return false;
    print("  it uses Kafka's consumer protocol with the assignor '%s'",
          leat_reply_member(members, 0)->assignor);
    if (classic > 0)
        print("; %zu %s the classic protocol", classic,
              plural(classic, "member still uses", "members still use"));
    putchar('\n');
    return true;
}

int run_explain_group(struct invocation *i)
{
    const char *group = i->arguments[0];
    const leat_member_row *first, *row;
    size_t members = 0;
    char behind[32], when[32];
    struct lag lag;
    int code;

    if (i->output->format != OUTPUT_TEXT)
        return run_group_describe(i);
    code = lag_read(i, group, &lag);
    if (code != EXIT_DONE)
        return code;
    first = leat_reply_member(lag.members, 0);
    for (size_t at = 0; (row = leat_reply_member(lag.members, at)) != NULL; at++)
        members += row->member_id != NULL;
    print("%s: %s, epoch %d, %zu %s, %zu %s, %s %s behind\n", group,
          first ? first->group_state : "empty", first ? first->group_epoch : 0, members,
          plural(members, "member", "members"), lag.count,
          plural(lag.count, "partition", "partitions"),
          count_text((uint64_t)lag.total, behind),
          plural((uint64_t)lag.total, "record", "records"));
    if (!explain_consumer_protocol(lag.members) && first != NULL &&
        first->protocol_type[0] != '\0')
        explain_protocol(first);
    if (first != NULL && first->rebalance_reason[0] != '\0')
        print("  last rebalance at %s: %s\n", time_text(first->rebalance_ms, when),
              first->rebalance_reason);
    for (size_t at = 0; (row = leat_reply_member(lag.members, at)) != NULL; at++)
        if (row->member_id != NULL)
            explain_member(row, &lag);
    if (members == 0 && (lag.total > 0 || lag.unknown > 0))
        puts("  the group has no members: start one, or find out why the last one "
             "stopped");
    else if (members == 0 && lag.count == 0)
        puts(
            "  the group has no members and no committed offsets, so its lag is unknown");
    else if (members == 0)
        puts("  the group has no members, and no lag");
    else if (members > lag.count && lag.count > 0)
        print("  %zu %s no partition: a partition is read by one member at a time (leat "
              "topic grow)\n",
              members - lag.count,
              plural(members - lag.count, "member has", "members have"));
    pending_offsets_explain(i, group);
    lag_release(&lag);
    return EXIT_DONE;
}
