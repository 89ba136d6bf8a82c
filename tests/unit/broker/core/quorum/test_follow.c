/* SPDX-License-Identifier: Apache-2.0
 *
 * A follower of the metadata log whose leader sends damaged or contradictory answers, or
 * changes in the middle of a snapshot's transfer. */
#include "tests/unit/broker/core/quorum/scripted.h"

#include "broker/core/quorum/records.h"
#include "proto/base/crc32c.h"
#include "proto/record/compress.h"
#include "tests/support/suite.h"

#include <string.h>

#undef fail /* check's macro hides the quorum's function */

static const struct bytes no_bytes;
static struct scripted *s;

static void setup(void)
{
    s = scripted_new(3);
    scripted_follow(s, 2, 2);
}

static void teardown(void)
{
    scripted_free(s);
}

static int64_t follower_end(void)
{
    return log_end(quorum_log(s->quorum));
}

static Leat__QuorumFetchResponse fetch_response(void)
{
    Leat__QuorumFetchResponse a = LEAT__QUORUM_FETCH_RESPONSE__INIT;

    a.diverging_end = a.high_watermark = -1;
    return a;
}

static void reply_batches(struct bytes batches, int64_t high_watermark)
{
    Leat__QuorumFetchResponse a = fetch_response();

    a.high_watermark = high_watermark;
    scripted_reply(s, RPC_QUORUM_FETCH, &a.base, batches);
}

/* Appends a record and waits for the next fetch, which says that it is durable. */
static void replicate(int32_t epoch, struct bytes record, int64_t high_watermark)
{
    reply_batches(scripted_batch(s, follower_end(), epoch, record), high_watermark);
    scripted_await(s, RPC_QUORUM_FETCH);
}

static void reply_diverging(int32_t epoch, int64_t end)
{
    Leat__QuorumFetchResponse a = fetch_response();

    a.diverging_epoch = epoch;
    a.diverging_end = end;
    scripted_reply(s, RPC_QUORUM_FETCH, &a.base, no_bytes);
}

static void reply_snapshot_offset(int64_t offset)
{
    Leat__QuorumFetchResponse a = fetch_response();

    a.snapshot_offset = offset;
    scripted_reply(s, RPC_QUORUM_FETCH, &a.base, no_bytes);
}

/* The follower backs off, then fetches from `offset`. */
static void expect_fetch_after_backoff(int64_t offset)
{
    const Leat__QuorumFetchRequest *f;

    scripted_run_ms(s, 10);
    ck_assert(!s->quorum->fetching);
    ck_assert_ptr_null(s->quorum->download);
    f = scripted_await(s, RPC_QUORUM_FETCH);
    ck_assert_int_eq(f->offset, offset);
    ck_assert_int_eq(follower_end(), offset);
    ck_assert_uint_eq(s->failures, 0);
}

/* ---- batches ---------------------------------------------------------------------- */

enum damage {
    TRUNCATED,
    WRONG_CHECKSUM,
    GAP,
    OVERLAP,
    FUTURE_EPOCH,
    EARLIER_EPOCH,
    NOT_DECOMPRESSIBLE,
    MALFORMED_RECORD,
    DAMAGES
};

static struct bytes damaged_batch(enum damage damage)
{
    struct bytes batch = scripted_batch(s, 1, 2, scripted_leader_record(s, 2));
    uint8_t *data = (uint8_t *)batch.data;

    switch (damage) {
    case TRUNCATED: batch.len--; return batch;
    case WRONG_CHECKSUM: data[batch.len - 2] ^= 1; return batch;
    case GAP: batch_stamp(data, 2, 2); break;
    case OVERLAP: batch_stamp(data, 0, 2); break;
    case FUTURE_EPOCH: batch_stamp(data, 1, 3); break;
    case EARLIER_EPOCH: batch_stamp(data, 1, 1); break;
    case NOT_DECOMPRESSIBLE: store_u16(data + BATCH_AT_ATTRIBUTES, CODEC_GZIP); break;
    case MALFORMED_RECORD: data[BATCH_HEADER] = 0x7e; break;
    case DAMAGES: ck_abort();
    }
    store_u32(data + BATCH_AT_CRC,
              crc32c(0, data + BATCH_AT_ATTRIBUTES, batch.len - BATCH_AT_ATTRIBUTES));
    return batch;
}

