/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker reports about itself: whether it serves, and its problems. */
#include "broker/core/group/operation/operation.h"
#include "broker/core/node/inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "storage/store/store_inner.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"
#include "storage/recovery/store_recover.h"

#include <limits.h>
#include <string.h>

static struct fleet *f;     /* several brokers, */
static struct fake_wire *w; /* or one */

static void end(void)
{
    if (f != NULL)
        fleet_free(f);
    else
        fake_wire_free(w);
    f = NULL;
    thresholds_draw(0);
}

static void begin_alone(void (*adjust)(struct node_options *o))
{
    w = fake_wire_new_at(
        1, &(struct fake_wire_place){.node_id = 1, .rack = "", .adjust = adjust});
}

static void pass_seconds(int seconds)
{
    while (seconds-- > 0)
        fake_wire_pass_ms(w, 1000);
}

/* One turn in each, for a broker that never comes to rest. */
static void step_seconds(int seconds)
{
    while (seconds-- > 0) {
        const struct instant now = fake_wire_now(w);

        fake_wire_clock(w, (struct instant){now.mono_ms + 1000, now.wall_ms + 1000});
        fake_wire_step(w);
    }
}

static struct simdisk *disk(void)
{
    return sim_media_disk(fake_wire_media(w));
}

static uint64_t problems(enum problem_kind kind)
{
    return fake_wire_metrics(w, 0)->problems[kind];
}

/* ---- in a cluster --------------------------------------------------------------------
 */

static const ProtobufCMessageDescriptor *lost; /* messages of this type do not arrive */

static enum status lose(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return caller == 2 && m->descriptor == lost ? STATUS_TIMED_OUT : STATUS_OK;
}

static const char *why_not_ready(const ProtobufCMessageDescriptor *type, int64_t ms)
{
    static char why[160];

    lost = type;
    fleet_pass_ms(f, ms);
    ck_assert_int_eq(node_is_ready(fake_wire_node(w, 0), why), why[0] == '\0');
    return why;
}

START_TEST(a_broker_says_which_step_of_joining_it_waits_for)
{
    f = fleet_new(2, 2);
    w = fleet_wire(f, 2);
    fleet_filter_calls(f, lose);
    fleet_stop(f, 2);
    fleet_stop(f, 1);
    fleet_start(f, 2);
    ASSERT_CONTAINS(why_not_ready(&leat__register_broker_request__descriptor, 4000),
                    "no controller");
    fleet_start(f, 1);
    ASSERT_CONTAINS(why_not_ready(&leat__register_broker_request__descriptor, 3000),
                    "not registered with the controller, broker 1");
    ASSERT_CONTAINS(why_not_ready(&leat__broker_heartbeat_request__descriptor, 1500),
                    "fenced until");
    ck_assert(!node_knows(fake_wire_node(w, 1)));
    ck_assert_str_eq(why_not_ready(NULL, 2000), "");
    ck_assert(node_knows(fake_wire_node(w, 1)));
    ASSERT_CONTAINS(why_not_ready(&leat__broker_heartbeat_response__descriptor, 2500),
                    "the controller, broker 1, does not answer");
    lost = NULL;
}
END_TEST

START_TEST(a_broker_with_a_stalled_shard_gives_up_its_leaderships)
{
    f = fleet_new(3, 2);
    w = fleet_wire(f, 2);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fake_wire_stall(w, 1, true);
    fleet_pass_ms(f, 4000);
    ck_assert_uint_eq(problems(PROBLEM_SHARD_STALLED), 1);
    ASSERT_CONTAINS(fleet_tell(f, "t"), "leader 3");
    fake_wire_stall(w, 1, false);
    fleet_pass_ms(f, 3000);
    ck_assert_uint_eq(problems(PROBLEM_SHARD_STALLED), 0);
    ck_assert(image_is_active(node_image(fake_wire_node(w, 0)), 2));
}
END_TEST

/* ---- alone ---------------------------------------------------------------------------
 */

