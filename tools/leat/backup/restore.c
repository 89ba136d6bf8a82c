/* SPDX-License-Identifier: Apache-2.0
 *
 * `leat restore`: all selected topics are restored, or none. */
#include "tools/leat/backup/restore.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tools/leat/backup/run.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/output/screen.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool restore_read_frame(struct restore *r, struct backup_frame *f)
{
    while (!session_interrupted() && backup_read(&r->reader, f)) {
        const bool is_mqtt =
            f->kind == BACKUP_MQTT_SESSION || f->kind == BACKUP_MQTT_RETAINED;

        if (f->kind != BACKUP_SECURITY && !is_mqtt)
            return true;
        if (is_mqtt && !restore_add_mqtt(r, f)) {
            snprintf(r->reader.why, sizeof r->reader.why,
                     "is damaged: an MQTT session or retained message is not valid");
            break;
        }
        if (!is_mqtt &&
            !security_add(&r->security, f->security_type, f->security_message)) {
            snprintf(r->reader.why, sizeof r->reader.why,
                     "is damaged: a user, ACL or quota is not valid");
            break;
        }
    }
    return false;
}

static bool restore_is_named(const struct invocation *i, const char *topic)
{
    for (unsigned at = 0; at < i->argument_count; at++)
        if (strcmp(i->arguments[at], topic) == 0)
            return true;
    return false;
}

bool restore_read(struct restore *r, struct backup_frame *f, int *code)
{
    const struct output *o = r->invocation->output;
    const bool is_read = restore_read_frame(r, f);

    if (is_read && f->kind != BACKUP_TOPIC_DELETED)
        return true;
    progress_end(&r->progress);
    if (!is_read) {
        *code = session_interrupted()
                    ? fail(o, EXIT_INTERRUPTED, "interrupted")
                    : fail(o, EXIT_REFUSED, "%s %s", r->path, r->reader.why);
        return false;
    }
    const char *name = r->reader.topics[f->topic].name;

    if (restore_is_named(r->invocation, name)) {
        *code = fail(o, EXIT_NOT_FOUND, "topic %s was deleted during the backup", name);
        return false;
    }
    print_error("%s is left out: it was deleted during the backup", name);
    return true;
}

static bool restore_is_selected(const struct invocation *i, const char *topic)
{
    return i->argument_count > 0 ? restore_is_named(i, topic)
                                 : !flag_given(i, "no-topics");
}

static void restore_init_target(struct restore *r, struct target_topic *t,
                                int32_t replication)
{
    const char *prefix = flag_text(r->invocation, "prefix", "");
    const size_t size = strlen(prefix) + strlen(t->source->name) + 1;

    t->state = TARGET_PLANNED;
    t->replication = replication;
    t->name = must_alloc(size);
    snprintf(t->name, size, "%s%s", prefix, t->source->name);
    CHECK(map_put(&r->mqtt_topics, bytes_of(t->source->name), t));
    t->partitions =
        must_zalloc((size_t)t->source->partition_count * sizeof *t->partitions);
    for (int32_t n = 0; n < t->source->partition_count; n++) {
        STAILQ_INIT(&t->partitions[n].chunks);
        t->partitions[n].topic = t;
    }
}

/* Reads up to the first frame after the topics, which is left in `f`. */
static int restore_read_topics(struct restore *r, struct backup_frame *f,
                               int32_t replication)
{
    const struct invocation *i = r->invocation;
    int code = EXIT_DONE;

    do {
        if (!restore_read(r, f, &code))
            return code;
    } while (f->kind == BACKUP_HEADER || f->kind == BACKUP_TOPIC);
    r->topic_count = r->reader.topic_count;
    r->topics = must_zalloc((r->topic_count + 1) * sizeof *r->topics);
    for (size_t at = 0; at < r->topic_count; at++) {
        struct target_topic *t = &r->topics[at];

        t->source = &r->reader.topics[at];
        t->state = TARGET_SKIPPED;
        if (restore_is_selected(i, t->source->name))
            restore_init_target(r, t, replication);
    }
    for (unsigned at = 0; at < i->argument_count; at++)
        if (map_get(&r->reader.names, bytes_of(i->arguments[at])) == NULL)
            return fail(i->output, EXIT_NOT_FOUND,
                        "%s has no topic %s; --verify lists its topics", r->path,
                        i->arguments[at]);
    return EXIT_DONE;
}

