/* SPDX-License-Identifier: Apache-2.0
 *
 * The split of __groups: the coordinator of partition 0 is the source, that of partition
 * TARGET imports, and the test carries the calls between them. The usage reports that
 * follow are tested here too. */
#include "broker/core/group/operation/operation.h"
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/group/fold.h"
#include "tests/unit/broker/core/group/scene_classic.h"

#include <stdio.h>
#include <string.h>

enum { TARGET = 5, OTHER = 9, DAY_MS = 86400000 };
enum { NATIVE, CLASSIC, MIXED, MANUAL, MOVED, FRESH = MOVED, NAMES };

static struct scene source, target;
static bool has_target;
static char names[NAMES][16], kept[16], other[16]; /* of TARGET, of 0, of OTHER */
static struct worker native, consumer;
static struct fellow classic, converted;
static struct groups before; /* the source's, at the split */

static void join_classic(struct fellow *f, const char *group)
{
    *f = fellow_consumer("old");
    fellow_join_alone(&source, f, group);
    fellow_sync(&source, f);
    scene_durable(&source);
}

static void join_consumer(struct worker *w, const char *group)
{
    Leat__GroupJoinRequest q = LEAT__GROUP_JOIN_REQUEST__INIT;
    struct call *call;

    *w = (struct worker){.group = group, .topic = "orders"};
    q.group = (char *)group;
    q.member_id = "new";
    q.instance_id = "instance";
    q.consumer_protocol = true;
    q.pattern = "ord.*";
    q.rack = "rack";
    q.assignor = "range";
    call = scene_send(&source, RPC_GROUP_JOIN, &q);
    scene_durable(&source);
    ck_assert_int_eq(call->r.status, STATUS_OK);
    scene_hear(w, call);
}

static void begin(void)
{
    scene_open(&source);
    source.image.level = LEVEL_OF_CONSUMER_PROTOCOL;
    has_target = false;
    groups_init(&before);
    for (int i = 0; i < NAMES; i++)
        scene_name_group(names[i], TARGET, i);
    scene_name_group(kept, 0, 0);
    scene_name_group(other, OTHER, 0);
    scene_topic(&source, "orders", 4);
    join_classic(&classic, names[CLASSIC]);
    join_classic(&converted, names[MIXED]);
    join_consumer(&consumer, names[MIXED]);
    native = (struct worker){.name = "native"};
    scene_join(&source, &native, names[NATIVE], "orders");
    ck_assert_str_eq(scene_commit(&source, &native, names[NATIVE], "orders", 1, 11),
                     "OK");
    scene_commit(&source, NULL, names[MANUAL], "orders", 2, 22);
    scene_commit(&source, NULL, kept, "orders", 0, 33);
    scene_commit(&source, NULL, other, "orders", 0, 44);
}

static void begin_with_small_pages(void)
{
    thresholds_set("broker/core/group/migration.c", "PAGE_BYTES", 1);
    thresholds_set("broker/core/group/state/split.c", "EXPORTED_BYTES", 16);
    begin();
}

static void end(void)
{
    if (has_target)
        scene_close(&target);
    scene_close(&source);
    groups_release(&before);
    thresholds_draw(0);
}

/* ---- steps ---- */

/* What a node does at the end of a turn. */
static void turn(struct scene *s)
{
    scene_durable(s);
    fold_check_snapshot(&s->c->groups);
    coordinator_ready(s->c, s->now);
    coordinator_turn(s->c, s->now);
}

static void change_leader(struct scene *s)
{
    coordinator_lead(s->c, coordinator_epoch(s->c) + 1, s->now);
}

static void propose_freeze(void)
{
    struct writer snapshot = fold_snapshot(&source.c->groups);

    fold_apply(&before, (struct bytes){snapshot.data, snapshot.len});
    writer_release(&snapshot);
    ck_assert(!coordinator_must_migrate(source.c));
    scene_split_metadata(&source);
    ck_assert(coordinator_must_migrate(source.c));
    change_leader(&source);
    turn(&source);
}

