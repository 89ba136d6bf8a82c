/* SPDX-License-Identifier: Apache-2.0
 *
 * The metadata log and the groups' log, record after record, each behind its length in
 * two bytes. The first byte says which log. Whatever could be applied can be told as a
 * snapshot, and that makes the same again. Between them: what Kafka's consumers tell each
 * other. */
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/group/state/group.h"
#include "broker/core/group/state/records.h"
#include "broker/core/metadata/image.h"
#include "broker/core/quorum/records.h"
#include "proto/base/check.h"
#include "proto/rpc/codec.h"
#include "proto/rpc/group.pb-c.h"
#include "proto/rpc/metadata.pb-c.h"
#include "tests/fuzz/fuzz.h"

enum { METADATA, GROUPS, CONSUMER, KINDS };

static struct bytes next_record(struct reader *r)
{
    return read_bytes(r, read_u16(r));
}

static void emit(void *to, struct bytes record)
{
    CHECK(record.len <= UINT16_MAX);
    write_u16(to, (uint16_t)record.len);
    write_bytes(to, record.data, record.len);
}

/* `all`: it is a snapshot, whose records have no offsets. */
static void load_image(struct image *image, struct reader r, bool all)
{
    struct voter voters[RAFT_VOTERS_MAX];
    struct bytes record;

    for (int64_t offset = 0; reader_left(&r) > 0; offset++) {
        enum status st;

        record = next_record(&r);
        if (r.failed)
            return;
        st = image_apply(image, all ? -1 : offset, record, NULL);
        CHECK(!all || !st);
        voters_unpack(record, voters);
    }
}

static void load_groups(struct groups *gs, struct reader r, bool all)
{
    while (reader_left(&r) > 0) {
        struct bytes record = next_record(&r);

        if (r.failed)
            return;
        CHECK(groups_apply(gs, record) == STATUS_OK || !all);
    }
}

static void assert_same(const struct writer *a, const struct writer *b)
{
    CHECK(bytes_equal((struct bytes){a->data, a->len}, (struct bytes){b->data, b->len}));
}

static void try_metadata(struct reader r)
{
    struct writer first = writer_growing(), second = writer_growing();
    struct image image, again;

    image_init(&image);
    image_init(&again);
    load_image(&image, r, false);
    image_snapshot(&image, emit, &first);
    load_image(&again, reader_of(first.data, first.len), true);
    image_snapshot(&again, emit, &second);
    assert_same(&first, &second);
    image_release(&image);
    image_release(&again);
    writer_release(&first);
    writer_release(&second);
}

/* The pages of an export are the whole of it. Exported records hold any bytes, so a page
 * may be refused, also one that begins in the middle of a record. */
static void try_export(const struct split *s, int32_t partition)
{
    const size_t len = s->exports[partition].len;
    struct groups imported;
    struct bytes page;
    size_t at = 0;

    groups_init(&imported);
    for (; at < len && split_export_page(s, partition, at, 64, &page); at += page.len) {
        struct reader in = reader_of(page.data, page.len);

        CHECK(page.len > 0 && page.len <= len - at);
        while (reader_left(&in) > 0) {
            const struct bytes record = read_bytes(&in, read_u32(&in));

            CHECK(!in.failed);
            if (groups_apply(&imported, record))
                break;
        }
    }
    if (split_export_page(s, partition, len / 2, 64, &page))
        CHECK(page.len <= len - len / 2);
    CHECK(!split_export_page(s, partition, len + 1, 64, &page));
    groups_release(&imported);
}

static void try_groups(struct reader r)
{
    struct writer first = writer_growing(), second = writer_growing();
    struct groups gs, again;

    groups_init(&gs);
    groups_init(&again);
    load_groups(&gs, r, false);
    groups_snapshot(&gs, emit, &first);
    load_groups(&again, reader_of(first.data, first.len), true);
    groups_snapshot(&again, emit, &second);
    assert_same(&first, &second);
    for (int32_t i = 1; i < INTERNAL_PARTITIONS; i++)
        try_export(&gs.split, i);
    groups_release(&gs);
    groups_release(&again);
    writer_release(&first);
    writer_release(&second);
}

static void try_consumer(struct reader r)
{
    struct bytes all = {r.at, reader_left(&r)};
    struct consumer_list lists[] = {consumer_subscription(all), consumer_assignment(all),
                                    consumer_owned(all)};
    struct consumer_topic topic;

    CHECK(!consumer_has_user_data(all) || all.len > 0);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        while (consumer_next(&lists[i], &topic)) {
            CHECK(topic.name.len <= all.len && topic.partitions.len <= all.len);
            CHECK(topic.partitions.len % 4 == 0);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[KINDS])(struct reader r) = {
        [METADATA] = try_metadata, [GROUPS] = try_groups, [CONSUMER] = try_consumer};

    if (size > 0)
        tries[data[0] % KINDS](reader_of(data + 1, size - 1));
    return 0;
}

/* ---- seeds: short histories ---- */