START_TEST(a_bad_batch_is_not_appended_and_its_watermark_is_ignored)
{
    replicate(2, scripted_leader_record(s, 2), -1);
    reply_batches(damaged_batch((enum damage)_i), 2);
    ck_assert(scripted_logged(s, "do not continue this broker's log"));
    expect_fetch_after_backoff(1);
    ck_assert_int_eq(quorum_high_watermark(s->quorum), -1);
    replicate(2, scripted_leader_record(s, 2), 2);
    ck_assert_int_eq(s->image.applied, 2);
}
END_TEST

START_TEST(an_undecodable_answer_counts_as_a_failed_fetch)
{
    scripted_reply_packed(s, RPC_QUORUM_FETCH, bytes_of("\x0a\x7f"),
                          scripted_batch(s, 0, 2, scripted_leader_record(s, 2)));
    expect_fetch_after_backoff(0);
}
END_TEST

START_TEST(nothing_is_applied_after_a_record_that_contradicts_the_image)
{
    replicate(2, bytes_of("\x42\x02\x08\x09"), -1); /* removes the unknown broker 9 */
    replicate(2, scripted_level_record(s, 2), -1);
    reply_batches(no_bytes, 2);
    ck_assert_uint_eq(s->failures, 1);
    ck_assert_int_eq(machine_applied(s->quorum->machine), 0);
    ck_assert_int_eq(s->image.level, 1);
}
END_TEST

/* The vote file fails while a record is on its way to the disk. */
START_TEST(a_failed_member_commits_nothing)
{
    scripted_await(s, RPC_QUORUM_FETCH);
    simdisk_hold(s->sim, DISK_WRITE, "", 100);
    reply_batches(scripted_batch(s, 0, 2, scripted_level_record(s, 2)), 1);
    fail(s->quorum, STATUS_IO, "first");
    fail(s->quorum, STATUS_IO, "second");
    simdisk_release(s->sim);
    scripted_run_ms(s, 50);
    ck_assert_int_eq(log_durable(quorum_log(s->quorum)), 1);
    ck_assert_int_eq(quorum_high_watermark(s->quorum), 0);
    ck_assert_int_eq(s->image.level, 1);
    ck_assert_uint_eq(s->failures, 1);
}
END_TEST

/* ---- truncation ------------------------------------------------------------------- */

START_TEST(a_log_of_unknown_epochs_is_truncated_whole)
{
    replicate(2, scripted_leader_record(s, 2), -1);
    reply_diverging(1, 5);
    ck_assert_int_eq(follower_end(), 0);
    ck_assert(scripted_logged(s, "truncated the metadata log from offset 1 to 0"));
}
END_TEST

START_TEST(applied_records_are_never_truncated)
{
    replicate(2, scripted_leader_record(s, 2), -1);
    replicate(2, scripted_leader_record(s, 2), 2);
    reply_diverging(2, 1);
    ck_assert_uint_eq(s->conflicts, 1);
    ck_assert_int_eq(follower_end(), 2);
}
END_TEST

START_TEST(a_truncation_that_would_remove_nothing_backs_off)
{
    replicate(2, scripted_leader_record(s, 2), -1);
    reply_diverging(2, 1);
    expect_fetch_after_backoff(1);
}
END_TEST

/* After a restart the whole log is pending, also what was committed long ago. */
START_TEST(truncating_a_level_restores_the_pending_level_before_it)
{
    replicate(2, scripted_level_record(s, 2), -1);
    replicate(2, scripted_level_record(s, 3), -1);
    ck_assert(level_is_old(s->quorum, 2));
    reply_diverging(2, 1);
    ck_assert(!level_is_old(s->quorum, 2));
    ck_assert(level_is_old(s->quorum, 1));
    reply_diverging(2, 0);
    ck_assert(!level_is_old(s->quorum, 1));
}
END_TEST

START_TEST(truncating_a_set_of_voters_restores_the_set_before_it)
{
    const struct voter set[] = {scripted_voter(1), scripted_voter(2), scripted_voter(4)};
    struct writer record = writer_growing();

    voters_pack(&record, set, 3);
    replicate(2, scripted_keep(s, &record), -1);
    ck_assert(quorum_is_voter(s->quorum, 4) && !quorum_is_voter(s->quorum, 3));
    reply_diverging(2, 0);
    ck_assert(quorum_is_voter(s->quorum, 3) && !quorum_is_voter(s->quorum, 4));
}
END_TEST

/* ---- snapshots -------------------------------------------------------------------- */