static void open_target(int32_t partition)
{
    scene_open_partition(&target, &source, partition);
    has_target = true;
}

static void freeze(void)
{
    propose_freeze();
    turn(&source);
    ck_assert(coordinator_is_ready(source.c));
    open_target(TARGET);
}

/* The target's call gets its answer; nothing that it proposes then is durable yet. */
static void carry(void)
{
    const struct call *call = scene_deliver_call(&target, &source);

    scene_durable(&source);
    ck_assert(call->answered);
    scene_answer_call(&target, call->r.status, call->r.answer);
}

/* Until the target serves; returns the number of its calls. */
static int import(void)
{
    int calls = 0;

    for (int turns = 0; !coordinator_is_ready(target.c); turns++) {
        ck_assert_int_lt(turns, 100);
        if (target.peer_call != NULL) {
            carry();
            calls++;
        } else {
            scene_pass_ms(&target, 100);
        }
        turn(&target);
    }
    return calls;
}

static void check_imported(void)
{
    ck_assert_uint_eq(target.c->groups.by_name.count, MOVED);
    ck_assert_uint_eq(target.c->groups.member_count, 4);
    ck_assert_uint_eq(target.c->groups.offset_count, 2);
    for (int i = 0; i < MOVED; i++) {
        const struct group *g = groups_find(&target.c->groups, names[i]);

        ck_assert_ptr_nonnull(g);
        fold_check_group(groups_find(&before, names[i]), g);
    }
}

static size_t export_bytes(int32_t partition)
{
    return source.c->groups.split.exports[partition].len;
}

static struct call *ask_page(int32_t partition, uint64_t position)
{
    Leat__GroupExportRequest q = LEAT__GROUP_EXPORT_REQUEST__INIT;

    q.partition = partition;
    q.position = position;
    return scene_send(&source, RPC_GROUP_EXPORT, &q);
}

static struct call *report(int32_t partition, uint64_t groups)
{
    Leat__GroupUsageRequest q = LEAT__GROUP_USAGE_REQUEST__INIT;
    Leat__GroupUsage own = LEAT__GROUP_USAGE__INIT;

    own.groups = own.used_groups = groups;
    q.partition = partition;
    q.own = &own;
    return scene_send(&source, RPC_GROUP_USAGE, &q);
}

/* ---- the source ---- */

START_TEST(source_serves_nothing_until_the_freeze_is_durable)
{
    struct call *page;

    propose_freeze();
    page = ask_page(TARGET, 0);
    ck_assert_str_eq(scene_send_commit(&source, NULL, kept, "orders", 0, 1)->text,
                     "COORDINATOR_LOADING");
    ck_assert_str_eq(scene_send_commit(&source, NULL, other, "orders", 0, 1)->text,
                     "COORDINATOR_LOADING");
    ck_assert(!page->answered);
    turn(&source);
    ck_assert_str_eq(page->text, "OK");
    ck_assert_str_eq(scene_committed(&source, kept), "orders/0=33");
}
END_TEST

START_TEST(frozen_source_with_older_metadata_waits_for_the_next_split)
{
    struct topic *groups;

    propose_freeze();
    turn(&source);
    groups = (struct topic *)image_topic_by_id(&source.image, groups_topic_id);
    groups->partition_count = 1;
    change_leader(&source);
    turn(&source);
    ck_assert_ptr_nonnull(strstr(source.logged, "groups_need_upgrade"));
    source.logged[0] = '\0';
    turn(&source);
    ck_assert_str_eq(source.logged, "");
    ck_assert_str_eq(scene_send_commit(&source, NULL, other, "orders", 0, 1)->text,
                     "COORDINATOR_LOADING");

    groups->partition_count = INTERNAL_PARTITIONS;
    turn(&source);
    ck_assert(coordinator_is_ready(source.c));
    open_target(TARGET);
    import();
    check_imported();
}
END_TEST