static void put(struct writer *out, const ProtobufCMessage *m)
{
    struct writer w = writer_growing();

    rpc_pack(m, &w);
    emit(out, (struct bytes){w.data, w.len});
    writer_release(&w);
}

static void put_metadata(struct writer *out, int kind, void *message)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;

    r.kind_case = (Leat__Metadata__Record__KindCase)kind;
    r.topic = message; /* of a union, all of whose members are pointers */
    put(out, &r.base);
}

static void seed_metadata(struct writer *out, bool with_end)
{
    static uint8_t id[UUID_BYTES] = {1};
    static int32_t replicas[] = {1, 2};
    char name[] = "orders", key[] = "retention.ms", value[] = "7d", host[] = "host";
    const ProtobufCBinaryData topic_id = {sizeof id, id};
    Leat__Metadata__Topic topic = LEAT__METADATA__TOPIC__INIT;
    Leat__Metadata__Partition partition = LEAT__METADATA__PARTITION__INIT;
    Leat__Metadata__TopicConfig config = LEAT__METADATA__TOPIC_CONFIG__INIT;
    Leat__Metadata__ClusterSetting setting = LEAT__METADATA__CLUSTER_SETTING__INIT;
    Leat__Metadata__Broker broker = LEAT__METADATA__BROKER__INIT;
    Leat__Metadata__BrokerState state = LEAT__METADATA__BROKER_STATE__INIT;
    Leat__Metadata__Trim trim = LEAT__METADATA__TRIM__INIT;
    Leat__Metadata__ProducerIds ids = LEAT__METADATA__PRODUCER_IDS__INIT;
    Leat__Metadata__LeaderChange change = LEAT__METADATA__LEADER_CHANGE__INIT;
    Leat__Metadata__RemoveTopic removal = LEAT__METADATA__REMOVE_TOPIC__INIT;
    Leat__Metadata__GroupSetting of_group = LEAT__METADATA__GROUP_SETTING__INIT;

    change.leader_id = change.epoch = 1;
    broker.node_id = state.node_id = 1;
    broker.incarnation = broker.directory_id = topic_id;
    broker.host = host;
    broker.port = 9092;
    state.state = LEAT__METADATA__BROKER_STATE__STATE__ACTIVE;
    topic.topic_id = partition.topic_id = config.topic_id = trim.topic_id =
        removal.topic_id = topic_id;
    topic.name = name;
    partition.replicas = partition.in_sync = replicas;
    partition.n_replicas = partition.n_in_sync = 2;
    partition.leader = partition.leader_epoch = partition.partition_epoch = 1;
    config.key = setting.key = key;
    config.value = setting.value = value;
    trim.offset = 100;
    ids.next = 1000;
    of_group.group = name;
    of_group.key = (char *)"consumer.session.timeout.ms";
    of_group.value = 9000;
    put_metadata(out, LEAT__METADATA__RECORD__KIND_LEADER_CHANGE, &change);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_BROKER, &broker);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_BROKER_STATE, &state);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_TOPIC, &topic);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_PARTITION, &partition);
    partition.partition++;
    put_metadata(out, LEAT__METADATA__RECORD__KIND_PARTITION, &partition);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG, &config);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING, &setting);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_GROUP_SETTING, &of_group);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_TRIM, &trim);
    put_metadata(out, LEAT__METADATA__RECORD__KIND_PRODUCER_IDS, &ids);
    if (with_end)
        put_metadata(out, LEAT__METADATA__RECORD__KIND_REMOVE_TOPIC, &removal);
}

static void seed_groups(struct writer *out, bool with_end)
{
    char name[] = "billing", id[] = "m1", empty[] = "", topic[] = "orders",
         *topics[] = {topic};
    char type[] = "consumer", range[] = "range", metadata[] = "note";
    const struct uuid orders = {{1}};
    const struct topic_partition items[] = {{orders, 0}, {orders, 2}};
    struct share some = share_of(items, 2), none = {0};
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;
    Leat__Group__Assignment assignment = LEAT__GROUP__ASSIGNMENT__INIT;
    Leat__Group__Offset offset = LEAT__GROUP__OFFSET__INIT;
    Leat__Group__Generation generation = LEAT__GROUP__GENERATION__INIT;
    Leat__Group__RemoveMember removal = LEAT__GROUP__REMOVE_MEMBER__INIT;
    const struct given given = {id, bytes_of("a share")};
    struct records r;

    records_init(&r);
    group.name = member.group = assignment.group = offset.group = generation.group =
        removal.group = name;
    group.assignor = range;
    member.member_id = assignment.member_id = generation.leader = removal.member_id = id;
    member.client_id = member.host = member.instance_id = member.former_id = empty;
    member.topics = topics;
    member.n_topics = 1;
    member.session_timeout_ms = member.rebalance_timeout_ms = 45000;
    member.epoch = 1;
    assignment.epoch = 2;
    assignment.previous_epoch = 1;
    offset.offset = 100;
    offset.metadata = records_bytes(bytes_of(metadata));
    offset.committer = id;
    generation.generation = removal.epoch = 3;
    generation.protocol_type = type;
    generation.protocol = range;
    records_group(&r, &group);
    records_member(&r, &member);
    records_assignment(&r, &assignment, &some, &none);
    records_offset(&r, &offset, orders);
    if (with_end) {
        records_generation(&r, &generation);
        records_shares(&r, name, 3, &given, 1);
        records_remove_member(&r, &removal);
        records_remove_offset(&r, name, orders, 0);
        records_remove_topic(&r, orders);
        records_remove_group(&r, name);
    }
    for (size_t i = 0; i < r.count; i++)
        emit(out, r.items[i]);
    records_release(&r);
    share_release(&some);
}

