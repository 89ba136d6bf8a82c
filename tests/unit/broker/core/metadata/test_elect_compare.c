/* SPDX-License-Identifier: Apache-2.0
 *
 * Elections that depend on what the replicas report: where their logs end, whether they
 * may lack records, and whether their disks have room. */
#include "tests/unit/broker/core/metadata/elect_scene.h"
#include "tests/support/suite.h"

static int32_t elect_with(const struct elect_rules *r)
{
    struct draft d;

    draft_init(&d, &record.p);
    draft_elect(&d, r);
    return d.p.leader;
}

static void add_tail(struct elect_rules *r, int32_t id, int32_t epoch, int64_t end)
{
    r->tails[r->tail_count++] = (struct replica_tail){
        .node_id = id, .last_epoch = epoch, .previous_epoch = -1, .end = end};
}

START_TEST(a_log_that_continues_two_old_copies_leads)
{
    struct elect_rules r;

    begin(1);
    set_record(0, 2, -1);
    r = rules();
    r.patient = true;
    for (int32_t id = 1; id <= 2; id++) {
        r.doubts[r.doubt_count++] = (struct doubt){id, 2, 10, true};
        add_tail(&r, id, 2, 10);
    }
    add_tail(&r, 3, 2, 30);
    ck_assert_int_eq(elect_with(&r), 3);
}
END_TEST

START_TEST(a_trimmed_log_leads_instead_of_a_copy_from_before_the_trim)
{
    struct elect_rules r;

    begin(1);
    set_record(0, 1, -1);
    r = rules();
    r.doubts[r.doubt_count++] = (struct doubt){1, 2, 10, true};
    add_tail(&r, 1, 2, 10);
    add_tail(&r, 2, -1, 50);
    record.p.start = 50;
    record.p.start_epoch = 2;
    ck_assert_int_eq(elect_with(&r), 2);
    record.p.start_epoch = 1; /* broker 1's records are newer than the trim */
    ck_assert_int_eq(elect_with(&r), 1);
}
END_TEST

START_TEST(a_longer_log_leads_instead_of_an_emptied_copy)
{
    struct elect_rules r;

    begin(1);
    set_record(0, 1, -1);
    r = rules();
    r.doubts[r.doubt_count++] = (struct doubt){1, -1, 10, true};
    add_tail(&r, 1, -1, 10);
    add_tail(&r, 2, 2, 50);
    r.tails[1].committed = 9; /* it may contradict what broker 1 has deleted */
    ck_assert_int_eq(elect_with(&r), 1);
    r.tails[1].committed = 10;
    ck_assert_int_eq(elect_with(&r), 2);
    record.p.unclean_epoch = 3;
    ck_assert_int_eq(elect_with(&r), 1);
}
END_TEST

START_TEST(an_emptied_copy_does_not_beat_records_that_follow_an_unclean_election)
{
    struct elect_rules r;

    begin(1);
    set_record(0, 2, -1);
    record.p.unclean_epoch = 3;
    r = rules();
    r.doubts[r.doubt_count++] = (struct doubt){1, -1, 1000, true};
    r.doubts[r.doubt_count++] = (struct doubt){2, 3, 200, true};
    add_tail(&r, 1, -1, 1000);
    add_tail(&r, 2, 3, 200);
    r.tails[0].committed = 1000;
    ck_assert_int_eq(elect_with(&r), 2);
}
END_TEST

START_TEST(a_log_that_retention_has_emptied_leads_instead_of_a_shorter_copy)
{
    struct elect_rules r;

    begin(1);
    set_record(0, 1, -1);
    r = rules();
    r.doubts[r.doubt_count++] = (struct doubt){1, 2, 10, true};
    add_tail(&r, 1, 2, 10);
    add_tail(&r, 2, -1, 50);
    r.tails[1].committed = 50;
    ck_assert_int_eq(elect_with(&r), 1); /* its records may be of a later history */
    r.recently_in_sync = 2;
    ck_assert_int_eq(elect_with(&r), 2);
    r.recently_in_sync = 0;
    r.tail_count = 0;
    set_record(0, 2, -1);
    r.doubts[r.doubt_count++] = (struct doubt){2, -1, 50, true};
    ck_assert_int_eq(elect_with(&r), 2);
}
END_TEST

