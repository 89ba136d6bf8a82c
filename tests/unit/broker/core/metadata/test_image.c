/* SPDX-License-Identifier: Apache-2.0
 *
 * The image is the fold over the metadata log: the same records make the same image, a
 * snapshot makes it again, and a record that cannot follow is damage. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"

#include "proto/rpc/metadata.pb-c.h"
#include "proto/rpc/optional_id.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct image image;
static char heard[1024];

static void begin(void)
{
    image_init(&image);
    heard[0] = '\0';
}

static void end(void)
{
    image_release(&image);
}

static void changed(void *ctx, enum image_change change, struct topic *topic,
                    int32_t partition, int64_t offset)
{
    static const char *const names[] = {"added",  "removed", "partition",
                                        "config", "trim",    "settings"};
    size_t len = strlen(heard);

    snprintf(heard + len, sizeof heard - len, "%s %s/%d %d\n", names[change],
             topic ? topic->name : "", partition, (int)offset);
}

static const struct image_watcher watcher = {changed, NULL};

static enum status apply(const Leat__Metadata__Record *r)
{
    uint8_t packed[512];
    size_t len = leat__metadata__record__pack(r, packed);

    return image_apply(&image, image.applied, (struct bytes){packed, len}, &watcher);
}

static uint8_t id_a[UUID_BYTES] = {0xa}, id_b[UUID_BYTES] = {0xb};

static enum status add_topic(uint8_t *id, const char *name)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Topic t = LEAT__METADATA__TOPIC__INIT;

    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, id};
    t.name = (char *)name;
    t.created_ms = 5;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC;
    r.topic = &t;
    return apply(&r);
}

static enum status add_partition(uint8_t *id, int32_t number, int32_t epoch)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Partition p = LEAT__METADATA__PARTITION__INIT;
    int32_t replicas[] = {1, 2, 3};

    p.topic_id = (ProtobufCBinaryData){UUID_BYTES, id};
    p.partition = number;
    p.replicas = replicas;
    p.n_replicas = 3;
    p.in_sync = replicas;
    p.n_in_sync = 2;
    p.leader = 1;
    p.leader_epoch = epoch;
    r.kind_case = LEAT__METADATA__RECORD__KIND_PARTITION;
    r.partition = &p;
    return apply(&r);
}

static enum status set_key(uint8_t *id, const char *key, const char *value)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__TopicConfig c = LEAT__METADATA__TOPIC_CONFIG__INIT;

    c.topic_id = (ProtobufCBinaryData){UUID_BYTES, id};
    c.key = (char *)key;
    c.value = (char *)value;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG;
    r.topic_config = &c;
    return apply(&r);
}

static enum status set_for_all(const char *key, const char *value)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ClusterSetting c = LEAT__METADATA__CLUSTER_SETTING__INIT;

    c.key = (char *)key;
    c.value = (char *)(value ? value : "");
    c.unset = value == NULL;
    r.kind_case = LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING;
    r.cluster_setting = &c;
    return apply(&r);
}

static enum status remove_topic(uint8_t *id)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__RemoveTopic t = LEAT__METADATA__REMOVE_TOPIC__INIT;

    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, id};
    r.kind_case = LEAT__METADATA__RECORD__KIND_REMOVE_TOPIC;
    r.remove_topic = &t;
    return apply(&r);
}

static enum status trim(uint8_t *id, int32_t number, int64_t offset)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Trim t = LEAT__METADATA__TRIM__INIT;

    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, id};
    t.partition = number;
    t.offset = offset;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TRIM;
    r.trim = &t;
    return apply(&r);
}

static enum status set_level(int level)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Level l = LEAT__METADATA__LEVEL__INIT;

    l.level = level;
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEVEL;
    r.level = &l;
    return apply(&r);
}

START_TEST(watcher_hears_every_change)
{
    struct topic *found;

    ck_assert(!add_topic(id_a, "orders"));
    ck_assert(!add_partition(id_a, 0, 0));
    ck_assert(!set_key(id_a, "retention.ms", "1d"));
    ck_assert(!add_partition(id_a, 1, 0));
    ck_assert(!add_partition(id_a, 0, 1));
    ck_assert(!trim(id_a, 1, 42));
    ck_assert(!remove_topic(id_a));
    ck_assert(!set_for_all("topics.max", "5"));
    ck_assert_str_eq(heard, "added orders/-1 0\n"
                            "partition orders/0 0\n"
                            "config orders/-1 0\n"
                            "partition orders/1 0\n"
                            "partition orders/0 0\n"
                            "trim orders/1 42\n"
                            "removed orders/-1 0\n"
                            "settings /-1 0\n");
    ck_assert_int_eq(image.applied, 8);
    ck_assert(image_find(&image, bytes_of("orders"), (struct bytes){0}, &found));
}
END_TEST

/* A topic deleted and created anew is not taken for the old one. */
START_TEST(topic_is_found_by_name_and_id)
{
    struct topic *found;

    ck_assert(!add_topic(id_a, "orders"));
    ck_assert(!image_find(&image, bytes_of("orders"), (struct bytes){0}, &found));
    ck_assert(!image_find(&image, bytes_of("orders"), (struct bytes){id_a, UUID_BYTES},
                          &found));
    ck_assert(
        image_find(&image, bytes_of("orders"), (struct bytes){id_b, UUID_BYTES}, &found));
    ck_assert(image_find(&image, bytes_of("orders"), (struct bytes){id_a, 3}, &found));
}
END_TEST