static void seed_step(struct records *r, Leat__Group__Split__Step kind, int32_t partition)
{
    static uint8_t empty_record[4];
    Leat__Group__Split step = LEAT__GROUP__SPLIT__INIT;

    step.step = kind;
    step.partition = partition;
    step.served_ms = 1000;
    if (kind == LEAT__GROUP__SPLIT__STEP__EXPORTED)
        step.records = (ProtobufCBinaryData){sizeof empty_record, empty_record};
    records_split(r, &step);
}

/* A classic group is converted, and a member with a pattern joins it. */
static void seed_conversion(struct records *r)
{
    char name[] = "billing", old[] = "old", id[] = "new", range[] = "range",
         type[] = "consumer", pattern[] = "ord.*", topic[] = "orders",
         *topics[] = {topic};
    const struct topic_partition items[] = {{{{1}}, 0}, {{{1}}, 2}};
    struct share some = share_of(items, 2), none = {0};
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;
    Leat__Group__Member member = LEAT__GROUP__MEMBER__INIT;
    Leat__Group__Protocol protocol = LEAT__GROUP__PROTOCOL__INIT, *protocols = &protocol;
    Leat__Group__Generation generation = LEAT__GROUP__GENERATION__INIT;
    Leat__Group__Assignment assignment = LEAT__GROUP__ASSIGNMENT__INIT;

    group.name = member.group = generation.group = assignment.group = name;
    protocol.name = generation.protocol = range;
    member.member_id = generation.leader = old;
    member.protocols = &protocols;
    member.n_protocols = 1;
    member.epoch = 1;
    generation.generation = 2;
    generation.protocol_type = type;
    records_group(r, &group);
    records_member(r, &member);
    records_generation(r, &generation);
    records_convert(r, name);
    member.member_id = assignment.member_id = id;
    member.n_protocols = 0;
    member.epoch = 3;
    member.kind = LEAT__GROUP__MEMBER__KIND__CONSUMER;
    member.pattern = member.rack = pattern;
    member.assignor = range;
    member.topics = member.named = topics;
    member.n_topics = member.n_named = 1;
    member.rebalance = records_rebalance(r, "joined", 1000);
    records_member(r, &member);
    assignment.epoch = 4;
    assignment.epochs = (int32_t[]){3, 4};
    assignment.n_epochs = 2;
    records_assignment(r, &assignment, &some, &none);
    member.epoch = 5;
    member.is_update = member.is_away = true;
    records_member(r, &member);
    share_release(&some);
}

/* The records of feature level 3, in the log of partition 0 or of another one. */
static void seed_split(struct writer *out, bool is_first)
{
    struct records r;

    records_init(&r);
    if (!is_first)
        seed_step(&r, LEAT__GROUP__SPLIT__STEP__IMPORT_BEGIN, 0);
    seed_conversion(&r);
    if (is_first) {
        seed_step(&r, LEAT__GROUP__SPLIT__STEP__FROZEN, 0);
        seed_step(&r, LEAT__GROUP__SPLIT__STEP__EXPORTED, 1);
        seed_step(&r, LEAT__GROUP__SPLIT__STEP__RELEASED, 2);
    } else {
        seed_step(&r, LEAT__GROUP__SPLIT__STEP__IMPORTED, 0);
    }
    records_served(&r, 2000);
    for (size_t i = 0; i < r.count; i++)
        emit(out, r.items[i]);
    records_release(&r);
}

/* Two topics of two partitions each. */
static void seed_consumer(struct writer *out, bool with_partitions)
{
    write_u16(out, 1);
    write_u32(out, 2);
    for (int i = 0; i < 2; i++) {
        write_u16(out, 6);
        write_text(out, "orders");
        for (uint32_t n = 0; with_partitions && n < 3; n++)
            write_u32(out, n == 0 ? 2 : n);
    }
    write_u32(out, UINT32_MAX);
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static void (*const seeds[KINDS])(struct writer * out, bool more) = {
        [METADATA] = seed_metadata, [GROUPS] = seed_groups, [CONSUMER] = seed_consumer};

    if (n >= 2 * KINDS + 2)
        return false;
    write_u8(out, n < 2 * KINDS ? (uint8_t)(n / 2) : GROUPS);
    (n < 2 * KINDS ? seeds[n / 2] : seed_split)(out, n % 2);
    return true;
}