/* Only broker 1 is eligible. A log of another epoch may contradict what it committed. */
START_TEST(a_log_that_continues_a_restarted_replica_leads)
{
    struct elect_rules r;

    begin(1);
    minimum = 1;
    set_record(0, 1, -1);
    r = rules();
    r.patient = true;
    r.doubts[r.doubt_count++] = (struct doubt){1, 2, 10, true};
    add_tail(&r, 1, 2, 10);
    add_tail(&r, 2, 3, 50);
    r.unreported[r.unreported_count++] = 3;
    ck_assert_int_eq(elect_with(&r), -1);
    r.patient = false;
    ck_assert_int_eq(elect_with(&r), 1);
    r.patient = true;
    r.unreported_count = 0;
    add_tail(&r, 3, 2, 11);
    ck_assert_int_eq(elect_with(&r), 3);
    brokers[2].state = BROKER_FENCED;
    ck_assert_int_eq(elect_with(&r), -1);
    r.gone = 3;
    ck_assert_int_eq(elect_with(&r), 1);
    r.tails[1] = (struct replica_tail){2, 3, 2, 50, 9, 10, false};
    ck_assert_int_eq(elect_with(&r), 1);
    r.tails[1].previous_end = 10;
    ck_assert_int_eq(elect_with(&r), 2);
    r.tails[1] = (struct replica_tail){2, 4, 3, 50, 40, 11, false};
    ck_assert_int_eq(elect_with(&r), 2);
    record.p.unclean_epoch = 5;
    ck_assert_int_eq(elect_with(&r), 1);
}
END_TEST

START_TEST(an_unclean_election_takes_the_log_that_goes_furthest)
{
    struct elect_rules r;

    begin(1);
    minimum = 1;
    set_record(0, 0, -1);
    r = rules();
    r.unclean = true;
    add_tail(&r, 1, -1, 0);
    add_tail(&r, 2, 1, 30);
    add_tail(&r, 3, 2, 20);
    ck_assert_int_eq(elect_with(&r), 3);

    /* Broker 1 led epoch 3 without the records of the others. */
    r.tails[0] = (struct replica_tail){1, 3, 1, 90, 10, 90, false};
    ck_assert_int_eq(elect_with(&r), 1);
    record.p.conflict_holder = 2;
    ck_assert_int_eq(elect_with(&r), 2);
    r.tails[2] = (struct replica_tail){3, 2, 1, 40, 30, 0, false};
    ck_assert_int_eq(elect_with(&r), 3);

    /* Broker 1 does not report: at first not yet, then never. */
    record.p.conflict_holder = 0;
    r.tails[0] = r.tails[--r.tail_count];
    r.unreported[r.unreported_count++] = 1;
    ck_assert_int_eq(elect_with(&r), -1);
    r.unreported_count = 0;
    ck_assert_int_eq(elect_with(&r), 3);
}
END_TEST

START_TEST(an_unclean_election_waits_for_its_only_candidate_to_be_heard)
{
    struct elect_rules r;

    begin(1);
    minimum = 1;
    set_record(0, 1, -1);
    brokers[0].state = brokers[2].state = BROKER_FENCED;
    r = rules();
    r.unclean = true;
    r.overdue[r.overdue_count++] = r.unheard[r.unheard_count++] = 2;
    ck_assert_int_eq(elect_with(&r), -1);
    r.overdue_count = r.unheard_count = 0;
    ck_assert_int_eq(elect_with(&r), 2);
}
END_TEST

START_TEST(a_full_leader_hands_over_only_to_a_replica_with_room)
{
    struct elect_rules r;
    struct draft d;

    begin(1);
    minimum = 1;
    set_record(3, 0, 1);
    r = rules();
    draft_init(&d, &record.p);
    ck_assert(!draft_hand_over(&d, &r));
    for (int32_t id = 1; id <= 3; id++)
        r.full[r.full_count++] = id;
    ck_assert(!draft_hand_over(&d, &r));
    r.full_count = 2;
    ck_assert(draft_hand_over(&d, &r));
    ck_assert_int_eq(d.p.leader, 3);
    ck_assert_uint_eq(d.p.in_sync_count, 3);
    ck_assert(!draft_prefer(&d, &r));
}
END_TEST

/* Records of a later leader are newer, however many there are. A replica whose log does
 * not open yet is waited for first. */