START_TEST(source_refuses_groups_of_other_partitions_for_good)
{
    freeze();
    import();
    carry();
    if (_i == 1)
        scene_crash(&source);
    else if (_i == 2)
        scene_begin_from_snapshot(&source);
    ck_assert_uint_eq(source.c->groups.by_name.count, 1);
    ck_assert_str_eq(scene_beat(&source, &native), "NOT_COORDINATOR");
    ck_assert_str_eq(fellow_beat(&source, &classic)->text, "NOT_COORDINATOR");
    ck_assert_str_eq(scene_committed(&source, names[MANUAL]), "NOT_COORDINATOR");
    ck_assert_str_eq(scene_describe(&source, other), "NOT_COORDINATOR");
    ck_assert_str_eq(scene_delete(&source, other), "NOT_COORDINATOR");
    ck_assert_str_eq(scene_commit(&source, NULL, names[FRESH], "orders", 0, 1),
                     "NOT_COORDINATOR");
    ck_assert_str_eq(scene_commit(&source, NULL, kept, "orders", 0, 34), "OK");
}
END_TEST

START_TEST(commit_proposed_before_the_freeze_is_exported)
{
    scene_send_commit(&source, NULL, names[MANUAL], "orders", 2, 23);
    freeze();
    import();
    ck_assert_str_eq(scene_committed(&target, names[MANUAL]), "orders/2=23");
}
END_TEST

START_TEST(lost_freeze_is_proposed_again)
{
    propose_freeze();
    scene_crash(&source);
    ck_assert(!source.c->groups.split.is_frozen && !coordinator_is_ready(source.c));
    open_target(TARGET);
    import();
    check_imported();
}
END_TEST

/* A second Frozen record would be corrupt. */
START_TEST(freeze_is_not_repeated_after_a_suspension)
{
    int32_t epoch;

    propose_freeze();
    epoch = coordinator_epoch(source.c);
    coordinator_resign(source.c, source.now);
    coordinator_lead(source.c, epoch, source.now);
    coordinator_ready(source.c, source.now);
    turn(&source);
    ck_assert(coordinator_is_ready(source.c));
    open_target(TARGET);
    import();
    check_imported();
}
END_TEST

START_TEST(exports_do_not_expire)
{
    freeze();
    source.config.values[CONFIG_OFFSETS_RETENTION].number = 60000;
    scene_pass_ms(&source, 120000);
    ck_assert_str_eq(scene_committed(&source, kept), "");
    import();
    check_imported();
}
END_TEST

START_TEST(invalid_requests_for_pages_and_reports_are_refused)
{
    ck_assert_str_eq(ask_page(TARGET, 0)->text, "COORDINATOR_LOADING");
    ck_assert_str_eq(report(TARGET, 0)->text, "COORDINATOR_LOADING");
    freeze();
    for (size_t i = 0; i < 3; i++) {
        const int32_t partition = (const int32_t[]){-1, 0, INTERNAL_PARTITIONS}[i];

        ck_assert_str_eq(ask_page(partition, 0)->text, "INVALID_REQUEST");
        ck_assert_str_eq(report(partition, 0)->text, "INVALID_REQUEST");
    }
    ck_assert_str_eq(ask_page(TARGET, 3)->text, "INVALID_REQUEST");
    ck_assert_str_eq(ask_page(TARGET, export_bytes(TARGET) + 1)->text, "INVALID_REQUEST");
    ck_assert_str_eq(ask_page(TARGET, UINT64_MAX)->text, "INVALID_REQUEST");
}
END_TEST

/* ---- the target ---- */