START_TEST(record_that_cannot_follow_is_damage)
{
    ck_assert(!add_topic(id_a, "orders"));
    ck_assert(!add_partition(id_a, 0, 3));

    ck_assert(add_topic(id_a, "other") == STATUS_CORRUPT);
    ck_assert(add_topic(id_b, "orders") == STATUS_CORRUPT);
    ck_assert(add_topic(id_b, "or/ders") == STATUS_CORRUPT);
    ck_assert(add_partition(id_b, 0, 0) == STATUS_CORRUPT);
    ck_assert(add_partition(id_a, 2, 0) == STATUS_CORRUPT);
    ck_assert(add_partition(id_a, -1, 0) == STATUS_CORRUPT);
    ck_assert(add_partition(id_a, 0, 2) == STATUS_CORRUPT);
    ck_assert(set_key(id_a, "no.such.key", "1") == STATUS_UNSUPPORTED_VERSION);
    ck_assert(remove_topic(id_b) == STATUS_CORRUPT);
    ck_assert(trim(id_a, 1, 0) == STATUS_CORRUPT);
    ck_assert(image_apply(&image, 9, bytes_of("\xff\xff\xff"), NULL) == STATUS_CORRUPT);
    ck_assert(image_apply(&image, 9, (struct bytes){0}, NULL) == STATUS_CORRUPT);
}
END_TEST

static void copy_record(void *to, struct bytes record)
{
    ck_assert(!image_apply(to, -1, record, NULL));
}

static void append_record(void *to, struct bytes record)
{
    write_bytes(to, record.data, record.len);
}