START_TEST(a_journal_write_that_does_not_end_is_a_slow_disk)
{
    begin_alone(NULL);
    ask_create(w, "t", 1);
    pass_seconds(1);
    simdisk_hold(disk(), DISK_WRITE, "journal", 1);
    ask_produce_to(w, "t", 0, 1);
    pass_seconds(3);
    ck_assert_uint_eq(problems(PROBLEM_DISK_SLOW), 0);
    pass_seconds(3);
    ck_assert_uint_eq(problems(PROBLEM_DISK_SLOW), 1);
    simdisk_release(disk());
    pass_seconds(32);
    ck_assert_uint_eq(problems(PROBLEM_DISK_SLOW), 0);
}
END_TEST

static void ignore_result(struct disk_op *op)
{
}

/* Several operations wait, because the one that is being retried does not count. */
START_TEST(a_lasting_lack_of_descriptors_is_a_problem)
{
    struct disk_op opens[20];

    begin_alone(NULL);
    pass_seconds(1);
    simdisk_fail(disk(), DISK_OPEN, 1000000, STATUS_NO_FILES);
    for (size_t i = 0; i < 20; i++) {
        opens[i] =
            (struct disk_op){.kind = DISK_OPEN, .path = "absent", .done = ignore_result};
        disk_submit(simdisk_disk(disk()), &opens[i]);
    }
    for (int turn = 0; turn < 10; turn++)
        fake_wire_step(w);
    step_seconds(5);
    ck_assert_uint_eq(problems(PROBLEM_FILES_SHORT), 1);
    simdisk_fail(disk(), DISK_OPEN, 0, STATUS_OK);
    pass_seconds(32);
    ck_assert_uint_eq(problems(PROBLEM_FILES_SHORT), 0);
}
END_TEST

static void with_damaged_checkpoint(struct node_options *o)
{
    o->checkpoint_damaged = true;
}

static void with_lost_checkpoint(struct node_options *o)
{
    o->checkpoint_damaged = o->checkpoint_lost = true;
}

START_TEST(a_damaged_checkpoint_is_a_problem_for_an_hour)
{
    begin_alone(_i ? with_lost_checkpoint : with_damaged_checkpoint);
    ASSERT_CONTAINS(fake_wire_logged(w), (_i ? "the log files were read instead"
                                             : "the second copy was used"));
    fake_wire_pass_ms(w, 3599 * 1000);
    ck_assert_uint_eq(problems(PROBLEM_CHECKPOINT_DAMAGED), 1);
    pass_seconds(2);
    ck_assert_uint_eq(problems(PROBLEM_CHECKPOINT_DAMAGED), 0);
}
END_TEST

START_TEST(an_unstable_group_is_a_problem_until_it_commits)
{
    const struct coordinator_options *o;

    begin_alone(NULL);
    o = &fake_wire_node(w, 0)->coordinators[0]->o;
    o->unstable(o->ctx, "billing", 3);
    ASSERT_CONTAINS(fake_wire_logged(w),
                    "group billing: members of the consumer group "
                    "leave before they have committed anything (3 in a row)");
    ck_assert_uint_eq(problems(PROBLEM_GROUP_UNSTABLE), 1);
    o->unstable(o->ctx, "billing", 0);
    ck_assert_uint_eq(problems(PROBLEM_GROUP_UNSTABLE), 0);
}
END_TEST

static void with_named_listener_at_level_1(struct node_options *o)
{
    store_u32(o->cluster_id.id, 1);
    o->listeners.list[o->listeners.count++] =
        (struct listener_at){.name = "outside", .at = {"example", 9000}};
}

START_TEST(named_listeners_before_an_upgrade_cause_a_warning)
{
    begin_alone(with_named_listener_at_level_1);
    ASSERT_CONTAINS(fake_wire_logged(w), "listeners: clients of a named listener");
}
END_TEST

