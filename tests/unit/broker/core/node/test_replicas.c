/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker reports and restores about its own replicas. Real storage. */
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/node/inner.h"
#include "broker/core/shard/lease.h"
#include "storage/segment/damage.h"
#include "storage/store/log/log_inner.h"
#include "broker/core/shard/metrics.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;

static void pass(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 50);
}

static struct node *third(void)
{
    return fake_wire_node(fleet_wire(f, 3), 0);
}

static struct simdisk *disk(void)
{
    return sim_media_disk(fake_wire_media(fleet_wire(f, 3)));
}

static bool has_problem(enum problem_kind kind)
{
    return problems_find(&inner(third())->problems, kind, "t/0") != NULL;
}

static void begin(void)
{
    f = fleet_new(3, 1);
}

static void end(void)
{
    fleet_free(f);
}

/* Broker 3 leads, with four records. */
static struct partition *create_alone(void)
{
    fleet_create(f, "t", (const int32_t[]){3}, 1, "1");
    fleet_produce(f, 3, "t", 4);
    pass(300);
    return fleet_partition(f, 3, "t");
}

START_TEST(a_refused_deletion_is_a_problem_until_the_records_go)
{
    struct partition *p = create_alone();

    p->refused_start = 4;
    p->refused_ms = third()->now.mono_ms;
    pass(1000);
    ck_assert(!has_problem(PROBLEM_DELETION_REFUSED));
    pass(10000);
    ck_assert(has_problem(PROBLEM_DELETION_REFUSED));
    ck_assert(!has_problem(PROBLEM_TRANSACTION_UNKNOWN));
    log_trim(p->log, 4);
    pass(2000);
    ck_assert(!has_problem(PROBLEM_DELETION_REFUSED));
}
END_TEST

START_TEST(an_unknown_outcome_is_a_problem_until_its_records_go)
{
    struct partition *p = create_alone();
    const struct batch record = {.attributes = BATCH_TRANSACTIONAL,
                                 .producer_id = PRODUCER_TRANSACTIONAL,
                                 .count = 1};

    producers_record(&p->log->producers, &record, third()->now.wall_ms);
    transactions_end_unknown(producers_transactions(p->log->producers),
                             PRODUCER_TRANSACTIONAL, 2);
    pass(2000);
    ck_assert(has_problem(PROBLEM_TRANSACTION_UNKNOWN));
    log_trim(p->log, 4);
    pass(12000);
    ck_assert(!has_problem(PROBLEM_TRANSACTION_UNKNOWN));
}
END_TEST

START_TEST(a_log_with_restored_files_is_logged)
{
    struct partition *p = create_alone();

    p->log->was_restored = true;
    node_open_log(third(), image_topic(third()->image, bytes_of("t")), 0, &p->fault);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)), "log_restored");
}
END_TEST

START_TEST(a_log_that_stays_unreadable_is_copied_again_after_a_minute)
{
    char dir[PATH_BYTES];

    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 4);
    pass(300);
    path_log(dir, &fleet_partition(f, 3, "t")->log->id);
    fleet_stop(f, 3);
    simdisk_refuse_reads(disk(), dir, 0, UINT64_MAX);
    fleet_start(f, 3);
    pass(50000);
    ck_assert_ptr_null(fleet_partition(f, 3, "t")->log);
    pass(20000);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)), "replica_copied_anew");
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..4/4");
}
END_TEST

/* With `_i`, the retention is raised while broker 3 is paused. */
START_TEST(nothing_expires_by_settings_from_before_a_pause)
{
    const struct partition *p;

    for (int32_t id = 1; id <= 3; id++)
        ask_set(fleet_wire(f, id), "retention.ms", "20000");
    p = create_alone();
    fleet_freeze(f, 3, true);
    pass(10000);
    if (_i)
        ask_set(fleet_wire(f, 1), "retention.ms", "-1");
    pass(30000);
    fleet_freeze(f, 3, false);
    pass(10000);
    ck_assert_int_eq(log_start(p->log), _i ? 0 : 4);
    ck_assert_int_eq(log_expired_by(p->log).ms, _i ? -1 : 20000);
}
END_TEST

