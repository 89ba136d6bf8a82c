/* SPDX-License-Identifier: Apache-2.0
 *
 * KIP-848 on the wire: commits and offset fetches of members. */
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/consumers.h"

#include <string.h>

static struct consumer a, b;

static void begin(void)
{
    consumers_begin();
    a = (struct consumer){.id = "a"};
    b = (struct consumer){.id = "b"};
}

static int64_t fetch(const char *member_id, int32_t epoch)
{
    struct kafka_offset_fetch_group group = {.group_id = "g",
                                             .member_id = member_id,
                                             .member_epoch = epoch,
                                             .topics_is_null = true};
    const struct kafka_offset_fetch_response *r = consumers_ask(
        KAFKA_OFFSET_FETCH, 9,
        &(struct kafka_offset_fetch_request){.groups = &group, .n_groups = 1});

    return r->groups[0].error ? -r->groups[0].error
                              : r->groups[0].topics[0].partitions[0].offset;
}

START_TEST(commit_needs_version_9_and_a_fitting_epoch)
{
    consumers_share(&a, &b);
    ck_assert_int_eq(consumers_commit(9, "b", b.epoch, 2), 0);
    ck_assert_int_eq(consumers_commit(8, "b", b.epoch, 2), 35);
    ck_assert_int_eq(consumers_commit(9, "b", b.epoch + 1, 2), 113);
    ck_assert_int_eq(consumers_commit(9, "b", b.epoch - 1, 2), 113);
    ck_assert_int_eq(consumers_commit(9, "b", b.epoch, 0), 0); /* owned by a */
    ck_assert_int_eq(consumers_commit(9, "nobody", b.epoch, 2), 25);
    ck_assert_int_eq(consumers_commit(9, "", -1, 2), 25);
    consumer_leave(&a, -1);
    consumer_leave(&b, -1);
    ck_assert_int_eq(consumers_commit(8, "", -1, 2), 0);
}
END_TEST

START_TEST(current_epoch_commits_a_released_partition)
{
    consumers_share(&a, &b);
    for (int64_t offset = 8; offset > 5; offset--) {
        ck_assert_int_eq(consumers_commit_offset(9, "a", a.epoch, 2, offset), 0);
        ck_assert_int_eq(fetch("b", b.epoch), offset);
    }
}
END_TEST

START_TEST(commit_sent_during_a_revocation_is_stale_after_it)
{
    int32_t revoking;

    consumer_join(&a);
    consumer_join(&b);
    ck_assert_str_eq(consumer_report(&a), "t 0 1");
    revoking = a.epoch;
    ck_assert_int_eq(consumers_commit(9, "a", revoking, 2), 0);
    ck_assert_str_eq(consumer_report(&a), "unchanged");
    ck_assert_int_eq(consumers_commit(9, "a", revoking, 2), STATUS_STALE_MEMBER_EPOCH);
    ck_assert_int_eq(consumers_commit(9, "a", revoking, 1), 0);
}
END_TEST

START_TEST(commit_of_earliest_is_returned)
{
    ck_assert_int_eq(consumers_commit_offset(9, "", -1, 0, -2), 0);
    ck_assert_int_eq(fetch(NULL, -1), -2);
}
END_TEST

START_TEST(offset_fetch_checks_the_member_epoch)
{
    int32_t first;

    consumer_join(&a);
    first = a.epoch;
    consumer_join(&a);
    consumers_commit(9, "a", a.epoch, 0);
    ck_assert_int_eq(fetch("a", a.epoch), 7);
    ck_assert_int_eq(fetch(NULL, -1), 7);
    ck_assert_int_eq(fetch("a", a.epoch + 1), -113);
    ck_assert_int_eq(fetch("a", first), -113);
    ck_assert_int_eq(fetch("nobody", a.epoch), -25);
}
END_TEST

START_TEST(old_epoch_commits_partitions_that_were_owned_ever_since)
{
    int32_t first, revoked;

    consumer_join(&a);
    first = a.epoch;
    consumer_join(&b);
    consumer_report(&a);
    revoked = a.epoch;
    ck_assert_int_eq(consumers_commit(9, "a", first, 3), 0); /* not yet released */
    consumer_report(&a);
    ck_assert_int_eq(consumers_commit_offset(9, "a", first, 3, 8), 113);
    consumer_leave(&b, -1);
    ck_assert_str_eq(consumer_report(&a), "t 0 1 2 3");
    if (_i == 1)
        consumers_restart_broker();
    ck_assert_int_eq(consumers_commit(9, "a", first, 0), 0);
    ck_assert_int_eq(consumers_commit(9, "a", first - 1, 0), 113);
    ck_assert_int_eq(consumers_commit(9, "a", first, 3), 113);
    ck_assert_int_eq(consumers_commit(9, "a", revoked, 3), 113);
    ck_assert_int_eq(consumers_commit(9, "a", a.epoch, 3), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, consumers_end);
    tcase_add_test(tc, commit_needs_version_9_and_a_fitting_epoch);
    tcase_add_test(tc, current_epoch_commits_a_released_partition);
    tcase_add_test(tc, commit_sent_during_a_revocation_is_stale_after_it);
    tcase_add_test(tc, commit_of_earliest_is_returned);
    tcase_add_test(tc, offset_fetch_checks_the_member_epoch);
    tcase_add_loop_test(tc, old_epoch_commits_partitions_that_were_owned_ever_since, 0,
                        2);
}
