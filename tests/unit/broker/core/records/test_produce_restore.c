/* SPDX-License-Identifier: Apache-2.0
 *
 * Restored batches keep their offsets, and only topics that are being restored take them.
 */
#include "broker/core/records/produce_restore.h"
#include "proto/base/crc32c.h"
#include "proto/record/batch.h"
#include "storage/segment/damage.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <stdlib.h>
#include <string.h>

static struct fake_wire *w;
static struct writer batch;

static const char *run_and_read(void)
{
    fake_wire_run(w);
    return fake_wire_said(w);
}

static void begin(void)
{
    w = fake_wire_new(1);
    batch = writer_growing();
    ask_from(0);
    ask_create_with(w, "t", "restore.started.ms", "1");
    ask_create(w, "other", 1);
    run_and_read();
}

static void end(void)
{
    writer_release(&batch);
    fake_wire_free(w);
}

static void assert_says(const char *said, const char *part)
{
    ck_assert_msg(strstr(said, part) != NULL, "'%s' is not in: %s", part, said);
}

/* `records` records at `base`, in a batch that spans `span` offsets. */
static void make_batch(int64_t base, int32_t records, int32_t span, enum codec codec)
{
    batch.len = 0;
    ask_add_batch(&(struct ask_batch){.records = records > 0 ? records : 1,
                                      .bytes = 200,
                                      .time_ms = 1000,
                                      .codec = codec},
                  &batch);
    if (records == 0) {
        batch.len = BATCH_HEADER;
        store_u32(batch.data + BATCH_AT_LENGTH, BATCH_HEADER - BATCH_LENGTH_OVERHEAD);
        store_u32(batch.data + BATCH_AT_COUNT, 0);
    }
    store_u32(batch.data + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)(span - 1));
    batch_stamp(batch.data, base, 0);
}

static const char *send_unchanged(const char *topic)
{
    Leat__ProducePartition row = LEAT__PRODUCE_PARTITION__INIT, *rows = &row;
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics = &t;
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;

    row.batch_bytes = (uint32_t)batch.len;
    t.name = (char *)topic;
    t.partitions = &rows;
    t.n_partitions = 1;
    q.acks = -1;
    q.restore = true;
    q.topics = &topics;
    q.n_topics = 1;
    fake_wire_ask(w, 0, RPC_PRODUCE, &q.base, (struct bytes){batch.data, batch.len});
    return run_and_read();
}

/* With a correct checksum. */
static const char *send_batch(const char *topic)
{
    store_u32(batch.data + BATCH_AT_CRC, crc32c(0, batch.data + BATCH_AT_ATTRIBUTES,
                                                batch.len - BATCH_AT_ATTRIBUTES));
    return send_unchanged(topic);
}

static const char *list_offset(int64_t time)
{
    ask_list(w, "t", 0, time);
    return run_and_read();
}

START_TEST(batches_keep_their_offsets)
{
    make_batch(0, 0, 1000, CODEC_NONE);
    assert_says(send_batch("t"), "partitions={}}");
    make_batch(1000, 2, 5, CODEC_NONE);
    assert_says(send_batch("t"), "partitions={base_offset=1000}");
    make_batch(1005, 3, 4, CODEC_LZ4);
    assert_says(send_batch("t"), "partitions={base_offset=1005}");
    assert_says(list_offset(-1), "high_watermark=1009");
}
END_TEST

START_TEST(a_retry_is_stored_once_and_answered_when_the_first_is_safe)
{
    fake_media_mood(fake_wire_media(w))->held = true;
    make_batch(0, 2, 2, CODEC_NONE);
    ck_assert_str_eq(send_batch("t"), "");
    ck_assert_str_eq(send_batch("t"), "");
    fake_media_mood(fake_wire_media(w))->held = false;
    ck_assert_str_eq(run_and_read(), "produce#3: topics={name='t' partitions={}}\n"
                                     "produce#4: topics={name='t' partitions={}}\n");
    assert_says(list_offset(-1), "high_watermark=2");
}
END_TEST

START_TEST(a_batch_must_begin_at_the_end_of_the_log)
{
    make_batch(0, 2, 2, CODEC_NONE);
    send_batch("t");
    make_batch(3, 1, 1, CODEC_NONE);
    assert_says(send_batch("t"), "does not begin at the end of the log");
    make_batch(1, 2, 2, CODEC_NONE);
    assert_says(send_batch("t"), "does not begin at the end of the log");
    assert_says(list_offset(-1), "high_watermark=2");
}
END_TEST

START_TEST(timestamps_are_kept_and_the_header_is_corrected)
{
    ask_alter(w, "t", 0, "message.timestamp.type", "LogAppendTime");
    run_and_read();
    make_batch(0, 2, 2, CODEC_NONE);
    store_u64(batch.data + BATCH_AT_MAX_TIMESTAMP, 5);
    send_batch("t");
    make_batch(2, 1, 1, CODEC_NONE);
    store_u16(batch.data + BATCH_AT_ATTRIBUTES, BATCH_LOG_APPEND_TIME);
    store_u64(batch.data + BATCH_AT_MAX_TIMESTAMP, 7000);
    send_batch("t");
    assert_says(list_offset(1001), "offset=1 timestamp_ms=1001");
    assert_says(list_offset(1002), "offset=2 timestamp_ms=7000");
}
END_TEST