START_TEST(a_count_of_replicas_that_takes_several_seconds_counts_each_once)
{
    thresholds_set("broker/core/shard/slices.c", "SLICE_BYTES", 1024);
    thresholds_set("broker/core/shard/slices.c", "TURN_BYTES", 1024);
    begin_alone(NULL);
    ask_create(w, "a", 8);
    ask_create(w, "b", 8);
    ask_create(w, "c", 8);
    fake_wire_run(w);
    step_seconds(5);
    ck_assert_uint_eq(fake_wire_metrics(w, 0)->value[METRIC_LEADERS],
                      3 * 8 + INTERNAL_PARTITIONS);
}
END_TEST

START_TEST(a_commit_that_is_held_back_acknowledges_nothing)
{
    struct commit_hold hold = {.gap_until_us = 100};

    begin_alone(NULL);
    ask_create(w, "t", 1);
    pass_seconds(1);
    fake_wire_said(w);
    ck_assert_int_eq(node_hold(fake_wire_node(w, 0), &hold, 99), 100);
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    ck_assert_int_eq(node_hold(fake_wire_node(w, 0), &hold, 100), 0);
    fake_wire_run(w);
    ASSERT_CONTAINS(fake_wire_said(w), "produce#2");
}
END_TEST

/* The shell would otherwise sleep while the membership has news. */
START_TEST(metadata_that_was_applied_between_turns_is_due_at_once)
{
    struct node *n;
    int64_t applied;

    begin_alone(NULL);
    pass_seconds(1);
    n = fake_wire_node(w, 0);
    ck_assert_int_gt(node_deadline(n), n->now.mono_ms);
    applied = n->image->applied;
    ask_create(w, "t", 1);
    fake_wire_turn(w);
    while (n->image->applied == applied)
        ck_assert_uint_gt(disk_poll(n->o.disk, true), 0);
    ck_assert_int_eq(node_cluster_deadline(n), n->now.mono_ms);
}
END_TEST

START_TEST(releasing_the_doubts_waits_for_the_removal_of_their_file)
{
    struct log_faults none = {0};
    struct node *n;
    uint64_t bytes;

    begin_alone(NULL);
    n = fake_wire_node(w, 0);
    ck_assert(!disk_replace(n->o.disk, ".", STORE_DOUBT, "x", 1));
    inner(n)->doubtful = inner(n)->is_torn = true;
    node_add_doubts(n, &none); /* all replicas are in sync: the removal begins */
    ck_assert_ptr_nonnull(simdisk_peek(disk(), STORE_DOUBT, &bytes));
    node_release_doubts(n);
    ck_assert_ptr_null(simdisk_peek(disk(), STORE_DOUBT, &bytes));
}
END_TEST

/* Otherwise it would report its logs as empty, and a shorter one would be elected. */
START_TEST(a_start_fails_if_the_ends_of_the_logs_cannot_be_read)
{
    struct node *n;

    begin_alone(NULL);
    n = fake_wire_node(w, 0);
    n->o.doubtful = true;
    node_release_doubts(n);
    simdisk_fail(disk(), DISK_LIST, 1, STATUS_IO);
    ck_assert_int_eq(node_open_doubts(n), STATUS_IO);
    node_release_doubts(n);
    ck_assert_int_eq(node_open_doubts(n), STATUS_OK);
}
END_TEST

START_TEST(a_node_has_a_backlog_when_its_store_has)
{
    struct node *n;

    begin_alone(NULL);
    n = fake_wire_node(w, 0);
    ck_assert(!node_has_backlog(n));
    n->store->loose_bytes += n->store->options.hot_bytes;
    ck_assert(node_has_backlog(n));
    n->store->loose_bytes -= n->store->options.hot_bytes;
}
END_TEST

START_TEST(a_failed_broker_acknowledges_nothing_that_becomes_durable)
{
    begin_alone(NULL);
    ask_create(w, "t", 1);
    pass_seconds(1);
    fake_wire_said(w);
    ask_produce_to(w, "t", 0, 1);
    fake_wire_turn(w);
    fake_wire_node(w, 0)->failed = true; /* as after a fatal error of the quorum */
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
}
END_TEST