START_TEST(the_newest_epoch_decides_between_the_doubtful)
{
    struct elect_rules r;
    struct draft d;

    begin(1);
    minimum = 2;
    set_record(0, 3, -1);
    broken[3] = true;
    r = rules();
    r.patient = true;
    r.doubts[r.doubt_count++] = (struct doubt){.node_id = 1, .last_epoch = 3, .end = 99};
    r.doubts[r.doubt_count++] = (struct doubt){.node_id = 2, .last_epoch = 4, .end = 71};
    draft_init(&d, &record.p);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, -1);

    r.patient = false;
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, 2);
}
END_TEST

/* A new controller knows nothing of doubts: it hears everybody first, unless somebody is
 * known to have none. */
START_TEST(nobody_leads_who_may_still_say_that_he_is_in_doubt)
{
    struct elect_rules r;
    struct draft d;

    begin(1);
    minimum = 2;
    set_record(0, 3, -1);
    r = rules();
    r.unheard[r.unheard_count++] = 1;
    draft_init(&d, &record.p);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, 2);

    brokers[1].state = brokers[2].state = BROKER_FENCED;
    r.unclean = true;
    draft_init(&d, &record.p);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, -1);

    r.unheard_count = 0;
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, 1);
}
END_TEST

START_TEST(a_restarted_replica_leads_once_its_log_was_compared_with_another)
{
    struct elect_rules r;
    struct draft d;

    begin(1);
    minimum = 2;
    set_record(0, 3, -1);
    brokers[1].state = brokers[2].state = BROKER_FENCED;
    r = rules();
    r.patient = true;
    r.doubts[r.doubt_count++] = (struct doubt){1, 4, 70, true};
    r.doubts[r.doubt_count++] = (struct doubt){2, 4, 71, true};
    draft_init(&d, &record.p);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, -1);
    r.come = 2;
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, 2);
}
END_TEST

START_TEST(a_leader_that_lacks_committed_records_is_replaced_only_on_request)
{
    struct elect_rules r;
    struct draft d;

    begin(1);
    minimum = 1;
    set_record(2, 0, 1);
    r = rules();
    draft_init(&d, &record.p);
    draft_conflict(&d, 3);
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, -1);
    ck_assert_uint_eq(d.p.in_sync_count + d.p.eligible_count, 0);
    r.unclean = true;
    draft_elect(&d, &r);
    ck_assert_int_eq(d.p.leader, 3);
    ck_assert_int_eq(d.p.conflict_holder, 0);
}
END_TEST

/* ---- the bounds of each comparison, between the logs of brokers 1 and 2 ---- */

struct tail_pair {
    int32_t epoch_1, end_1, epoch_2, end_2;
    int32_t leader;                                  /* expected */
    int32_t previous_epoch, previous_end, committed; /* of broker 2 */
    int32_t unclean_epoch, start, start_epoch, recently_in_sync;
    int32_t unclean_end;
    bool is_stale; /* broker 1 */
};

static struct elect_rules rules_for_pair(const struct tail_pair *pair, size_t eligible)
{
    struct elect_rules r;

    begin(1);
    set_record(0, eligible, -1);
    record.p.unclean_epoch = pair->unclean_epoch;
    record.p.unclean_end = pair->unclean_end;
    record.p.start = pair->start;
    record.p.start_epoch = pair->start_epoch;
    r = rules();
    r.recently_in_sync = pair->recently_in_sync;
    r.tails[0] =
        (struct replica_tail){1, pair->epoch_1, -1, pair->end_1, 0, 0, pair->is_stale};
    r.tails[1] =
        (struct replica_tail){2,           pair->epoch_2,      pair->previous_epoch,
                              pair->end_2, pair->previous_end, pair->committed,
                              false};
    r.doubts[0] = (struct doubt){1, pair->epoch_1, pair->end_1, true};
    r.doubts[1] = (struct doubt){2, pair->epoch_2, pair->end_2, true};
    r.tail_count = r.doubt_count = 2;
    return r;
}