enum { SNAPSHOT_OFFSET = 50, FIRST_PIECE = 10 };

static struct bytes snapshot_file(void)
{
    struct writer file = writer_growing();

    snapshot_begin(&file, SNAPSHOT_OFFSET, 2);
    snapshot_add(&file, scripted_level_record(s, 2));
    snapshot_finish(&file);
    return scripted_keep(s, &file);
}

static void reply_piece(int64_t offset, size_t size, struct bytes piece)
{
    Leat__FetchSnapshotResponse a = LEAT__FETCH_SNAPSHOT_RESPONSE__INIT;

    a.offset = offset;
    a.epoch = 2;
    a.size = size;
    scripted_reply(s, RPC_FETCH_SNAPSHOT, &a.base, piece);
}

/* Returns the part of the file that is still to be sent. */
static struct bytes download_first_piece(void)
{
    const struct bytes file = snapshot_file();

    reply_snapshot_offset(SNAPSHOT_OFFSET);
    reply_piece(SNAPSHOT_OFFSET, file.len, (struct bytes){file.data, FIRST_PIECE});
    return (struct bytes){file.data + FIRST_PIECE, file.len - FIRST_PIECE};
}

static void download_whole(void)
{
    const struct bytes rest = download_first_piece();

    reply_piece(SNAPSHOT_OFFSET, FIRST_PIECE + rest.len, rest);
}

static void expect_installed(void)
{
    scripted_run_ms(s, 50);
    ck_assert_uint_eq(s->snapshots_installed, 1);
    ck_assert_int_eq(s->image.level, 2);
    ck_assert_int_eq(log_start(quorum_log(s->quorum)), SNAPSHOT_OFFSET);
    ck_assert_int_eq(follower_end(), SNAPSHOT_OFFSET);
}

START_TEST(a_snapshot_of_what_is_applied_is_not_fetched)
{
    replicate(2, scripted_leader_record(s, 2), 1);
    replicate(2, scripted_leader_record(s, 2), 1);
    reply_snapshot_offset(1);
    expect_fetch_after_backoff(2);
    ck_assert_ptr_null(scripted_asked(s, RPC_FETCH_SNAPSHOT));
}
END_TEST

START_TEST(a_piece_that_does_not_fit_restarts_the_download)
{
    const struct bytes rest = download_first_piece();
    const size_t size = FIRST_PIECE + rest.len;

    if (_i == 0)
        reply_piece(SNAPSHOT_OFFSET + 1, size, rest);
    else if (_i == 1)
        reply_piece(SNAPSHOT_OFFSET, size + 1, rest);
    else
        reply_piece(SNAPSHOT_OFFSET, size, _i == 2 ? no_bytes : snapshot_file());
    expect_fetch_after_backoff(0);
    download_whole();
    expect_installed();
}
END_TEST

START_TEST(a_snapshot_with_a_wrong_checksum_changes_nothing)
{
    struct bytes rest;

    replicate(2, scripted_leader_record(s, 2), 1);
    rest = download_first_piece();
    ((uint8_t *)rest.data)[rest.len - 1] ^= 1;
    reply_piece(SNAPSHOT_OFFSET, FIRST_PIECE + rest.len, rest);
    ck_assert(scripted_logged(s, "could not be installed"));
    expect_fetch_after_backoff(1);
    ck_assert_uint_eq(s->snapshots_installed, 0);
    download_whole();
    expect_installed();
}
END_TEST

START_TEST(a_new_leader_ends_the_download_and_late_pieces_are_ignored)
{
    const struct bytes rest = download_first_piece();

    scripted_follow(s, 3, 3);
    ck_assert_ptr_null(s->quorum->download);
    reply_piece(SNAPSHOT_OFFSET, FIRST_PIECE + rest.len, rest);
    scripted_run_ms(s, 50);
    ck_assert_uint_eq(s->snapshots_installed, 0);
    download_whole();
    expect_installed();
}
END_TEST

START_TEST(a_silent_leader_ends_the_download_and_the_follower_stands)
{
    download_first_piece();
    scripted_await(s, RPC_VOTE);
    ck_assert_ptr_null(s->quorum->download);
}
END_TEST