static int restore_read_rest(struct restore *r, struct backup_frame *f)
{
    int code = EXIT_DONE;

    while (f->kind != BACKUP_END && restore_read(r, f, &code))
        continue;
    return code;
}

static int restore_write(struct restore *r, struct backup_frame *f)
{
    int code;

    for (size_t at = 0; at < r->topic_count; at++)
        if (r->topics[at].state == TARGET_PLANNED)
            say(r->invocation->output, "restoring %s", r->topics[at].name);
    session_on_interrupt(NULL);
    code = restore_create(r);
    if (code == EXIT_DONE)
        code = restore_copy_records(r, f);
    if (code == EXIT_DONE)
        code = restore_complete(r);
    if (code != EXIT_DONE)
        restore_roll_back(r);
    return code;
}

static void restore_report(const struct restore *r, const char *verb)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},         {"partitions", COLUMN_NUMBER},
        {"replication", COLUMN_NUMBER}, {"records", COLUMN_NUMBER},
        {"bytes", COLUMN_BYTES},
    };
    const struct output *o = r->invocation->output;
    struct table *table = table_new(o, columns, sizeof columns / sizeof columns[0]);
    const bool is_only_mqtt = flag_given(r->invocation, "only-mqtt");
    char cluster[UUID_TEXT], time[32];

    for (size_t at = 0; at < r->topic_count; at++) {
        const struct target_topic *t = &r->topics[at];

        if (t->state == TARGET_SKIPPED || t->source->is_deleted || is_only_mqtt)
            continue;
        table_text(table, t->name);
        table_number(table, t->source->partition_count);
        table_number(table, t->replication > 0 ? t->replication : t->source->replication);
        table_number(table, (int64_t)t->source->records);
        table_number(table, (int64_t)t->source->bytes);
    }
    table_print(table, is_only_mqtt || flag_given(r->invocation, "no-topics")
                           ? NULL
                           : "the backup has no topics");
    uuid_format(r->reader.header.cluster_id, cluster);
    say(o, "%s the backup of cluster %s from %s", verb, cluster,
        time_text(r->reader.header.created_ms, time));
}

static int restore_plan_security(struct restore *r, bool verifies)
{
    if (!flag_given(r->invocation, "security"))
        return EXIT_DONE;
    if (!r->reader.header.has_security)
        return fail(r->invocation->output, EXIT_NOT_FOUND,
                    "%s has no users, ACLs and quotas: it was written without --security",
                    r->path);
    return verifies ? EXIT_DONE : security_check_rights(&r->calls);
}

static int restore_finish_mqtt(struct restore *r, bool writes)
{
    const struct output *o = r->invocation->output;
    char text[MQTT_STATE_TEXT];
    int code;

    if (r->unselected_sessions > 0)
        say(o, "%zu MQTT %s left out because of --prefix", r->unselected_sessions,
            plural(r->unselected_sessions, "session is", "sessions are"));
    if (r->mqtt_counts.sessions + r->mqtt_counts.retained == 0)
        return EXIT_DONE;
    if (!writes) {
        say(o, "the backup has %s", mqtt_counts_text(r->mqtt_counts, text));
        return EXIT_DONE;
    }
    r->calls.ignores_signals = false;
    r->calls.timeout_ms = session_patience_ms(r->invocation->session);
    code = restore_write_mqtt(r);
    if (code != EXIT_DONE && !flag_given(r->invocation, "only-mqtt"))
        print_error("leat: the topics are complete; add --only-mqtt to repeat the rest");
    return code;
}