static const struct tail_pair continuations[] = {
    {2, 10, 2, 10, .leader = 1},
    {2, 10, 2, 11, .leader = 2},
    {2, 0, 3, 1, .leader = 2},
    {2, 10, 3, 20, .leader = 2, .previous_epoch = 2, .previous_end = 10},
    {2, 10, 3, 20, .leader = 1, .previous_epoch = 2, .previous_end = 9},
    {2, 10, 3, 20, .leader = 1, .previous_epoch = 1, .previous_end = 10},
    {-1, 10, 3, 20, .leader = 1, .previous_epoch = -1, .previous_end = 10},
    /* Records that an unclean election gave up, unless broker 1 has lost some since. */
    {2, 10, 2, 20, .leader = 1, .unclean_epoch = 3},
    {2, 0, 2, 20, .leader = 1, .unclean_epoch = 3},
    {2, 10, 2, 20, .leader = 1, .unclean_epoch = 3, .unclean_end = 10},
    {2, 10, 2, 20, .leader = 2, .unclean_epoch = 3, .unclean_end = 11},
    {2, 10, 2, 20, .leader = 2, .unclean_epoch = 3, .is_stale = true},
    {2, 10, 2, 20, .leader = 2, .unclean_epoch = 3, .recently_in_sync = 2},
    {2, 10, 2, 20, .leader = 2, .unclean_epoch = 2},
    /* A trim shows what was committed. */
    {2, 10, 3, 11, .leader = 2, .start = 11, .start_epoch = 2},
    {2, 10, 3, 11, .leader = 1, .start = 10, .start_epoch = 2},
    {2, 10, 3, 11, .leader = 1, .start = 12, .start_epoch = 2},
    {2, 10, 3, 11, .leader = 1, .start = 11, .start_epoch = 1},
    /* One log is empty. */
    {-1, 10, 3, 11, .leader = 2, .committed = 10, .unclean_epoch = 3},
    {-1, 10, 3, 11, .leader = 1, .committed = 10, .unclean_epoch = 4},
    {-1, 10, 3, 10, .leader = 1, .committed = 10},
    {2, 10, -1, 11, .leader = 2, .committed = 11, .recently_in_sync = 2},
    {2, 10, -1, 11, .leader = 1, .committed = 10, .recently_in_sync = 2},
    {2, 10, -1, 11, .leader = 1, .committed = 11},
    {2, 10, -1, 11, .leader = 1, .committed = 11, .unclean_epoch = 2,
     .recently_in_sync = 2},
    {2, 10, -1, 11, .leader = 2, .committed = 11, .unclean_epoch = 3,
     .recently_in_sync = 2},
    /* More was committed in another epoch. */
    {2, 10, 3, 20, .leader = 2, .committed = 11},
    {2, 10, 3, 20, .leader = 1, .committed = 10},
    {2, 10, 1, 20, .leader = 1, .committed = 11},
    {2, 10, 3, 20, .leader = 1, .committed = 11, .unclean_epoch = 4},
};

START_TEST(the_eligible_replica_yields_only_to_proof_that_it_is_old)
{
    const struct elect_rules r = rules_for_pair(&continuations[_i], 1);

    draft_elect(&record, &r);
    ck_assert_int_eq(record.p.leader, continuations[_i].leader);
}
END_TEST

/* Broker 2 continues the log of broker 1, with or without being eligible itself. */
START_TEST(a_replica_that_lacks_the_new_leaders_commits_is_not_eligible)
{
    const struct tail_pair pair = {2, 10, 2, 20, .committed = 10 + _i % 2};
    struct elect_rules r = rules_for_pair(&pair, 1 + (size_t)_i / 2);

    r.min_in_sync = 2;
    draft_elect(&record, &r);
    ck_assert_int_eq(record.p.leader, 2);
    ck_assert_int_eq(image_has(record.p.eligible, record.p.eligible_count, 1),
                     pair.committed == 10);
}
END_TEST

/* The leader may be the old copy, which the follower then reports as a conflict. */
START_TEST(a_shorter_log_of_a_later_epoch_stays_eligible)
{
    const struct tail_pair pair = {3, 10, 2, 20, .committed = 20};
    struct elect_rules r = rules_for_pair(&pair, 2);

    r.min_in_sync = 2;
    r.gone = 1;
    draft_elect(&record, &r);
    ck_assert_int_eq(record.p.leader, 2);
    ck_assert(image_has(record.p.eligible, record.p.eligible_count, 1));
}
END_TEST