START_TEST(only_a_change_of_settings_moves_their_offset)
{
    const struct image *image = third()->image;
    int64_t before;

    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    before = image->settings_applied;
    fleet_move(f, "t", (const int32_t[]){3, 2}, 2);
    pass(1000);
    ck_assert_int_eq(image->settings_applied, before);
    ck_assert_int_gt(image->applied, before);
    ask_set(fleet_wire(f, 1), "retention.ms", "-1");
    pass(3000);
    ck_assert_int_eq(image->settings_applied, image->applied);
}
END_TEST

static bool lacks_settings;

static enum status report_more_metadata(int32_t caller, int32_t callee,
                                        ProtobufCMessage *m)
{
    if (caller == 3 && m->descriptor == &leat__broker_heartbeat_response__descriptor) {
        Leat__BrokerHeartbeatResponse *answer = (void *)m;

        answer->applied_offset += 1000;
        answer->settings_offset += lacks_settings ? 1000 : 0;
    }
    return STATUS_OK;
}

/* Its heartbeats go on, as with a full disk. With `_i` it lacks a changed setting and
 * keeps its lease; without, it lacks other metadata and loses the lease in a pause. */
START_TEST(a_broker_whose_metadata_lags_expires_only_by_current_settings)
{
    const struct partition *p;

    for (int32_t id = 1; id <= 3; id++)
        ask_set(fleet_wire(f, id), "retention.ms", "20000");
    p = create_alone();
    lacks_settings = _i;
    fleet_filter_calls(f, report_more_metadata);
    fleet_freeze(f, 3, !_i);
    pass(10000);
    fleet_freeze(f, 3, false);
    pass(40000);
    ck_assert_int_eq(lease_may_answer_for(third(), p->topic_id, 0), _i);
    ck_assert_int_eq(log_start(p->log), _i ? 0 : 4);
}
END_TEST

/* With `_i`, the leader has deleted records without a reason. */
START_TEST(a_moved_replica_keeps_what_it_has_refused_to_delete)
{
    ask_set(fleet_wire(f, 1), "retention.ms", "-1");
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 4);
    pass(3000);
    if (_i)
        log_trim(fleet_partition(f, 2, "t")->log, 2);
    fleet_produce(f, 2, "t", 1);
    pass(3000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..5/5");
    fleet_move(f, "t", (const int32_t[]){2}, 1);
    pass(3000);
    ck_assert_ptr_null(fleet_partition(f, 3, "t"));
    pass(5000);
    ck_assert_ptr_nonnull(
        strstr(fake_wire_logged(fleet_wire(f, 3)), "records_quarantined"));
    /* A surplus copy is not counted. */
    ck_assert_uint_eq(metric_get(third()->o.metrics, METRIC_QUARANTINED), _i > 0);
}
END_TEST

/* As if broker 3 had had broker 2's setting, and a new directory. The first write fails.
 */
START_TEST(deletion_settings_are_restored_from_the_metadata)
{
    ask_set(fleet_wire(f, 2), "retention.ms", "-1");
    pass(3000);
    struct image_broker *own =
        (struct image_broker *)(uintptr_t)image_broker(third()->image, 3);

    own->settings = image_broker(third()->image, 2)->settings;
    own->must_restore_settings = true;
    simdisk_fail(disk(), DISK_RENAME, 1, STATUS_IO);
    node_report_deletion_settings(third());
    pass(3000);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)), "settings_restored");
    ck_assert_int_eq(
        topic_value(NULL, &third()->o.config->topic_defaults, TOPIC_KEY_RETENTION_MS),
        -1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_refused_deletion_is_a_problem_until_the_records_go);
    tcase_add_test(tc, an_unknown_outcome_is_a_problem_until_its_records_go);
    tcase_add_test(tc, a_log_with_restored_files_is_logged);
    tcase_add_test(tc, a_log_that_stays_unreadable_is_copied_again_after_a_minute);
    tcase_add_test(tc, deletion_settings_are_restored_from_the_metadata);
    tcase_add_test(tc, only_a_change_of_settings_moves_their_offset);
    tcase_add_loop_test(tc, nothing_expires_by_settings_from_before_a_pause, 0, 2);
    tcase_add_loop_test(tc, a_broker_whose_metadata_lags_expires_only_by_current_settings,
                        0, 2);
    tcase_add_loop_test(tc, a_moved_replica_keeps_what_it_has_refused_to_delete, 0, 2);
}