/* The disk dies at each operation of a start in turn. */
START_TEST(a_start_that_fails_reports_a_store_that_did_not_close)
{
    unsigned reports = 0;
    bool has_started = false;
    char why[256];

    begin_alone(NULL);
    for (uint64_t op = 0; !has_started; op++) {
        fake_wire_close(w);
        ck_assert(!fake_media_recover(fake_wire_media(w)));
        simdisk_die_at(disk(), simdisk_ops(disk()) + op, SIMDISK_BEFORE);
        has_started = fake_wire_try(w, why);
        reports +=
            !has_started && strstr(fake_wire_logged(w), "not closed cleanly") != NULL;
        simdisk_crash(disk(), SIMDISK_PROCESS);
        fake_wire_open(w);
    }
    ck_assert_uint_gt(reports, 0);
}
END_TEST

START_TEST(a_new_advertised_address_reaches_the_metadata)
{
    begin_alone(NULL);
    ask_set(w, "advertise", "elsewhere:9000");
    pass_seconds(1);
    ck_assert_str_eq(image_broker(node_image(fake_wire_node(w, 0)), 1)->at.host,
                     "elsewhere");
}
END_TEST

START_TEST(a_setting_that_is_being_written_at_a_stop_holds_after_the_start)
{
    w = fake_wire_new(2);
    ask_set(w, "topics.max", "77");
    fake_wire_turn(w);
    fake_wire_close(w);
    fake_wire_open(w);
    ck_assert_int_eq(config_number(fake_wire_config(w), CONFIG_TOPICS_MAX), 77);
}
END_TEST

/* ---- log lines for what the store reports --------------------------------------------
 */

static const struct store_options *store_callbacks(void)
{
    return &node_store(fake_wire_node(w, 0))->options;
}

START_TEST(a_failed_compaction_is_logged_with_its_cause)
{
    const struct store_compaction damaged = {.status = STATUS_CORRUPT};
    const struct store_compaction unverified = {.status = STATUS_UNKNOWN,
                                                .unverified = "a key is missing",
                                                .unverified_offset = 7};
    const struct partition *p;
    struct node *n;

    begin_alone(NULL);
    ask_create(w, "t", 1);
    pass_seconds(1);
    n = fake_wire_node(w, 0);
    p = image_topic(n->image, bytes_of("t"))->partitions[0].local;
    store_callbacks()->on_compacted(n, p->log, &damaged);
    ASSERT_CONTAINS(fake_wire_logged(w),
                    "log_not_compacted: t/0 could not be compacted (");
    store_callbacks()->on_compacted(n, p->log, &unverified);
    ASSERT_CONTAINS(fake_wire_logged(w),
                    "near offset 7 (a key is missing). The old files are kept");
    /* A log without a partition, as while the node closes. */
    store_callbacks()->on_compacted(n, inner(n)->metadata_log, &damaged);
    ck_assert_str_eq(fake_wire_logged(w), "");
}
END_TEST

START_TEST(forgetting_producers_warns_of_duplicates_only_if_they_may_still_retry)
{
    begin_alone(NULL);
    store_callbacks()->on_producers_evicted(fake_wire_node(w, 0), 3, 100, 2000);
    ASSERT_CONTAINS(fake_wire_logged(w),
                    "evicted 3 that were idle for 2 s or more: their retries");
    store_callbacks()->on_producers_evicted(fake_wire_node(w, 0), 3, 100, 86400000);
    ASSERT_CONTAINS(fake_wire_logged(w), "idle for 86400 s or more\n");
}
END_TEST