/* After the topics: a restored ACL or quota may restrict this client. */
static int restore_finish_security(struct restore *r, bool writes)
{
    const struct output *o = r->invocation->output;
    char text[SECURITY_TEXT];
    int code;

    if (!r->reader.header.has_security)
        return EXIT_DONE;
    security_text(&r->security, text);
    if (!writes || !flag_given(r->invocation, "security")) {
        say(o, "the backup has %s%s", text,
            flag_given(r->invocation, "security") ? "" : "; --security restores them");
        return EXIT_DONE;
    }
    r->calls.ignores_signals = false;
    code = security_restore(&r->security, &r->calls);
    if (code == EXIT_DONE)
        say(o, "restored those of %s that did not exist", text);
    else
        print_error(
            "leat: the topics are complete; repeat the rest with --security --no-topics");
    return code;
}

static int restore_run(struct restore *r, int32_t replication)
{
    struct invocation *i = r->invocation;
    const bool verifies = flag_given(i, "verify"), is_dry_run = change_is_dry_run(i);
    const bool writes = !verifies && !is_dry_run,
               has_topics = !flag_given(i, "only-mqtt");
    struct backup_frame f;
    int code = EXIT_DONE;

    if (!verifies && !calls_init(&r->calls, i))
        return EXIT_USAGE;
    if (!verifies)
        code = restore_describe_target(r);
    if (code == EXIT_DONE)
        code = restore_read_topics(r, &f, replication);
    if (code == EXIT_DONE)
        code = restore_plan_security(r, verifies);
    if (code == EXIT_DONE && !verifies && has_topics)
        code = restore_plan(r);
    if (code == EXIT_DONE)
        code = writes && has_topics ? restore_write(r, &f) : restore_read_rest(r, &f);
    if (code == EXIT_DONE)
        code = restore_finish_mqtt(r, writes);
    if (code == EXIT_DONE)
        code = restore_finish_security(r, writes);
    if (code == EXIT_DONE)
        restore_report(r, verifies     ? "verified"
                          : is_dry_run ? "would: restore"
                                       : "restored");
    calls_cancel(&r->calls);
    return code;
}

int run_restore(struct invocation *i)
{
    const char *path = flag_text(i, "file", "-");
    const bool is_stdin = strcmp(path, "-") == 0;
    struct restore r = {.invocation = i, .path = is_stdin ? "stdin" : path};
    int64_t replication;
    FILE *file;
    int code;

    if (!flag_number(i, "replication", 0, 1, INT16_MAX, &replication))
        return EXIT_USAGE;
    if (flag_given(i, "no-topics") &&
        (i->argument_count > 0 || !flag_given(i, "security")))
        return fail(i->output, EXIT_USAGE,
                    "--no-topics needs --security, and takes no TOPIC");
    if (flag_given(i, "only-mqtt") &&
        (flag_given(i, "no-mqtt") || flag_given(i, "no-topics")))
        return fail(i->output, EXIT_USAGE,
                    "--only-mqtt cannot be used with --no-mqtt or --no-topics");
    if (is_stdin && isatty(STDIN_FILENO))
        return fail(i->output, EXIT_USAGE,
                    "stdin is a terminal: give -f PATH, or use a pipe");
    file = is_stdin ? stdin : fopen(path, "re");
    if (file == NULL)
        return fail(i->output, errno == ENOENT ? EXIT_NOT_FOUND : EXIT_REFUSED,
                    "%s cannot be read: %s", path, strerror(errno));
    snprintf(r.started_ms, sizeof r.started_ms, "%" PRId64, backup_wall_ms());
    backup_reader_init(&r.reader, file);
    code = restore_run(&r, (int32_t)replication);
    for (size_t at = 0; at < r.topic_count; at++) {
        free(r.topics[at].name);
        free(r.topics[at].partitions);
    }
    free(r.topics);
    map_release(&r.mqtt_topics);
    mqtt_state_release(&r.mqtt);
    security_release(&r.security);
    backup_reader_release(&r.reader);
    if (!is_stdin)
        fclose(file);
    return code;
}
