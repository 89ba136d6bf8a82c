/* SPDX-License-Identifier: Apache-2.0
 *
 * At least once, in numbers: what is handed out is not done, and only what is done is
 * committed. */
#include "client/consumer/progress.h"
#include "proto/base/prng.h"
#include "client/consumer/past_reads.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static struct progress at(int64_t position, int64_t committed)
{
    struct progress p;

    progress_start(&p, position, committed);
    return p;
}

/* The program polls ten records and dies before it polls again: none of them may have
 * been committed. */
START_TEST(what_was_handed_out_is_not_done)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 110, 1);
    ck_assert_int_eq(p.at.offset, 110);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
    ck_assert_int_eq(progress_to_commit(&p, false), -1);
}
END_TEST

START_TEST(asking_for_more_says_that_it_is_done)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 110, 1);
    progress_finish(&p);
    ck_assert_int_eq(progress_to_commit(&p, true), 110);
    progress_hand_out(&p, 120, 1);
    ck_assert_int_eq(progress_to_commit(&p, true), 110);
}
END_TEST

START_TEST(an_ack_covers_the_record_and_those_before_it)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 110, 1);
    progress_ack(&p, 104);
    ck_assert_int_eq(progress_to_commit(&p, true), 105);
    progress_ack(&p, 102); /* said already */
    ck_assert_int_eq(progress_to_commit(&p, true), 105);
    progress_ack(&p, 109);
    ck_assert_int_eq(progress_to_commit(&p, true), 110);
}
END_TEST

START_TEST(an_ack_of_a_record_from_before_a_seek_says_nothing)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 110, 1);
    progress_seek(&p, 50);
    progress_ack(&p, 109);
    ck_assert_int_eq(progress_to_commit(&p, false), -1);
}
END_TEST

START_TEST(nothing_is_committed_twice)
{
    struct progress p = at(0, -1);

    progress_hand_out(&p, 10, 1);
    progress_finish(&p);
    progress_commit_begin(&p, 10);
    progress_commit_end(&p, 10, 1, true);
    ck_assert_int_eq(p.committed, 10);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
    ck_assert_int_eq(progress_to_commit(&p, false), -1);
}
END_TEST

START_TEST(a_commit_that_failed_is_due_again)
{
    struct progress p = at(0, -1);

    progress_hand_out(&p, 10, 1);
    progress_finish(&p);
    progress_commit_begin(&p, 10);
    progress_commit_end(&p, 10, 1, false);
    ck_assert_int_eq(progress_to_commit(&p, true), 10);
}
END_TEST

/* The program goes back to read something again. The clock must not take the group back
 * with it; the program may. */
START_TEST(an_automatic_commit_never_goes_back)
{
    struct progress p = at(100, 100);

    progress_seek(&p, 20);
    progress_hand_out(&p, 30, 1);
    progress_finish(&p);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
    ck_assert_int_eq(progress_to_commit(&p, false), 30);
    progress_hand_out(&p, 130, 1);
    progress_finish(&p);
    ck_assert_int_eq(progress_to_commit(&p, true), 130);
}
END_TEST

/* The program has just sent off 500 by its own hand. */
START_TEST(an_automatic_commit_does_not_fall_behind_one_on_its_way)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 110, 1);
    progress_finish(&p);
    progress_commit_begin(&p, 500);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
    progress_commit_end(&p, 500, 0, true);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
}
END_TEST

START_TEST(a_seek_alone_leaves_nothing_to_commit)
{
    struct progress p = at(100, -1);

    progress_seek(&p, 400);
    progress_finish(&p);
    ck_assert_int_eq(progress_to_commit(&p, false), -1);
}
END_TEST

static int64_t rewound(struct progress p, int32_t epoch, int64_t end)
{
    progress_rewind(&p, epoch, end, 0);
    return p.at.offset;
}

/* Read from 100 on: epoch 3 to 110, epoch 4 to 120. Another log may have the same up to
 * somewhere, or only what was there before. */
START_TEST(what_was_read_may_be_in_another_log_in_part)
{
    struct progress p = at(100, 100);

    progress_hand_out(&p, 105, 3);
    progress_hand_out(&p, 110, 3);
    progress_finish(&p);
    progress_hand_out(&p, 120, 4);
    progress_ack(&p, 114);
    ck_assert_int_eq(progress_epoch_at(&p, 120), 4);
    ck_assert_int_eq(progress_epoch_at(&p, 115), 4);
    ck_assert_int_eq(progress_epoch_at(&p, 90), 0);
    ck_assert_int_eq(rewound(p, 4, 117), 117);
    ck_assert_int_eq(rewound(p, 3, 104), 104);
    ck_assert_int_eq(rewound(p, 3, 130), 110);
    ck_assert_int_eq(rewound(p, 2, 130), 100);
}
END_TEST

START_TEST(a_commit_of_lost_records_keeps_their_epoch)
{
    struct progress p = at(0, -1);

    progress_hand_out(&p, 30, 1);
    ck_assert(progress_rewind(&p, 1, 20, 0));
    ck_assert_int_eq(progress_epoch_at(&p, 30), 1);
    ck_assert_int_eq(progress_to_commit(&p, true), 0); /* handed out is still not done */
}
END_TEST