START_TEST(a_topic_takes_either_a_restore_or_clients)
{
    make_batch(0, 1, 1, CODEC_NONE);
    assert_says(send_batch("other"), "is not being restored");
    ask_produce_to(w, "t", 0, 1);
    assert_says(run_and_read(), "'leat restore' has not completed this topic");
    send_batch("t");
    ask_fetch_from(w, "t", 0, 0);
    assert_says(run_and_read(), "error=POLICY_VIOLATION");
    ask_alter(w, "t", 0, "restore.started.ms", NULL);
    run_and_read();
    assert_says(send_batch("t"), "is not being restored");
    ask_produce_to(w, "t", 0, 1);
    assert_says(run_and_read(), "partitions={base_offset=1}");
    ask_fetch_from(w, "t", 0, 0);
    assert_says(run_and_read(), "high_watermark=2");
}
END_TEST

START_TEST(malformed_batches_are_refused)
{
    static const struct {
        int32_t records;
        size_t at;
        uint8_t value;
        const char *error;
    } rows[] = {
        {1, BATCH_AT_MAGIC, 1, "UNSUPPORTED_FORMAT"},
        {1, BATCH_AT_BASE_OFFSET, 0x80, "INVALID_RECORD"},
        {1, BATCH_AT_BASE_OFFSET, 0x7F, "INVALID_RECORD"},
        {0, BATCH_AT_LAST_OFFSET_DELTA, 0x80, "INVALID_RECORD"},
        {1, BATCH_AT_COUNT + 3, 2, "INVALID_RECORD"},
        {1, BATCH_AT_PRODUCER_ID, 0, "INVALID_RECORD"},
        {1, BATCH_AT_ATTRIBUTES + 1, BATCH_CONTROL, "INVALID_RECORD"},
        {1, BATCH_AT_ATTRIBUTES + 1, BATCH_CODEC_MASK, "UNSUPPORTED_COMPRESSION"},
        {1, BATCH_HEADER, 2, "INVALID_RECORD"}, /* the first record's length */
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        make_batch(0, rows[i].records, 1, CODEC_NONE);
        batch.data[rows[i].at] = rows[i].value;
        assert_says(send_batch("t"), rows[i].error);
    }
    make_batch(0, 0, 1, CODEC_NONE);
    assert_says(send_unchanged("t"), "CORRUPT_MESSAGE");
    damage_fill(batch.data, 0, 1, 0);
    assert_says(send_batch("t"), "INVALID_RECORD");
    make_batch(0, 1, 1, CODEC_NONE);
    assert_says(send_batch("t"), "partitions={}}");
    assert_says(list_offset(-1), "high_watermark=1");
}
END_TEST

START_TEST(a_batch_that_storage_could_not_read_is_refused)
{
    uint8_t *data = calloc(1, DAMAGE_BATCH_MAX + 1);
    struct batch b;

    ck_assert_ptr_nonnull(data);
    make_batch(0, 1, 1, CODEC_NONE);
    memcpy(data, batch.data, batch.len);
    store_u32(data + BATCH_AT_LENGTH, DAMAGE_BATCH_MAX + 1 - BATCH_LENGTH_OVERHEAD);
    ck_assert_int_eq(
        restore_verify_header((struct bytes){data, DAMAGE_BATCH_MAX + 1}, &b),
        STATUS_INVALID_RECORD);
    free(data);
}
END_TEST

START_TEST(the_last_record_is_found_before_empty_batches)
{
    Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;
    Leat__ListOffsetsTopic t = LEAT__LIST_OFFSETS_TOPIC__INIT, *topics[] = {&t};
    Leat__ListOffsetsPartition p = LEAT__LIST_OFFSETS_PARTITION__INIT, *list[] = {&p};

    p.timestamp_ms = -1;
    t.name = "t";
    t.partitions = list;
    t.n_partitions = q.n_topics = 1;
    q.topics = topics;
    q.after_last_record = true;
    for (int offset = 0; offset <= 65; offset++) { /* at most 64 are skipped */
        make_batch(offset, offset == 0, 1, CODEC_NONE);
        send_batch("t");
        fake_media_mood(fake_wire_media(w))->cold = offset % 2;
        fake_wire_ask(w, 0, RPC_LIST_OFFSETS, &q.base, (struct bytes){0});
        assert_says(run_and_read(), offset < 65 ? "{offset=1 " : "{offset=2 ");
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, batches_keep_their_offsets);
    tcase_add_test(tc, a_retry_is_stored_once_and_answered_when_the_first_is_safe);
    tcase_add_test(tc, a_batch_must_begin_at_the_end_of_the_log);
    tcase_add_test(tc, timestamps_are_kept_and_the_header_is_corrected);
    tcase_add_test(tc, a_topic_takes_either_a_restore_or_clients);
    tcase_add_test(tc, malformed_batches_are_refused);
    tcase_add_test(tc, a_batch_that_storage_could_not_read_is_refused);
    tcase_add_test(tc, the_last_record_is_found_before_empty_batches);
}