START_TEST(members_of_all_kinds_go_on_without_a_rebalance)
{
    const int32_t epoch = native.epoch;

    freeze();
    ck_assert_str_eq(scene_beat(&target, &native), "COORDINATOR_LOADING");
    import();
    check_imported();
    ck_assert_str_eq(target.logged, "groups_migrated: __groups/5 has taken over 4 groups "
                                    "with 2 committed offsets from __groups/0");
    ck_assert_str_eq(scene_beat(&target, &native), "orders 0 1 2 3");
    ck_assert_int_eq(native.epoch, epoch);
    ck_assert_str_eq(fellow_beat(&target, &classic)->text, "OK");
    ck_assert_str_eq(scene_committed(&target, names[NATIVE]), "orders/1=11");
    ck_assert_str_eq(scene_committed(&target, names[MANUAL]), "orders/2=22");
    ck_assert_str_eq(
        scene_commit(&target, &consumer, names[MIXED], "orders", consumer.owned[0], 5),
        "OK");
    ck_assert_int_eq(fellow_sync(&target, &converted)->r.status, STATUS_OK);
}
END_TEST

START_TEST(converted_member_of_a_deleted_topic_rejoins_after_the_import)
{
    scene_remove_topic(&source, "orders");
    scene_durable(&source);
    freeze();
    import();
    ck_assert_str_eq(fellow_beat(&target, &converted)->text, "REBALANCE_IN_PROGRESS");
}
END_TEST

START_TEST(large_page_is_sent_in_pieces)
{
    thresholds_set("broker/core/group/migration.c", "PAGE_BYTES", 1 << 20);
    thresholds_set("broker/core/group/migration.c", "PIECE_BYTES", 256);
    freeze();
    const int pieces = (int)(export_bytes(TARGET) + 255) / 256;

    ck_assert_int_gt(pieces, 1);
    ck_assert_int_eq(import(), pieces);
    check_imported();
}
END_TEST

START_TEST(export_is_released_only_after_the_import_is_durable)
{
    freeze();
    while (!coordinator_is_ready(target.c)) {
        ck_assert_int_eq(target.peer_call->api, RPC_GROUP_EXPORT);
        carry();
        coordinator_ready(target.c, target.now);
        coordinator_turn(target.c, target.now);
        ck_assert(target.peer_call == NULL && !coordinator_is_ready(target.c));
        turn(&target);
    }
    ck_assert_uint_gt(export_bytes(TARGET), 0);
    carry();
    ck_assert_uint_eq(export_bytes(TARGET), 0);
    ck_assert_uint_gt(export_bytes(OTHER), 0);
    scene_begin_from_snapshot(&source);
    ck_assert_uint_eq(export_bytes(TARGET), 0);
    ck_assert_uint_gt(export_bytes(OTHER), 0);
}
END_TEST

START_TEST(imported_partition_never_imports_again)
{
    freeze();
    import();
    carry();
    scene_commit(&target, NULL, names[MANUAL], "orders", 2, 23);
    if (_i == 0)
        scene_crash(&target);
    else
        scene_begin_from_snapshot(&target);
    ck_assert(coordinator_is_ready(target.c));
    ck_assert_str_eq(scene_committed(&target, names[MANUAL]), "orders/2=23");
}
END_TEST

START_TEST(empty_export_takes_one_call)
{
    propose_freeze();
    open_target(TARGET + 1);
    ck_assert_int_eq(import(), 1);
    ck_assert_uint_eq(target.c->groups.by_name.count, 0);
    ck_assert_str_eq(target.logged, "");
}
END_TEST

START_TEST(topic_deleted_during_the_migration_loses_its_offsets)
{
    freeze();
    scene_remove_topic(&target, "orders");
    import();
    scene_durable(&target);
    ck_assert_uint_eq(target.c->groups.offset_count, 0);
    ck_assert_str_eq(scene_beat(&target, &native), "");
}
END_TEST

/* 400 s under the source count; the day without a coordinator does not. */
START_TEST(retention_counts_only_time_in_which_groups_were_served)
{
    source.config.values[CONFIG_OFFSETS_RETENTION].number = 600000;
    scene_pass_ms(&source, 400000);
    freeze();
    target.config.values[CONFIG_OFFSETS_RETENTION].number = 600000;
    scene_stand_still_ms(&target, DAY_MS);
    import();
    scene_pass_ms(&target, 150000);
    ck_assert_str_eq(scene_committed(&target, names[MANUAL]), "orders/2=22");
    scene_pass_ms(&target, 100000);
    ck_assert_str_eq(scene_committed(&target, names[MANUAL]), "");
}
END_TEST