START_TEST(a_start_position_is_committed_again_with_its_epoch)
{
    struct progress p = at(100, -1);

    progress_keep_position(&p);
    ck_assert_int_eq(progress_to_commit(&p, true), 100);
    progress_commit_end(&p, 100, -1, true);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
    progress_set_epoch(&p, 4);
    ck_assert_int_eq(progress_to_commit(&p, true), 100);
    progress_commit_end(&p, 100, 4, true);
    ck_assert_int_eq(progress_to_commit(&p, true), -1);
}
END_TEST

/* ---- a model of unclean elections ---- */

enum { REPLICAS = 3, ELECTIONS = 4 * READ_EPOCHS_MAX, WRITTEN_MAX = 5 };
enum { LOG_MAX = ELECTIONS * WRITTEN_MAX };

/* A record is known by its offset and its epoch. */
struct model_log {
    int32_t epochs[LOG_MAX];
    int64_t end;
};

/* One fetch as a broker answers it; false when there is nothing more to do. */
static bool model_fetch(struct progress *p, const struct model_log *log,
                        bool seen[LOG_MAX][ELECTIONS + 1])
{
    int64_t end = 0;

    while (end < log->end && log->epochs[end] <= p->at.epoch)
        end++;
    const int32_t found = end > 0 ? log->epochs[end - 1] : 0;

    if (p->at.offset > 0 && p->at.epoch > 0 &&
        (found != p->at.epoch || end < p->at.offset)) {
        progress_rewind(p, found, end, 0);
        return true;
    }
    ck_assert_int_le(p->at.offset, log->end);
    if (p->at.offset == log->end)
        return false;
    seen[p->at.offset][log->epochs[p->at.offset]] = true;
    progress_hand_out(p, p->at.offset + 1, log->epochs[p->at.offset]);
    progress_finish(p);
    return true;
}

/* Any replica leads next, with or without the last leader's log. The consumer is away for
 * some elections, and restarts from its commit. It sees every record of each leader. */
START_TEST(no_order_of_elections_makes_a_reader_skip)
{
    static bool seen[LOG_MAX][ELECTIONS + 1];

    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct model_log logs[REPLICAS] = {0}, *leader = logs;
        struct progress p = at(0, -1);
        struct prng random;

        prng_init(&random, seed);
        memset(seen, 0, sizeof seen);
        for (int32_t epoch = 1; epoch <= ELECTIONS; epoch++) {
            struct model_log *next = &logs[prng_below(&random, REPLICAS)];

            if (prng_below(&random, 2))
                *next = *leader;
            leader = next;
            for (uint64_t n = prng_below(&random, WRITTEN_MAX + 1); n > 0; n--)
                leader->epochs[leader->end++] = epoch;
            if (p.done >= 0 && prng_below(&random, 8) == 0)
                progress_resume(&p, p.done, progress_epoch_at(&p, p.done));
            if (prng_below(&random, 3) == 0)
                continue;
            for (int steps = 0; model_fetch(&p, leader, seen); steps++)
                ck_assert_int_lt(steps, 2 * LOG_MAX);
            for (int64_t i = 0; i < leader->end; i++)
                if (!seen[i][leader->epochs[i]])
                    ck_abort_msg("seed %d: offset %d was skipped", (int)seed, (int)i);
        }
    }
}
END_TEST

START_TEST(past_reads_keep_the_newest)
{
    struct map reads;
    int32_t n;
    const struct bytes key = {(const uint8_t *)&n, sizeof n};

    map_init(&reads);
    for (n = 0; n < PAST_READS_MAX; n++)
        past_reads_put(&reads, key, (struct past_read){.end = n});
    n = 0;
    past_reads_put(&reads, key, (struct past_read){.end = 7});
    n = PAST_READS_MAX;
    past_reads_put(&reads, key, (struct past_read){.end = n});
    ck_assert_uint_eq(reads.count, PAST_READS_MAX);
    n = 0;
    ck_assert_int_eq(past_reads_get(&reads, key)->end, 7);
    n = 1;
    ck_assert_ptr_null(past_reads_get(&reads, key));
    past_reads_release(&reads);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, past_reads_keep_the_newest);
    tcase_add_test(tc, a_commit_of_lost_records_keeps_their_epoch);
    tcase_add_test(tc, a_start_position_is_committed_again_with_its_epoch);
    tcase_add_test(tc, no_order_of_elections_makes_a_reader_skip);
    tcase_add_test(tc, what_was_handed_out_is_not_done);
    tcase_add_test(tc, what_was_read_may_be_in_another_log_in_part);
    tcase_add_test(tc, asking_for_more_says_that_it_is_done);
    tcase_add_test(tc, an_ack_covers_the_record_and_those_before_it);
    tcase_add_test(tc, an_ack_of_a_record_from_before_a_seek_says_nothing);
    tcase_add_test(tc, nothing_is_committed_twice);
    tcase_add_test(tc, a_commit_that_failed_is_due_again);
    tcase_add_test(tc, an_automatic_commit_never_goes_back);
    tcase_add_test(tc, an_automatic_commit_does_not_fall_behind_one_on_its_way);
    tcase_add_test(tc, a_seek_alone_leaves_nothing_to_commit);
}
