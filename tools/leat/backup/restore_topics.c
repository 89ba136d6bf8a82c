/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/restore.h"

#include "proto/base/check.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/output/screen.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    TRIM_ROWS_MAX = 1000,
    REQUEST_BYTES_MIN = 1024,
    REQUEST_BYTES_MAX = 4 * 1024 * 1024,
    POLL_US = 10000,
};

static struct backup_call *restore_ask_controller(struct restore *r, enum rpc_api api,
                                                  const ProtobufCMessage *m)
{
    return calls_ask(&r->calls, &(struct backup_call_spec){.api = api,
                                                           .message = m,
                                                           .target = LEAT_RAW_CONTROLLER,
                                                           .accepts_unknown_topic =
                                                               api == RPC_DELETE_TOPIC});
}

static struct backup_call *restore_ask_create(struct restore *r,
                                              const struct target_topic *t,
                                              struct restore_settings *s,
                                              bool validate_only)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;

    q.name = t->name;
    q.partitions = t->source->partition_count;
    q.replication = t->replication;
    q.config = s->set;
    q.n_config = s->set_count;
    q.validate_only = validate_only;
    return restore_ask_controller(r, RPC_CREATE_TOPIC, &q.base);
}

/* ---- planning ---- */

static int restore_refuse_existing(struct restore *r, const struct target_topic *t)
{
    const struct output *o = r->invocation->output;
    struct backup_call *settings = calls_ask_settings(&r->calls, t->name, -1);
    const int64_t since_ms = settings->status ? 0 : settings_restore_started_ms(settings);
    char time[32];

    backup_call_free(settings);
    if (since_ms == 0)
        return fail(
            o, EXIT_REFUSED,
            "topic %s exists, and is never overwritten: name the other topics, or "
            "use --prefix",
            t->name);
    return fail(o, EXIT_REFUSED,
                "topic %s is incomplete: a restore began at %s; if that is not running "
                "any more, run 'leat topic delete %s' and restore again",
                t->name, time_text(since_ms, time), t->name);
}

/* A topic that had a replica on every broker gets the target's default if that is more.
 */
static int restore_choose_replication(struct restore *r, struct target_topic *t)
{
    const int32_t before = t->source->replication, brokers = r->brokers;
    struct restore_settings none = {0};
    struct backup_call *call;
    int32_t usual = 0;

    if (t->replication > 0) /* by the flag */
        return EXIT_DONE;
    if (before >= r->reader.header.brokers && before < brokers) {
        call = restore_ask_create(r, t, &none, true);
        if (!call->status)
            usual = ((const Leat__CreateTopicResponse *)(const void *)call->response)
                        ->replication;
        else if (status_is_retriable(call->status) || call->status == STATUS_CLOSED)
            return calls_fail(&r->calls, call, "create %s", t->name);
        backup_call_free(call);
    }
    t->replication = usual > before ? usual : before < brokers ? before : brokers;
    return EXIT_DONE;
}

/* `*existing` counts topics that exist, so that all of them are named. */
static int restore_plan_topic(struct restore *r, struct target_topic *t, size_t *existing)
{
    struct restore_settings s;
    struct backup_call *call;

    restore_settings_initial(&s, t, NULL);
    call = restore_ask_create(r, t, &s, true);
    if (call->status == STATUS_TOPIC_EXISTS) {
        backup_call_free(call);
        restore_refuse_existing(r, t);
        ++*existing;
        return EXIT_DONE;
    }
    if (call->status)
        return calls_fail(&r->calls, call, "create %s", t->name);
    backup_call_free(call);
    if (t->replication != t->source->replication)
        print_error("%s: replication factor %" PRId32 " instead of %" PRId32, t->name,
                    t->replication, t->source->replication);
    return EXIT_DONE;
}

/* Below level 3 a broker refuses the marker, whether it knows the setting or not. */
static int restore_check_level(struct restore *r, const struct target_topic *t)
{
    struct restore_settings s;
    struct backup_call *call;

    restore_settings_initial(&s, t, r->started_ms);
    call = restore_ask_create(r, t, &s, true);
    if (call->status == STATUS_INVALID_CONFIG) {
        backup_call_free(call);
        return fail(
            r->invocation->output, EXIT_REFUSED,
            "restore needs feature level 3: run this release on all brokers, then "
            "'leat cluster upgrade'");
    }
    if (call->status)
        return calls_fail(&r->calls, call, "create %s", t->name);
    backup_call_free(call);
    return EXIT_DONE;
}