START_TEST(failed_calls_are_retried_with_a_growing_pause)
{
    int64_t previous_ms = 0, pause_ms = 0;

    freeze();
    for (int i = 0; i < 10; i++) {
        scene_answer_call(&target, STATUS_TIMED_OUT, NULL);
        turn(&target);
        ck_assert_ptr_null(target.peer_call);
        pause_ms = coordinator_deadline(target.c) - target.now.mono_ms;
        ck_assert(pause_ms > 0 && pause_ms >= previous_ms);
        previous_ms = pause_ms;
        scene_pass_ms(&target, pause_ms);
        turn(&target);
    }
    ck_assert_int_eq(pause_ms, 500);
    import();
    check_imported();
}
END_TEST

START_TEST(import_waits_for_a_leader_of_the_source)
{
    struct topic *topic;

    freeze();
    topic = image_topic_by_id(&target.image, groups_topic_id);
    topic->partitions[0].leader = -1;
    scene_crash(&target);
    ck_assert(target.peer_call == NULL && !coordinator_is_ready(target.c));
    topic->partitions[0].leader = 1;
    import();
    check_imported();
}
END_TEST

START_TEST(malformed_pages_are_not_proposed)
{
    static uint8_t truncated[] = {0, 0, 0, 9, 1};
    Leat__GroupExportResponse a = LEAT__GROUP_EXPORT_RESPONSE__INIT;

    freeze();
    a.is_last = _i > 0; /* else an empty page that is not the last */
    a.records = (ProtobufCBinaryData){_i == 0 ? 0 : _i == 1 ? 5 : 2, truncated};
    scene_answer_call(&target, STATUS_OK, &a);
    ck_assert_uint_eq(target.log.count, 0);
    import();
    check_imported();
}
END_TEST

START_TEST(page_for_an_earlier_leadership_is_dropped)
{
    freeze();
    coordinator_resign(target.c, target.now);
    carry();
    ck_assert_uint_eq(target.log.count, 0);
    coordinator_lead(target.c, 1, target.now);
    import();
    check_imported();
}
END_TEST

/* ---- with one record in each page ---- */

enum fault {
    TARGET_LOSES_PAGE,
    TARGET_RESTARTS,
    TARGET_RESTARTS_FROM_SNAPSHOT,
    TARGET_LEADER_CHANGES,
    SOURCE_RESTARTS,
    SOURCE_RESTARTS_FROM_SNAPSHOT,
    FAULTS
};

static void inject(enum fault fault)
{
    if (fault == TARGET_LEADER_CHANGES)
        change_leader(&target);
    if (fault != TARGET_LOSES_PAGE)
        scene_durable(&target);
    if (fault == TARGET_LOSES_PAGE || fault == TARGET_RESTARTS)
        scene_crash(&target);
    else if (fault == TARGET_RESTARTS_FROM_SNAPSHOT)
        scene_begin_from_snapshot(&target);
    else if (fault == SOURCE_RESTARTS)
        scene_crash(&source);
    else if (fault == SOURCE_RESTARTS_FROM_SNAPSHOT)
        scene_begin_from_snapshot(&source);
}

static int count_pages(void)
{
    int pages;

    freeze();
    pages = import();
    ck_assert_int_gt(pages, 2 * MOVED);
    end();
    begin_with_small_pages();
    return pages;
}

START_TEST(import_survives_a_fault_after_each_page)
{
    const int pages = count_pages();

    for (int done = 1; done <= pages; done++) {
        freeze();
        for (int i = 0; i < done; i++) {
            turn(&target);
            carry();
        }
        inject((enum fault)_i);
        import();
        check_imported();
        end();
        begin_with_small_pages();
    }
}
END_TEST

START_TEST(new_leader_of_either_partition_restarts_the_copy)
{
    const int pages = count_pages();
    struct scene *changed = _i == 0 ? &source : &target;

    freeze();
    for (int i = 0; i < 3; i++) {
        carry();
        turn(&target);
    }
    change_leader(changed);
    ck_assert_int_eq(import(), 1 + pages); /* the call under way is in vain */
    check_imported();
}
END_TEST