static const struct tail_pair furthest[] = {
    {2, 10, 2, 10, .leader = 1},  {2, 10, 2, 11, .leader = 2},
    {2, 10, 3, 5, .leader = 2},   {3, 5, 2, 10, .leader = 1},
    {2, 10, -1, 11, .leader = 2}, {-1, 11, 2, 10, .leader = 1},
};

START_TEST(logs_rank_by_epoch_if_both_have_one_and_then_by_end)
{
    struct elect_rules r = rules_for_pair(&furthest[_i / 2], _i % 2 ? 0 : 2);

    r.unclean = true;
    draft_elect(&record, &r);
    ck_assert_int_eq(record.p.leader, furthest[_i / 2].leader);
    ck_assert_int_eq(record.p.recovering, _i % 2);
}
END_TEST

START_TEST(a_longer_log_is_awaited_unless_its_broker_is_gone_or_faulty)
{
    struct elect_rules r = rules_for_pair(&continuations[1], 1);

    brokers[1].state = BROKER_FENCED;
    r.patient = true;
    r.gone = _i == 1 ? 2 : -1;
    r.faulty[0] = 2;
    r.faulty_count = _i == 2;
    draft_elect(&record, &r);
    ck_assert_int_eq(record.p.leader, _i == 0 ? -1 : 1);
}
END_TEST

START_TEST(a_change_of_any_one_field_raises_the_partition_epoch)
{
    struct draft d;

    set_record(1, 1, 1);
    record.p.adding[record.p.adding_count++] = 3;
    record.p.recovering = true;
    draft_init(&d, &record.p);
    ck_assert(!draft_finish(&d, &record.p));
    d.p.recovering = _i != 0;
    d.p.move_rate = _i == 1;
    d.p.adding_count = _i != 2;
    d.p.eligible_count = _i != 3;
    d.p.removing[0] = 2;
    d.p.removing_count = _i == 4;
    d.touched = _i == 5;
    d.new_epoch = _i == 6;
    ck_assert(draft_finish(&d, &record.p));
    ck_assert_int_eq(d.p.partition_epoch, 1);
    ck_assert_int_eq(d.p.leader_epoch, record.p.leader_epoch + d.new_epoch);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_log_that_continues_two_old_copies_leads);
    tcase_add_test(tc, an_unclean_election_waits_for_its_only_candidate_to_be_heard);
    tcase_add_test(tc, a_trimmed_log_leads_instead_of_a_copy_from_before_the_trim);
    tcase_add_test(tc, a_longer_log_leads_instead_of_an_emptied_copy);
    tcase_add_test(tc,
                   an_emptied_copy_does_not_beat_records_that_follow_an_unclean_election);
    tcase_add_test(tc, a_log_that_retention_has_emptied_leads_instead_of_a_shorter_copy);
    tcase_add_test(tc, a_log_that_continues_a_restarted_replica_leads);
    tcase_add_test(tc, an_unclean_election_takes_the_log_that_goes_furthest);
    tcase_add_test(tc, a_full_leader_hands_over_only_to_a_replica_with_room);
    tcase_add_test(tc, the_newest_epoch_decides_between_the_doubtful);
    tcase_add_test(tc, nobody_leads_who_may_still_say_that_he_is_in_doubt);
    tcase_add_test(tc, a_restarted_replica_leads_once_its_log_was_compared_with_another);
    tcase_add_test(tc, a_leader_that_lacks_committed_records_is_replaced_only_on_request);
    tcase_add_loop_test(tc, the_eligible_replica_yields_only_to_proof_that_it_is_old, 0,
                        sizeof continuations / sizeof *continuations);
    tcase_add_loop_test(tc, a_replica_that_lacks_the_new_leaders_commits_is_not_eligible,
                        0, 4);
    tcase_add_test(tc, a_shorter_log_of_a_later_epoch_stays_eligible);
    tcase_add_loop_test(tc, logs_rank_by_epoch_if_both_have_one_and_then_by_end, 0,
                        2 * (sizeof furthest / sizeof *furthest));
    tcase_add_loop_test(tc, a_longer_log_is_awaited_unless_its_broker_is_gone_or_faulty,
                        0, 3);
    tcase_add_loop_test(tc, a_change_of_any_one_field_raises_the_partition_epoch, 0, 7);
}