int restore_describe_target(struct restore *r)
{
    struct backup_call *call = calls_ask_metadata(&r->calls, NULL);
    const Leat__MetadataResponse *a = (const void *)call->response;

    if (call->status)
        return calls_fail(&r->calls, call, "list brokers");
    r->brokers = (int32_t)a->n_brokers;
    /* The header of a request needs much less than the other half. */
    r->request_bytes_max = call->frame_bytes_max / 2;
    if (r->request_bytes_max < REQUEST_BYTES_MIN ||
        r->request_bytes_max > REQUEST_BYTES_MAX)
        r->request_bytes_max = REQUEST_BYTES_MAX;
    backup_call_free(call);
    return EXIT_DONE;
}

int restore_plan(struct restore *r)
{
    const struct target_topic *first = NULL;
    size_t existing = 0;
    int code = EXIT_DONE;

    for (size_t i = 0; i < r->topic_count && code == EXIT_DONE; i++) {
        struct target_topic *t = &r->topics[i];

        if (t->state != TARGET_PLANNED)
            continue;
        first = first != NULL ? first : t;
        code = restore_choose_replication(r, t);
        if (code == EXIT_DONE)
            code = restore_plan_topic(r, t, &existing);
    }
    if (code == EXIT_DONE && existing > 0)
        return EXIT_REFUSED;
    return code == EXIT_DONE && first != NULL ? restore_check_level(r, first) : code;
}

/* ---- creating ---- */

/* The topic exists. If it has this run's marker, an earlier attempt created it and the
 * response was lost. Returns the last call; the state is CREATED if it is ours. */
static struct backup_call *restore_adopt(struct restore *r, struct target_topic *t)
{
    struct backup_call *metadata = calls_ask_metadata(&r->calls, t->name), *call;
    const Leat__MetadataResponse *a = (const void *)metadata->response;
    bool has_id;

    CHECK(t->state == TARGET_CREATING);
    if (metadata->status)
        return metadata;
    has_id = uuid_from(
        (struct bytes){a->topics[0]->topic_id.data, a->topics[0]->topic_id.len}, &t->id);
    backup_call_free(metadata);
    call = calls_ask_settings(&r->calls, t->name, -1);
    if (!call->status)
        t->state = has_id && settings_restore_started_ms(call) ==
                                 strtoll(r->started_ms, NULL, 10)
                       ? TARGET_CREATED
                       : TARGET_PLANNED;
    return call;
}

static int restore_create_topic(struct restore *r, struct target_topic *t)
{
    const Leat__CreateTopicResponse *a;
    struct restore_settings s;
    struct backup_call *call;

    CHECK(t->state == TARGET_PLANNED);
    restore_settings_initial(&s, t, r->started_ms);
    t->state = TARGET_CREATING;
    call = restore_ask_create(r, t, &s, false);
    a = (const void *)call->response;
    if (call->status == STATUS_TOPIC_EXISTS) {
        backup_call_free(call);
        call = restore_adopt(r, t);
    } else if (call->status > 0 && !status_is_retriable(call->status)) {
        t->state = TARGET_PLANNED;
    } else if (!call->status) {
        if (uuid_from((struct bytes){a->topic_id.data, a->topic_id.len}, &t->id))
            t->state = TARGET_CREATED;
        else
            call->status = STATUS_PROTOCOL;
    }
    if (call->status)
        return calls_fail(&r->calls, call, "create %s", t->name);
    backup_call_free(call);
    return t->state == TARGET_CREATED ? EXIT_DONE : restore_refuse_existing(r, t);
}

int restore_create(struct restore *r)
{
    int code = EXIT_DONE;

    for (size_t i = 0; i < r->topic_count && code == EXIT_DONE; i++)
        if (r->topics[i].state == TARGET_PLANNED)
            code = restore_create_topic(r, &r->topics[i]);
    return code;
}

/* ---- completing ---- */

static enum status restore_check_trim(struct backup_call *call)
{
    const Leat__TrimResponse *a = (const void *)call->response;