/* ---- usage ---- */

static void settle(void)
{
    for (turn(&target); target.peer_call != NULL; turn(&target))
        carry();
}

static void serve(int64_t groups_max)
{
    freeze();
    import();
    settle();
    source.config.values[CONFIG_GROUPS_MAX].number = groups_max;
    target.config.values[CONFIG_GROUPS_MAX].number = groups_max;
}

START_TEST(source_counts_reported_groups_against_the_limit)
{
    char fresh[16];

    serve(MOVED + 3);
    scene_name_group(fresh, 0, 1);
    report(OTHER, 2);
    ck_assert_str_eq(scene_commit(&source, NULL, fresh, "orders", 0, 1), "TOO_MANY");
    report(OTHER, 1);
    ck_assert_str_eq(scene_commit(&source, NULL, fresh, "orders", 0, 1), "OK");
}
END_TEST

START_TEST(new_group_near_the_limit_waits_for_fresh_counts)
{
    struct call *call;

    serve(MOVED + 3);
    report(OTHER, _i == 0 ? 1 : 2);
    ck_assert_str_eq(scene_commit(&target, NULL, names[MANUAL], "orders", 0, 1), "OK");
    call = scene_send_commit(&target, NULL, names[FRESH], "orders", 0, 1);
    scene_durable(&target);
    ck_assert(!call->answered);
    settle();
    ck_assert_str_eq(call->text, _i == 0 ? "OK" : "TOO_MANY");
}
END_TEST

START_TEST(new_group_far_from_the_limit_is_reported_afterwards)
{
    serve(10000);
    ck_assert_str_eq(scene_commit(&target, NULL, names[FRESH], "orders", 0, 1), "OK");
    ck_assert_uint_eq(usage_total(source.c).groups, MOVED + 1);
    settle();
    ck_assert_uint_eq(usage_total(source.c).groups, MOVED + 2);
    ck_assert_uint_eq(usage_total(target.c).groups, MOVED + 2);
}
END_TEST

START_TEST(last_known_counts_apply_while_the_source_is_unavailable)
{
    struct call *call;
    char second[16];

    serve(MOVED + 2);
    scene_name_group(second, TARGET, NAMES);
    if (_i == 1)
        image_topic_by_id(&target.image, groups_topic_id)->partitions[0].leader = -1;
    call = scene_send_commit(&target, NULL, names[FRESH], "orders", 0, 1);
    if (_i == 0)
        scene_answer_call(&target, STATUS_TIMED_OUT, NULL);
    turn(&target);
    ck_assert_str_eq(call->text, "OK");
    ck_assert_ptr_null(target.peer_call);
    ck_assert_str_eq(scene_commit(&target, NULL, second, "orders", 0, 1), "TOO_MANY");
}
END_TEST

START_TEST(members_and_new_leaders_are_reported_within_a_second)
{
    serve(10000);
    scene_leave(&target, &native);
    settle();
    ck_assert_uint_eq(usage_total(source.c).members, 4);
    scene_pass_ms(&target, 1000);
    settle();
    ck_assert_uint_eq(usage_total(source.c).members, 3);
    scene_crash(&source);
    scene_pass_ms(&target, 1000);
    settle();
    ck_assert_uint_eq(usage_total(source.c).members, 0);
    image_topic_by_id(&target.image, groups_topic_id)->partitions[0].leader_epoch++;
    target.image.applied++;
    settle();
    ck_assert_uint_eq(usage_total(source.c).members, 3);
}
END_TEST

/* ---- records ---- */

