/* SPDX-License-Identifier: Apache-2.0
 *
 * leat topic: list, describe, create, change, delete. */
#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cmd/topic/settings.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/output/screen.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int describe(struct invocation *i, const char *const *topics, size_t count,
                    bool internal, leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_topics_describe(client, topics, count, internal, true, reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

struct totals {
    int32_t partitions, silent; /* of which no leader tells what they hold */
    size_t replicas;
    int64_t records;
    uint64_t bytes;
};

/* Add up the rows of the topic that begins at `at`; returns the row after it. */
static size_t sum_topic(const leat_reply *reply, size_t at, struct totals *t)
{
    const leat_partition_row *first = leat_reply_partition(reply, at), *row = first;

    *t = (struct totals){0};
    for (; row != NULL && strcmp(row->topic, first->topic) == 0;
         row = leat_reply_partition(reply, ++at)) {
        t->partitions++;
        t->replicas = row->replica_count;
        t->bytes += row->bytes;
        t->silent += row->code == LEAT_OK && row->log_start < 0;
        if (row->high_watermark > row->log_start)
            t->records += row->high_watermark - row->log_start;
    }
    return at;
}

int run_topic_list(struct invocation *i)
{
    static const struct column columns[] = {
        {"name", COLUMN_TEXT},       {"partitions", COLUMN_NUMBER},
        {"replicas", COLUMN_NUMBER}, {"records", COLUMN_NUMBER},
        {"bytes", COLUMN_BYTES},     {"id", COLUMN_TEXT},
    };
    const bool with_ids = flag_given(i, "ids");
    leat_reply *reply;
    struct table *t;
    int32_t silent = 0;
    int code = describe(i, NULL, 0, flag_given(i, "internal"), &reply);

    if (code != EXIT_DONE)
        return code;
    t = table_new(i->output, columns, with_ids ? 6 : 5);
    for (size_t at = 0; at < leat_reply_len(reply);) {
        const char *id = leat_reply_partition(reply, at)->topic_id;
        const char *name = leat_reply_partition(reply, at)->topic;
        struct totals sum;

        at = sum_topic(reply, at, &sum);
        if (i->argument_count > 0 && fnmatch(i->arguments[0], name, 0) != 0)
            continue;
        silent += sum.silent;
        table_text(t, name);
        table_number(t, sum.partitions);
        table_number(t, (int64_t)sum.replicas);
        table_number(t, sum.records);
        table_number(t, (int64_t)sum.bytes);
        if (with_ids)
            table_text(t, id);
    }
    table_print(t, i->argument_count > 0
                       ? "no topic matches"
                       : "no topics (create one: leat topic create NAME)");
    if (silent > 0)
        print_error(
            "the records of %d %s are not counted, as the leader does not respond (leat "
            "cluster status)",
            silent, plural((uint64_t)silent, "partition", "partitions"));
    leat_reply_free(reply);
    return EXIT_DONE;
}

static int print_config(struct invocation *i, const char *topic)
{
    leat_error error;
    leat_client *client = session_client(i->session);
    leat_reply *reply;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_config_describe(client, LEAT_TOPIC, topic, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    settings_print(i->output, reply, NULL, false);
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* Without a leader that can be asked nobody knows. */
static void put_log(struct table *t, const leat_partition_row *row)
{
    bool known = row->log_start >= 0;
    const int64_t numbers[] = {row->log_start, row->high_watermark, (int64_t)row->bytes,
                               row->segments};

    for (size_t n = 0; n < sizeof numbers / sizeof *numbers; n++)
        if (known)
            table_number(t, numbers[n]);
        else
            table_absent(t);
}

static int print_partitions(struct invocation *i)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},    {"partition", COLUMN_NUMBER},
        {"leader", COLUMN_NUMBER}, {"epoch", COLUMN_FINE},
        {"replicas", COLUMN_LIST}, {"in_sync", COLUMN_LIST},
        {"start", COLUMN_NUMBER},  {"end", COLUMN_NUMBER},
        {"bytes", COLUMN_BYTES},   {"segments", COLUMN_FINE},
    };
    leat_reply *reply;
    struct table *t;
    const leat_partition_row *row;
    int code = describe(i, i->arguments, i->argument_count, true, &reply);

    if (code != EXIT_DONE)
        return code;
    t = table_new(i->output, columns, 10);
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++) {
        if (row->code != LEAT_OK) {
            code = fail(i->output, exit_code_of(row->code), "topic %s: %s", row->topic,
                        leat_code_text(row->code));
            continue;
        }
        table_text(t, row->topic);
        table_number(t, row->partition);
        table_number(t, row->leader);
        table_number(t, row->leader_epoch);
        table_list(t, row->replicas, row->replica_count);
        table_list(t, row->in_sync, row->in_sync_count);
        put_log(t, row);
    }
    if (code == EXIT_DONE || table_rows(t) > 0 || i->output->format != OUTPUT_JSON)
        table_print(t, NULL);
    leat_reply_free(reply);
    return code;
}