START_TEST(removals_from_the_data_directory_are_logged_with_their_paths)
{
    struct deletion_report report = {.event = DELETION_QUARANTINE_EXPIRED,
                                     .path = "quarantine/a"};
    struct node *n;

    begin_alone(NULL);
    n = fake_wire_node(w, 0);
    node_on_deletion(n, &report);
    ASSERT_CONTAINS(
        fake_wire_logged(w),
        "quarantine_removed: quarantine/a is removed: quarantine.retention.ms");
    report.event = DELETION_QUARANTINE_EVICTED;
    node_on_deletion(n, &report);
    ASSERT_CONTAINS(fake_wire_logged(w), "quarantine/a is removed early");
    report.event = DELETION_QUARANTINED;
    report.status = STATUS_NO_SPACE;
    node_on_deletion(n, &report);
    ASSERT_CONTAINS(fake_wire_logged(w), "quarantine_failed: logs/");
    ck_assert_uint_eq(fake_wire_metrics(w, 0)->value[METRIC_QUARANTINED], 0);
    store_callbacks()->on_cleanup(
        n, &(struct cleanup){.reason = 1, .path = "logs/b", .bytes = 5});
    ASSERT_CONTAINS(fake_wire_logged(w), "logs/b");
}
END_TEST

static struct {
    const char *event;
    int level;
} last_line;

static void note_line(void *ctx, int level, const char *event, const char *text)
{
    last_line.event = event;
    last_line.level = level;
}

static void log_to_last_line(struct node_options *o)
{
    o->on_log = note_line;
}

/* A tail that is only cut was never committed. One that is kept may have been. */
START_TEST(a_diverged_tail_is_a_warning_only_if_it_is_quarantined)
{
    static const struct {
        enum deletion_event event;
        enum deletion_reason reason;
        const char *name;
        int level;
    } rows[] = {
        {DELETION_QUARANTINED, DELETION_DIVERGED, "records_quarantined", LOG_LEVEL_WARN},
        {DELETION_RECORDS, DELETION_DIVERGED, "records_deleted", LOG_LEVEL_INFO},
        {DELETION_QUARANTINED, DELETION_REPLICA_MOVED, "records_quarantined",
         LOG_LEVEL_INFO},
    };

    begin_alone(log_to_last_line);
    node_on_deletion(fake_wire_node(w, 0),
                     &(struct deletion_report){.event = rows[_i].event,
                                               .reason = rows[_i].reason,
                                               .next = 1,
                                               .path = "quarantine/a"});
    ck_assert_str_eq(last_line.event, rows[_i].name);
    ck_assert_int_eq(last_line.level, rows[_i].level);
}
END_TEST

START_TEST(a_surplus_copy_causes_no_warning)
{
    struct deletion_report d = {.event = DELETION_QUARANTINE_EXPIRED,
                                .reason = DELETION_SURPLUS,
                                .path = "quarantine/a"};

    begin_alone(log_to_last_line);
    node_on_deletion(fake_wire_node(w, 0), &d);
    d.event = DELETION_QUARANTINED;
    d.status = STATUS_NO_SPACE;
    node_on_deletion(fake_wire_node(w, 0), &d);
    ck_assert_str_eq(last_line.event, "quarantine_removed");
    ck_assert_int_eq(last_line.level, LOG_LEVEL_INFO);
}
END_TEST

static enum status report_metadata_conflict(int32_t caller, int32_t callee,
                                            ProtobufCMessage *m)
{
    if (caller == 2 && m->descriptor == &leat__quorum_fetch_response__descriptor)
        ((Leat__QuorumFetchResponse *)(void *)m)->has_conflict = true;
    return STATUS_OK;
}

static void send_patient_request(struct call *c)
{
    static const Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;

    *c = (struct call){.api = RPC_METADATA, .header = &q, .is_patient = true};
    call_send(c, fleet_wire(f, 2));
    fleet_pass_ms(f, 1);
}