START_TEST(records_that_contradict_a_members_protocol_are_refused)
{
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;
    struct groups *gs = &source.c->groups;
    struct records records;

    member.group = names[NATIVE];
    member.member_id = native.id;
    member.epoch = native.epoch + 1;
    member.is_update = true;
    member.kind = LEAT__GROUP__MEMBER__KIND__CONSUMER;
    records_init(&records);
    records_member(&records, &member);
    member.kind = LEAT__GROUP__MEMBER__KIND__CONVERTED + 1;
    records_member(&records, &member);
    records_convert(&records, names[FRESH]);
    ck_assert_int_eq(groups_apply(gs, records.items[0]), STATUS_CORRUPT);
    ck_assert_int_eq(groups_apply(gs, records.items[1]), STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(groups_apply(gs, records.items[2]), STATUS_CORRUPT);
    records_release(&records);
}
END_TEST

static void add_for_any_page_size(TCase *tc, void (*setup)(void))
{
    tcase_add_checked_fixture(tc, setup, end);
    tcase_add_test(tc, source_serves_nothing_until_the_freeze_is_durable);
    tcase_add_test(tc, frozen_source_with_older_metadata_waits_for_the_next_split);
    tcase_add_loop_test(tc, source_refuses_groups_of_other_partitions_for_good, 0, 3);
    tcase_add_test(tc, commit_proposed_before_the_freeze_is_exported);
    tcase_add_test(tc, lost_freeze_is_proposed_again);
    tcase_add_test(tc, freeze_is_not_repeated_after_a_suspension);
    tcase_add_test(tc, exports_do_not_expire);
    tcase_add_test(tc, invalid_requests_for_pages_and_reports_are_refused);
    tcase_add_test(tc, members_of_all_kinds_go_on_without_a_rebalance);
    tcase_add_test(tc, large_page_is_sent_in_pieces);
    tcase_add_test(tc, export_is_released_only_after_the_import_is_durable);
    tcase_add_loop_test(tc, imported_partition_never_imports_again, 0, 2);
    tcase_add_test(tc, empty_export_takes_one_call);
    tcase_add_test(tc, converted_member_of_a_deleted_topic_rejoins_after_the_import);
    tcase_add_test(tc, topic_deleted_during_the_migration_loses_its_offsets);
    tcase_add_test(tc, retention_counts_only_time_in_which_groups_were_served);
}

START_TEST(description_goes_to_partition_0_until_the_split)
{
    Leat__GroupDescribeRequest q = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    const struct request r = {.row = rpc_api_row(RPC_GROUP_DESCRIBE), .header = &q.base};

    q.groups = (char *[]){other};
    q.n_groups = 1;
    ck_assert_int_eq(coordinator_partition_for(&source.image, &r), 0);
    scene_split_metadata(&source);
    ck_assert_int_eq(coordinator_partition_for(&source.image, &r), OTHER);
}
END_TEST

void add_tests(TCase *tc)
{
    TCase *small = another_case("small pages");

    add_for_any_page_size(tc, begin);
    tcase_add_test(tc, failed_calls_are_retried_with_a_growing_pause);
    tcase_add_test(tc, import_waits_for_a_leader_of_the_source);
    tcase_add_loop_test(tc, malformed_pages_are_not_proposed, 0, 3);
    tcase_add_test(tc, page_for_an_earlier_leadership_is_dropped);
    tcase_add_test(tc, source_counts_reported_groups_against_the_limit);
    tcase_add_loop_test(tc, new_group_near_the_limit_waits_for_fresh_counts, 0, 2);
    tcase_add_test(tc, new_group_far_from_the_limit_is_reported_afterwards);
    tcase_add_loop_test(tc, last_known_counts_apply_while_the_source_is_unavailable, 0,
                        2);
    tcase_add_test(tc, members_and_new_leaders_are_reported_within_a_second);
    add_for_any_page_size(small, begin_with_small_pages);
    tcase_add_loop_test(small, import_survives_a_fault_after_each_page, 0, FAULTS);
    tcase_add_loop_test(small, new_leader_of_either_partition_restarts_the_copy, 0, 2);
    tcase_add_test(tc, records_that_contradict_a_members_protocol_are_refused);
    tcase_add_test(tc, description_goes_to_partition_0_until_the_split);
}