START_TEST(a_member_neither_serves_nor_votes_while_it_installs)
{
    Leat__FetchSnapshotRequest f = LEAT__FETCH_SNAPSHOT_REQUEST__INIT;
    const struct raft_vote vote = {
        .epoch = 3, .candidate = scripted_key(3), .last_epoch = 1, .last_offset = 1};
    const struct request *r;

    download_whole();
    ck_assert(is_installing(s->quorum));
    r = scripted_ask(s, 3, RPC_FETCH_SNAPSHOT, &f.base);
    ck_assert_int_eq(r->status, STATUS_OFFSET_OUT_OF_RANGE);
    ck_assert_str_eq(r->message, "a newer snapshot is on its way");
    ck_assert(!raft_vote(&s->quorum->raft, &vote, s->now));
    expect_installed();
}
END_TEST

START_TEST(a_stop_completes_the_installation)
{
    char why[256];

    download_whole();
    ck_assert_uint_eq(s->snapshots_installed, 0);
    quorum_stop(s->quorum, s->now);
    ck_assert_uint_eq(s->snapshots_installed, 1);
    scripted_stop(s);
    ck_assert_int_eq(scripted_start(s, why), STATUS_OK);
    expect_installed();
}
END_TEST

/* The broker must report the failure and stop in order, not abort. */
START_TEST(a_failure_during_the_installation_leaves_a_whole_image)
{
    download_whole();
    ck_assert(is_installing(s->quorum));
    fail(s->quorum, STATUS_IO, "quorum-state cannot be written");
    expect_installed();
    ck_assert_uint_eq(s->failures, 1);
}
END_TEST

/* ---- the quorum's own records ----------------------------------------------------- */

START_TEST(malformed_records_name_no_voters_and_no_level)
{
    struct voter set[RAFT_VOTERS_MAX] = {scripted_voter(1), scripted_voter(2)};
    struct writer good = writer_growing(), bad = writer_growing();
    struct bytes level = scripted_level_record(s, 2), voters;

    voters_pack(&good, set, 2);
    voters = scripted_keep(s, &good);
    set[1].directory = (struct uuid){0};
    voters_pack(&bad, set, 2);
    ck_assert_uint_eq(voters_unpack(scripted_keep(s, &bad), set), 0);
    ck_assert_uint_eq(voters_unpack(voters, set), 2);
    ck_assert_int_eq(level_unpack(level), 2);
    voters.len--;
    level.len--;
    ck_assert_uint_eq(voters_unpack(voters, set), 0);
    ck_assert_int_eq(level_unpack(level), 0);
}
END_TEST

START_TEST(a_level_of_a_later_release_stops_the_member_with_advice)
{
    reply_batches(scripted_batch(s, 0, 2, scripted_level_record(s, 99)), 1);
    scripted_run_ms(s, 50);
    ck_assert_uint_eq(s->failures, 1);
    ck_assert(scripted_logged(s, "the cluster has feature level 99"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, a_bad_batch_is_not_appended_and_its_watermark_is_ignored, 0,
                        DAMAGES);
    tcase_add_loop_test(tc, a_piece_that_does_not_fit_restarts_the_download, 0, 4);
    tcase_add_test(tc, an_undecodable_answer_counts_as_a_failed_fetch);
    tcase_add_test(tc, nothing_is_applied_after_a_record_that_contradicts_the_image);
    tcase_add_test(tc, a_failed_member_commits_nothing);
    tcase_add_test(tc, a_log_of_unknown_epochs_is_truncated_whole);
    tcase_add_test(tc, applied_records_are_never_truncated);
    tcase_add_test(tc, a_truncation_that_would_remove_nothing_backs_off);
    tcase_add_test(tc, truncating_a_level_restores_the_pending_level_before_it);
    tcase_add_test(tc, a_snapshot_of_what_is_applied_is_not_fetched);
    tcase_add_test(tc, a_snapshot_with_a_wrong_checksum_changes_nothing);
    tcase_add_test(tc, a_new_leader_ends_the_download_and_late_pieces_are_ignored);
    tcase_add_test(tc, a_silent_leader_ends_the_download_and_the_follower_stands);
    tcase_add_test(tc, a_member_neither_serves_nor_votes_while_it_installs);
    tcase_add_test(tc, a_stop_completes_the_installation);
    tcase_add_test(tc, a_failure_during_the_installation_leaves_a_whole_image);
    tcase_add_test(tc, malformed_records_name_no_voters_and_no_level);
    tcase_add_test(tc, truncating_a_set_of_voters_restores_the_set_before_it);
    tcase_add_test(tc, a_level_of_a_later_release_stops_the_member_with_advice);
}