START_TEST(a_metadata_conflict_ends_the_wait_of_patient_requests)
{
    struct call c;
    char why[160];

    f = fleet_new(2, 1);
    fleet_stop(f, 2);
    fleet_filter_calls(f, report_metadata_conflict);
    fleet_freeze(f, 1, true);
    fleet_start(f, 2);
    send_patient_request(&c);
    ck_assert(!c.is_finished);
    fleet_freeze(f, 1, false);
    fleet_pass_ms(f, 2000);
    ASSERT_CONTAINS(call_text(&c), "NOT_READY");
    call_release(&c);
    send_patient_request(&c);
    ASSERT_CONTAINS(call_text(&c), "NOT_READY");
    call_release(&c);
    ck_assert(!node_is_ready(fake_wire_node(fleet_wire(f, 2), 0), why));
    ASSERT_CONTAINS(why, "see metadata_conflict");
}
END_TEST

START_TEST(a_broker_with_a_hung_disk_refuses_a_patient_request_at_once)
{
    struct simdisk *disk;
    struct call c;

    f = fleet_new(2, 1);
    fleet_create(f, "t", (const int32_t[]){2, 1}, 2, "1");
    disk = sim_media_disk(fake_wire_media(fleet_wire(f, 2)));
    simdisk_hold(disk, DISK_WRITE, "", UINT_MAX);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_in_steps(f, 10000, 10);
    send_patient_request(&c);
    ASSERT_CONTAINS(call_text(&c), "NOT_READY");
    call_release(&c);
    ck_assert(lease_must_redirect(fake_wire_node(fleet_wire(f, 2), 0)));
    simdisk_release(disk);
    fleet_pass_in_steps(f, 5000, 10);
    ck_assert(!lease_must_redirect(fake_wire_node(fleet_wire(f, 2), 0)));
    send_patient_request(&c);
    ASSERT_CONTAINS(call_text(&c), "controller_id=1");
    call_release(&c);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, a_broker_says_which_step_of_joining_it_waits_for);
    tcase_add_test(tc, a_broker_with_a_stalled_shard_gives_up_its_leaderships);
    tcase_add_test(tc, a_journal_write_that_does_not_end_is_a_slow_disk);
    tcase_add_test(tc, a_lasting_lack_of_descriptors_is_a_problem);
    tcase_add_loop_test(tc, a_damaged_checkpoint_is_a_problem_for_an_hour, 0, 2);
    tcase_add_test(tc, an_unstable_group_is_a_problem_until_it_commits);
    tcase_add_test(tc, named_listeners_before_an_upgrade_cause_a_warning);
    tcase_add_test(tc, a_count_of_replicas_that_takes_several_seconds_counts_each_once);
    tcase_add_test(tc, a_commit_that_is_held_back_acknowledges_nothing);
    tcase_add_test(tc, metadata_that_was_applied_between_turns_is_due_at_once);
    tcase_add_test(tc, releasing_the_doubts_waits_for_the_removal_of_their_file);
    tcase_add_test(tc, a_failed_broker_acknowledges_nothing_that_becomes_durable);
    tcase_add_test(tc, a_start_that_fails_reports_a_store_that_did_not_close);
    tcase_add_test(tc, a_new_advertised_address_reaches_the_metadata);
    tcase_add_test(tc, a_setting_that_is_being_written_at_a_stop_holds_after_the_start);
    tcase_add_test(tc, a_failed_compaction_is_logged_with_its_cause);
    tcase_add_test(tc,
                   forgetting_producers_warns_of_duplicates_only_if_they_may_still_retry);
    tcase_add_test(tc, removals_from_the_data_directory_are_logged_with_their_paths);
    tcase_add_test(tc, a_surplus_copy_causes_no_warning);
    tcase_add_loop_test(tc, a_diverged_tail_is_a_warning_only_if_it_is_quarantined, 0, 3);
    tcase_add_test(tc, a_start_fails_if_the_ends_of_the_logs_cannot_be_read);
    tcase_add_test(tc, a_node_has_a_backlog_when_its_store_has);
    tcase_add_test(tc, a_metadata_conflict_ends_the_wait_of_patient_requests);
    tcase_add_test(tc, a_broker_with_a_hung_disk_refuses_a_patient_request_at_once);
}