    for (size_t i = 0; i < a->n_partitions; i++) {
        const enum status st = (enum status)a->partitions[i]->error;

        if (st) /* a new leader's high watermark may lag */
            return st == STATUS_OFFSET_OUT_OF_RANGE ? STATUS_OFFSET_NOT_AVAILABLE : st;
    }
    return STATUS_OK;
}

static int restore_trim(struct restore *r, struct target_topic *t)
{
    Leat__TrimPartition rows[TRIM_ROWS_MAX], *list[TRIM_ROWS_MAX];
    Leat__TrimRequest q = LEAT__TRIM_REQUEST__INIT;

    CHECK(t->state == TARGET_CREATED);
    q.topic = t->name;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    q.partitions = list;
    for (int32_t number = 0; number < t->source->partition_count;) {
        struct backup_call *call;

        for (q.n_partitions = 0;
             number < t->source->partition_count && q.n_partitions < TRIM_ROWS_MAX;
             number++) {
            Leat__TrimPartition *row = &rows[q.n_partitions];

            leat__trim_partition__init(row);
            row->partition = number;
            row->before_offset = t->source->partitions[number].range.start;
            if (row->before_offset > 0)
                list[q.n_partitions++] = row;
        }
        if (q.n_partitions == 0)
            break;
        call =
            calls_ask(&r->calls, &(struct backup_call_spec){.api = RPC_TRIM,
                                                            .message = &q.base,
                                                            .target = LEAT_RAW_CONTROLLER,
                                                            .check = restore_check_trim});
        if (call->status)
            return calls_fail(&r->calls, call, "set the start offsets of %s", t->name);
        backup_call_free(call);
    }
    return EXIT_DONE;
}

static int restore_apply_settings(struct restore *r, struct target_topic *t)
{
    const bool expires = flag_given(r->invocation, "keep-retention");
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
    struct backup_call *call = calls_ask_settings(&r->calls, t->name, -1);
    struct restore_settings s;
    char time[32];

    CHECK(t->state == TARGET_CREATED);
    if (call->status)
        return calls_fail(&r->calls, call, "settings of %s", t->name);
    restore_settings_final(&s, t, (const void *)call->response,
                           expires ? -1 : backup_wall_ms());
    backup_call_free(call);
    q.name = t->name;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    q.set = s.set;
    q.n_set = s.set_count;
    q.unset = s.unset;
    q.n_unset = s.unset_count;
    t->state = TARGET_COMPLETING;
    call = restore_ask_controller(r, RPC_ALTER_TOPIC, &q.base);
    if (call->status)
        return calls_fail(&r->calls, call, "apply the settings of %s", t->name);
    backup_call_free(call);
    t->state = TARGET_COMPLETE;
    if (s.retention[0] != '\0')
        say(r->invocation->output,
            "%s: retention.ms is %s, so that the records from %s on are not deleted at "
            "once; to undo: leat topic set %s retention.ms=%s",
            t->name, s.retention, time_text(t->source->oldest_ms, time), t->name,
            backup_topic_setting(t->source, "retention.ms")->value);
    return EXIT_DONE;
}

/* A broker that has not applied the last change yet would refuse the next client. One
 * that does not answer in time is left to catch up. */
static void restore_await_brokers(struct restore *r, const struct target_topic *last)
{
    struct backup_call *metadata;
    const Leat__MetadataResponse *a;

    r->calls.timeout_ms = session_timeout_ms(r->invocation->session);
    metadata = calls_ask_metadata(&r->calls, NULL);
    a = (const void *)metadata->response;
    for (size_t i = 0; !metadata->status && i < a->n_brokers; i++) {
        const int64_t until_ms = monotonic_ms() + r->calls.timeout_ms;
        bool lags;

        do {
            struct backup_call *call =
                calls_ask_settings(&r->calls, last->name, a->brokers[i]->node_id);

            lags = !call->status && settings_restore_started_ms(call) != 0;
            backup_call_free(call);
        } while (lags && monotonic_ms() < until_ms && usleep(POLL_US) == 0);
    }
    backup_call_free(metadata);
}