int run_topic_describe(struct invocation *i)
{
    int code = EXIT_DONE;

    if (!flag_given(i, "config"))
        return print_partitions(i);
    for (unsigned n = 0; n < i->argument_count; n++) {
        int64_t began_ms = monotonic_ms();
        int one = print_config(i, i->arguments[n]);

        if (one != EXIT_DONE)
            code = one;
        if (!session_goes_on(i, n + 1, one, began_ms))
            break;
    }
    return code;
}

int run_topic_create(struct invocation *i)
{
    int64_t partitions, replication;
    bool dry = change_is_dry_run(i);
    struct settings settings;
    leat_client *client;
    leat_error error;
    int code = EXIT_DONE;

    if (!flag_number(i, "partitions", 0, 1, 1000000, &partitions) ||
        !flag_number(i, "replication", 0, 1, 32, &replication))
        return EXIT_USAGE;
    for (unsigned n = 0; n < i->argument_count; n++)
        if (strchr(i->arguments[n], '=') != NULL)
            return fail(i->output, EXIT_REFUSED,
                        "'%s' is not a topic: give a setting as -c %s", i->arguments[n],
                        i->arguments[n]);
    settings_init(&settings);
    for (unsigned n = 0; flag_nth(i, "config", n) != NULL; n++)
        if (!settings_add(&settings, flag_nth(i, "config", n)))
            code = fail(i->output, EXIT_USAGE, "-c %s: write key=value",
                        flag_nth(i, "config", n));
    client = code == EXIT_DONE ? session_client(i->session) : NULL;
    if (client == NULL && code == EXIT_DONE)
        code = EXIT_REFUSED;
    for (unsigned n = 0; client != NULL && n < i->argument_count; n++) {
        int64_t began_ms = monotonic_ms();
        const char *topic = i->arguments[n];
        int result = leat_topic_create(
            client, topic, (int32_t)partitions, (int32_t)replication, settings.list,
            settings.count, dry, session_timeout_ms(i->session), &error);

        if (result == LEAT_E_TOPIC_EXISTS && flag_given(i, "if-missing"))
            done(i->output, "exists", topic, "%s exists already", topic);
        else if (result != LEAT_OK)
            code = fail_error(i->output, &error);
        else
            done(i->output, dry ? "valid" : "created", topic, "%s %s",
                 dry ? "would create" : "created", topic);
        if (!session_goes_on(i, n + 1, result == LEAT_OK ? EXIT_DONE : code, began_ms))
            break;
    }
    settings_release(&settings);
    return code;
}