START_TEST(snapshot_makes_the_same_image)
{
    struct writer before = writer_growing(), after = writer_growing();
    const struct topic_config defaults = topic_config_fallback();
    struct image copy;
    char scratch[96];

    for (uint8_t t = 0; t < 40; t++) {
        uint8_t id[UUID_BYTES] = {t, 1};
        char name[16];

        snprintf(name, sizeof name, "topic-%d", t);
        ck_assert(!add_topic(id, name));
        for (int32_t p = 0; p <= t; p++)
            ck_assert(!add_partition(id, p, p));
        ck_assert(!set_key(id, "segment.bytes", "1M"));
        ck_assert(!set_key(id, "follower.replication.throttled.replicas", "0:1,0:2"));
        ck_assert(!set_key(id, "leader.replication.throttled.replicas", ""));
        if (t % 3 == 0)
            ck_assert(!remove_topic(id));
        heard[0] = '\0';
    }
    ck_assert(!set_for_all("topics.max", "5"));
    ck_assert(!set_for_all("retention.ms", "1d"));
    ck_assert(!set_for_all("topics.max", "6"));
    ck_assert(!set_for_all("retention.ms", NULL));
    ck_assert(!trim((uint8_t[UUID_BYTES]){1, 1}, 1, 77));
    ck_assert(!trim((uint8_t[UUID_BYTES]){1, 1}, 1, 70));
    image_init(&copy);
    image_snapshot(&image, copy_record, &copy);
    image_snapshot(&image, append_record, &before);
    image_snapshot(&copy, append_record, &after);
    ck_assert_uint_eq(before.len, after.len);
    ck_assert_mem_eq(before.data, after.data, before.len);
    ck_assert_int_eq(copy.partition_count, image.partition_count);
    ck_assert_int_eq(image_topic(&copy, bytes_of("topic-1"))->partitions[1].start, 77);
    ck_assert_uint_eq(copy.setting_count, 1);
    ck_assert_str_eq(copy.settings[0].value, "6");
    ck_assert_str_eq(topic_setting(image_topic(&copy, bytes_of("topic-1")), &defaults,
                                   TOPIC_KEY_FOLLOWER_THROTTLED, scratch),
                     "0:1,0:2");
    image_release(&copy);
    writer_release(&before);
    writer_release(&after);
}
END_TEST

static void count_record(void *to, struct bytes record)
{
    ++*(size_t *)to;
}

/* A cluster without the record is of the oldest level, and its snapshot has no word of
 * it: the release before would stop there. */
START_TEST(level_only_rises)
{
    struct image copy;
    size_t records = 0;

    ck_assert_int_eq(image.level, LEVEL_OLDEST);
    image_snapshot(&image, count_record, &records);
    ck_assert_uint_eq(records, 0);
    ck_assert(!set_level(2));
    ck_assert(!set_level(2));
    ck_assert(set_level(1) == STATUS_CORRUPT);
    ck_assert(set_level(LEVEL_NEWEST + 1) == STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(image.level, 2);
    image_init(&copy);
    image_snapshot(&image, copy_record, &copy);
    ck_assert_int_eq(copy.level, 2);
    image_release(&copy);
}
END_TEST

static const struct image_partition *lead_alone(int32_t leader, int32_t epoch,
                                                bool is_unclean)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Partition p = LEAT__METADATA__PARTITION__INIT;
    int32_t replicas[] = {1, 2, 3};

    p.topic_id = (ProtobufCBinaryData){UUID_BYTES, id_a};
    p.replicas = replicas;
    p.n_replicas = 3;
    p.in_sync = &leader;
    p.n_in_sync = 1;
    p.leader = leader;
    p.leader_epoch = epoch;
    p.recovering = is_unclean;
    r.kind_case = LEAT__METADATA__RECORD__KIND_PARTITION;
    r.partition = &p;
    ck_assert(!apply(&r));
    return &image_topic(&image, bytes_of("a"))->partitions[0];
}

START_TEST(nobody_was_recently_in_sync_after_an_unclean_election)
{
    ck_assert(!add_topic(id_a, "a"));
    ck_assert(!add_partition(id_a, 0, 1));
    ck_assert_int_eq(optional_id_decode(lead_alone(1, 1, false)->last_left), 2);
    ck_assert_int_eq(optional_id_decode(lead_alone(3, 2, true)->last_left), -1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, watcher_hears_every_change);
    tcase_add_test(tc, topic_is_found_by_name_and_id);
    tcase_add_test(tc, record_that_cannot_follow_is_damage);
    tcase_add_test(tc, snapshot_makes_the_same_image);
    tcase_add_test(tc, level_only_rises);
    tcase_add_test(tc, nobody_was_recently_in_sync_after_an_unclean_election);
}