int restore_complete(struct restore *r)
{
    const struct target_topic *last = NULL;
    int code = EXIT_DONE;

    for (size_t i = 0; i < r->topic_count && code == EXIT_DONE; i++)
        if (r->topics[i].state == TARGET_CREATED)
            code = restore_trim(r, &r->topics[i]);
    for (size_t i = 0; i < r->topic_count && code == EXIT_DONE; i++) {
        struct target_topic *t = &r->topics[i];

        if (t->state == TARGET_CREATED)
            code =
                calls_list_offsets(&r->calls, t->name, &t->id, t->source, OFFSETS_VERIFY);
    }
    if (code == EXIT_DONE)
        code = calls_await_offsets(&r->calls, 0);
    r->calls.ignores_signals = true; /* a signal must not leave some topics incomplete */
    for (size_t i = 0; i < r->topic_count && code == EXIT_DONE; i++) {
        if (r->topics[i].state != TARGET_CREATED)
            continue;
        last = &r->topics[i];
        code = restore_apply_settings(r, &r->topics[i]);
    }
    if (code == EXIT_DONE && last != NULL)
        restore_await_brokers(r, last);
    return code;
}

/* ---- rolling back ---- */

/* Only while it has this run's marker: somebody may have removed that, and written to it.
 */
static enum status restore_delete_topic(struct restore *r, struct target_topic *t)
{
    Leat__DeleteTopicRequest q = LEAT__DELETE_TOPIC_REQUEST__INIT;
    struct backup_call *call = t->state == TARGET_CREATING
                                   ? restore_adopt(r, t)
                                   : calls_ask_settings(&r->calls, t->name, -1);
    enum status st = call->status;

    if (!st && settings_restore_started_ms(call) != strtoll(r->started_ms, NULL, 10))
        st = STATUS_TOPIC_EXISTS;
    backup_call_free(call);
    if (st)
        return st;
    CHECK(t->state == TARGET_CREATED);
    q.name = t->name;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    call = restore_ask_controller(r, RPC_DELETE_TOPIC, &q.base);
    st = call->status;
    backup_call_free(call);
    return st == STATUS_UNKNOWN_TOPIC_OR_PARTITION || st == STATUS_UNKNOWN_TOPIC_ID
               ? STATUS_OK
               : st;
}

int restore_discard(struct restore *r, struct target_topic *t)
{
    enum status st;

    CHECK(t->state == TARGET_CREATED);
    st = restore_delete_topic(r, t);
    if (st)
        return fail(r->invocation->output, exit_code_of_partition(st), "delete %s: %s",
                    t->name, status_text(st));
    t->state = TARGET_SKIPPED;
    return EXIT_DONE;
}

void restore_roll_back(struct restore *r)
{
    /* Always on stderr, also with -q: the failure has had its JSON object. */
    const struct output o = {.format = OUTPUT_TEXT};
    bool is_reachable = true;

    calls_cancel(&r->calls);
    r->calls.ignores_signals = true;
    r->calls.timeout_ms = session_timeout_ms(r->invocation->session);
    for (size_t i = 0; i < r->topic_count; i++) {
        struct target_topic *t = &r->topics[i];
        enum status st = STATUS_UNREACHABLE;

        switch (t->state) {
        case TARGET_SKIPPED:
        case TARGET_PLANNED: break;
        case TARGET_COMPLETE: say(&o, "%s is completely restored", t->name); break;
        case TARGET_COMPLETING:
            say(&o,
                "%s has all its records, but is incomplete if 'leat topic describe -c "
                "%s' "
                "shows " RESTORE_MARKER ": then delete it and restore it again",
                t->name, t->name);
            break;
        case TARGET_CREATING:
        case TARGET_CREATED:
            if (is_reachable)
                st = restore_delete_topic(r, t);
            is_reachable =
                st == STATUS_UNKNOWN_TOPIC_OR_PARTITION || !status_is_retriable(st);
            if (st == STATUS_OK)
                say(&o, "%s was incomplete, and has been deleted", t->name);
            else
                say(&o,
                    "%s is incomplete, and could not be deleted (%s): if it exists, run "
                    "'leat topic delete %s'",
                    t->name,
                    st == STATUS_TOPIC_EXISTS ? "another client has changed it"
                                              : status_text(st),
                    t->name);
            break;
        }
    }
}