/* Send one change of one topic and report it. */
static int alter(struct invocation *i, int32_t partitions,
                 const struct settings *settings, const char *what)
{
    const char *topic = i->arguments[0];
    bool dry = change_is_dry_run(i);
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_topic_alter(client, topic, partitions, settings ? settings->list : NULL,
                         settings ? settings->count : 0, dry,
                         session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    done(i->output, dry ? "valid" : "changed", topic, "%s %s: %s",
         dry ? "would change" : "changed", topic, what);
    return EXIT_DONE;
}

int run_topic_set(struct invocation *i)
{
    struct settings settings;
    char what[64];
    int code;

    settings_init(&settings);
    for (unsigned n = 1; n < i->argument_count; n++)
        if (!settings_add(&settings, i->arguments[n])) {
            settings_release(&settings);
            return fail(i->output, EXIT_USAGE, "'%s': write key=value", i->arguments[n]);
        }
    snprintf(what, sizeof what, "%zu setting%s", settings.count,
             settings.count == 1 ? "" : "s");
    code = alter(i, 0, &settings, what);
    settings_release(&settings);
    return code;
}

int run_topic_unset(struct invocation *i)
{
    struct settings settings;
    int code;

    settings_init(&settings);
    for (unsigned n = 1; n < i->argument_count; n++)
        settings_add_unset(&settings, i->arguments[n]);
    code = alter(i, 0, &settings, "back to the default");
    settings_release(&settings);
    return code;
}

int run_topic_grow(struct invocation *i)
{
    int64_t partitions;
    char what[64];

    if (!flag_number(i, "partitions", 0, 1, 1000000, &partitions))
        return EXIT_USAGE;
    if (i->argument_count > 1 &&
        (partitions != 0 || !parse_number(i->arguments[1], 1, 1000000, &partitions)))
        return fail(i->output, EXIT_USAGE, "'%s': give one new total, as in -p 6",
                    i->arguments[1]);
    if (partitions == 0)
        return fail(i->output, EXIT_USAGE, "give the new total with -p N");
    snprintf(what, sizeof what, "%lld %s", (long long)partitions,
             plural((uint64_t)partitions, "partition", "partitions"));
    return alter(i, (int32_t)partitions, NULL, what);
}

static int delete_one(struct invocation *i, leat_client *client, const char *topic)
{
    leat_error error;
    int result = leat_topic_delete(client, topic, session_timeout_ms(i->session), &error);

    if (result == LEAT_E_UNKNOWN_TOPIC_OR_PARTITION && flag_given(i, "if-exists"))
        return EXIT_DONE;
    if (result != LEAT_OK)
        return fail_error(i->output, &error);
    done(i->output, "deleted", topic, "deleted %s", topic);
    return EXIT_DONE;
}

int run_topic_delete(struct invocation *i)
{
    char names[CHANGE_NAMES_BYTES], records[32], bytes[32];
    struct totals sum, all = {0};
    leat_client *client;
    leat_reply *reply;
    unsigned missing = 0;
    bool go;
    int code = describe(i, i->arguments, i->argument_count, true, &reply);

    if (code != EXIT_DONE)
        return code;
    for (size_t at = 0; at < leat_reply_len(reply);) {
        const leat_partition_row *row = leat_reply_partition(reply, at);

        missing += row->code == LEAT_E_UNKNOWN_TOPIC_OR_PARTITION;
        at = sum_topic(reply, at, &sum);
        all.records += sum.records;
        all.bytes += sum.bytes;
        all.silent += sum.silent;
    }
    leat_reply_free(reply);
    if (missing == i->argument_count && change_is_dry_run(i) &&
        !flag_given(i, "if-exists"))
        return fail(i->output, EXIT_NOT_FOUND, "there is no topic %s%s", i->arguments[0],
                    missing > 1 ? ", nor any of the others" : "");
    code = change_confirm(
        i, &go, "delete %s with %s %s, %s%s", change_names(i, names),
        count_text((uint64_t)all.records, records),
        plural((uint64_t)all.records, "record", "records"), bytes_text(all.bytes, bytes),
        all.silent > 0 ? ", besides those of partitions without a leader" : "");
    client = go ? session_client(i->session) : NULL;
    for (unsigned n = 0; client != NULL && n < i->argument_count; n++) {
        int64_t began_ms = monotonic_ms();
        int one = delete_one(i, client, i->arguments[n]);

        if (one != EXIT_DONE)
            code = one;
        if (!session_goes_on(i, n + 1, one, began_ms))
            break;
    }
    return code;
}

int run_topic_options(struct invocation *i)
{
    leat_client *client = session_client(i->session);
    leat_error error;
    leat_reply *reply;
    int code = EXIT_DONE;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_config_describe(client, LEAT_TOPIC_OPTIONS, "", &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    if (i->argument_count == 0)
        settings_print(i->output, reply, NULL, false);
    else
        code = settings_print_one(i->output, reply, i->arguments[0]);
    leat_reply_free(reply);
    return code;
}
