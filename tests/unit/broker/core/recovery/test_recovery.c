/* SPDX-License-Identifier: Apache-2.0
 *
 * Offline recovery of directories that a power cut has left with records in the journal.
 */
#include "broker/core/metadata/image_topic.h"
#include "broker/core/quorum/records.h"
#include "broker/core/quorum/vote_file.h"
#include "broker/core/recovery/recovery_inner.h"
#include "broker/core/metadata/elect.h"
#include "proto/base/crc32c.h"
#include "proto/record/build.h"
#include "storage/machine/machine.h"
#include "storage/segment/paths.h"
#include "tests/support/simdisk.h"
#include "tests/support/suite.h"
#include "storage/recovery/store_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define METADATA_FOLDER "-00000000000000000000000000000001-0"
#define GROUPS_FOLDER   "-00000000000000000000000000000002-0"
#define UNKNOWN_FOLDER  "-00000000000000000000000000000009-0"
#define FIRST_SEGMENT   "/00000000000000000000.log"

enum { GAP = 1000000, WALL_MS = 1700000, GROUPS = 2, ORDERS = 7, UNKNOWN = 9 };

/* ---- a directory ---- */

struct scene {
    struct simdisk *disk;
    struct recovery_directory dir;
    struct store *store;
    struct machine *machine;
    struct image image;
    struct image_emission emission;
    int32_t epoch; /* of the metadata records that follow */
    bool may_contradict;
    char prefix[RECOVERY_PREFIX];
    char why[256];
};

static struct uuid id_of(int number)
{
    return (struct uuid){.id = {[15] = (uint8_t)number}};
}

static struct log_id log_of(int topic, int32_t partition)
{
    return (struct log_id){.topic = {[15] = (uint8_t)topic}, .partition = partition};
}

static void scene_propose(void *to, struct bytes record)
{
    struct scene *s = to;
    const enum status st =
        image_apply(&s->image, log_end(machine_log(s->machine)), record, NULL);

    ck_assert(st == STATUS_OK || s->may_contradict);
    machine_propose(s->machine, &record, 1, s->epoch,
                    (struct instant){.wall_ms = WALL_MS}, NULL);
}

#define SCENE_EMIT(s, KIND, member, message)                     \
    do {                                                         \
        Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT; \
                                                                 \
        r.kind_case = LEAT__METADATA__RECORD__KIND_##KIND;       \
        r.member = (message);                                    \
        image_emit(&(s)->emission, &r);                          \
    } while (0)

static void scene_add_broker(struct scene *s, int32_t node_id, int directory)
{
    Leat__Metadata__Broker b = LEAT__METADATA__BROKER__INIT;
    Leat__Metadata__BrokerState state = LEAT__METADATA__BROKER_STATE__INIT;
    struct uuid id = id_of(directory);

    b.node_id = state.node_id = node_id;
    b.incarnation = b.directory_id = (ProtobufCBinaryData){UUID_BYTES, id.id};
    b.host = "host";
    b.port = 9000 + (uint32_t)node_id;
    state.state = LEAT__METADATA__BROKER_STATE__STATE__ACTIVE;
    SCENE_EMIT(s, BROKER, broker, &b);
    SCENE_EMIT(s, BROKER_STATE, broker_state, &state);
}

static void scene_add_topic(struct scene *s, int number, char *name)
{
    Leat__Metadata__Topic t = LEAT__METADATA__TOPIC__INIT;
    Leat__Metadata__TopicConfig c = LEAT__METADATA__TOPIC_CONFIG__INIT;
    struct uuid id = id_of(number);

    t.topic_id = c.topic_id = (ProtobufCBinaryData){UUID_BYTES, id.id};
    t.name = name;
    c.key = "min.insync.replicas";
    c.value = "2";
    SCENE_EMIT(s, TOPIC, topic, &t);
    SCENE_EMIT(s, TOPIC_CONFIG, topic_config, &c);
}

static size_t parse_digits(const char *digits, int32_t *out)
{
    for (size_t i = 0; digits[i] != '\0'; i++)
        out[i] = digits[i] - '0';
    return strlen(digits);
}

/* Sets of brokers are strings of digits. The first one in sync leads, in epoch 5. */
static void scene_add_partition(struct scene *s, int topic, int32_t number,
                                const char *replicas, const char *in_sync,
                                const char *eligible)
{
    Leat__Metadata__Partition p = LEAT__METADATA__PARTITION__INIT;
    struct uuid id = id_of(topic);
    int32_t sets[3][4];

    p.topic_id = (ProtobufCBinaryData){UUID_BYTES, id.id};
    p.partition = number;
    p.n_replicas = parse_digits(replicas, p.replicas = sets[0]);
    p.n_in_sync = parse_digits(in_sync, p.in_sync = sets[1]);
    p.n_eligible = parse_digits(eligible, p.eligible = sets[2]);
    p.leader = p.in_sync[0];
    p.leader_epoch = p.partition_epoch = 5;
    SCENE_EMIT(s, PARTITION, partition, &p);
}

static void scene_add_producer_ids(struct scene *s, int64_t next)
{
    Leat__Metadata__ProducerIds ids = LEAT__METADATA__PRODUCER_IDS__INIT;

    ids.next = next;
    SCENE_EMIT(s, PRODUCER_IDS, producer_ids, &ids);
}

static void scene_begin_term(struct scene *s, int32_t epoch, uint64_t token)
{
    struct writer record = writer_growing();

    s->epoch = epoch;
    leader_change_pack(&record, 1, epoch, token);
    scene_propose(s, (struct bytes){record.data, record.len});
    writer_release(&record);
}

static void scene_append(struct scene *s, struct log_id id, int32_t epoch)
{
    struct build build;
    struct bytes data;
    struct batch b;
    struct log *log;

    ck_assert(!store_log_open(s->store, id, &log_config_default, true, &log));
    build_init(&build);
    build_begin(&build);
    build_add(&build, WALL_MS, (struct bytes){0}, bytes_of("acknowledged"), NULL, 0);
    ck_assert(
        !build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &data));
    ck_assert(!batch_parse(data, &b));
    log_append(log, &b, data.data, epoch, WALL_MS);
    build_release(&build);
}

static void scene_snapshot_record(void *to, struct bytes record)
{
    snapshot_add(to, record);
}

static void scene_write_snapshot(struct scene *s, const char *name)
{
    const int64_t offset = log_end(machine_log(s->machine));
    struct writer w = writer_growing();
    char path[SNAPSHOT_PATH];

    snapshot_begin(&w, offset, s->epoch);
    image_snapshot(&s->image, scene_snapshot_record, &w);
    snapshot_finish(&w);
    snapshot_path(path, name, offset);
    ck_assert(!disk_replace(s->dir.disk, SNAPSHOT_DIR, path, w.data, w.len));
    writer_release(&w);
}

static void scene_on_voted(struct vote_file *f, enum status status)
{
    ck_assert(!status);
}

static void scene_vote(struct scene *s, int32_t epoch)
{
    struct vote_file file;
    struct raft_state state;

    ck_assert(!vote_file_open(&file, s->dir.disk, &state, true));
    vote_file_write(&file, &(struct raft_state){.epoch = epoch}, scene_on_voted);
    vote_file_close(&file);
}

/* Broker N of four has directory N. */
static void scene_begin(struct scene *s, int32_t node_id, uint64_t seed)
{
    static const struct machine_verbs verbs;
    const struct machine_options options = {
        .id = recovery_metadata.id, .name = "metadata", .verbs = &verbs};
    struct store_recovery replayed;

    *s = (struct scene){.disk = simdisk_new(&(struct simdisk_options){
                            .seed = seed, .chaotic_names = seed % 2 == 1}),
                        .emission = {writer_growing(), scene_propose, s},
                        .epoch = 1};
    s->dir = (struct recovery_directory){.disk = simdisk_disk(s->disk),
                                         .node_id = node_id,
                                         .id = id_of(node_id),
                                         .format = 1 + (unsigned)(seed % 3),
                                         .seed = seed + 1,
                                         .wall_ms = WALL_MS};
    image_init(&s->image);
    ck_assert(!store_recover(s->dir.disk, &replayed, s->why));
    ck_assert(!recovery_open_store(&s->dir, &s->store));
    ck_assert(!machine_open(&s->machine, s->store, s->dir.disk, &options, s->why));
    scene_begin_term(s, 1, 1);
    for (int32_t id = 1; id <= 4; id++)
        scene_add_broker(s, id, id);
}

static void scene_cut_power(struct scene *s)
{
    struct log *log = machine_log(s->machine);

    scene_add_producer_ids(s, s->image.next_producer_id + 1000);
    store_turn_end(s->store);
    while (log_durable(log) < log_end(log) || simdisk_pending(s->disk) > 0) {
        disk_poll(s->dir.disk, true);
        store_turn_end(s->store);
    }
    machine_close(s->machine);
    simdisk_die_at(s->disk, simdisk_ops(s->disk), SIMDISK_BEFORE);
    ck_assert(store_close(s->store));
    simdisk_crash(s->disk, SIMDISK_POWER);
    image_release(&s->image);
    writer_release(&s->emission.packed);
}

/* Broker 1's directory, with a partition of each kind and a log of an unknown topic. */
static void scene_fill(struct scene *s, uint64_t seed)
{
    scene_begin(s, 1, seed);
    scene_add_topic(s, GROUPS, GROUPS_TOPIC);
    scene_add_partition(s, GROUPS, 0, "213", "213", "");
    scene_write_snapshot(s, "metadata");
    scene_write_snapshot(s, "groups");
    scene_begin_term(s, 3, 3);
    scene_add_topic(s, ORDERS, "orders");
    scene_add_partition(s, ORDERS, 0, "214", "214", "");
    scene_add_partition(s, ORDERS, 1, "231", "23", "");
    scene_add_partition(s, ORDERS, 2, "23", "23", "");
    scene_add_partition(s, ORDERS, 3, "231", "2", "1");
    scene_append(s, log_of(GROUPS, 0), 5);
    scene_append(s, log_of(ORDERS, 0), 8);
    scene_append(s, log_of(UNKNOWN, 0), 1);
    scene_vote(s, 6);
    scene_cut_power(s);
}

static struct recovery *scene_read(struct scene *s)
{
    struct recovery *r;

    ck_assert_msg(!recovery_read(&r, &s->dir, s->why), "%s", s->why);
    return r;
}

static const struct recovery_survivors with_four = {(const int32_t[]){4}, 1};

static enum status scene_rebuild(struct scene *s)
{
    struct recovery *r;
    enum status st = recovery_read(&r, &s->dir, s->why);

    if (st)
        return st;
    st = recovery_rebuild(r, with_four, s->prefix, s->why);
    recovery_free(r);
    return st;
}

static enum status scene_join(struct scene *s)
{
    return recovery_join(&s->dir, true, s->prefix, s->why);
}

/* ---- looking at it ---- */

static uint32_t tree_checksum(struct simdisk *disk, const char *path)
{
    uint64_t len;
    const uint8_t *data = simdisk_peek(disk, path, &len);
    char *names = data == NULL ? simdisk_peek_names(disk, path) : NULL;
    uint32_t sum = crc32c(0, path, strlen(path));

    for (const char *name = names; name != NULL && *name != '\0';
         name += strlen(name) + 1) {
        char child[256];

        snprintf(child, sizeof child, "%s/%s", path, name);
        sum += tree_checksum(disk, child + (strcmp(path, ".") == 0 ? 2 : 0));
    }
    free(names);
    return data != NULL ? crc32c(sum, data, len) : sum;
}

static bool file_has(const struct scene *s, const char *path, const char *text)
{
    uint64_t len;
    const uint8_t *data = simdisk_peek(s->disk, path, &len);

    return data != NULL && memmem(data, len, text, strlen(text)) != NULL;
}

/* One of the first two runs has put the file there. */
static bool quarantine_has(const struct scene *s, const char *suffix, const char *text)
{
    char path[256];

    for (int serial = 1; serial <= 2; serial++) {
        snprintf(path, sizeof path, "quarantine/recover-%d-%d%s", WALL_MS, serial,
                 suffix);
        if (file_has(s, path, text))
            return true;
    }
    return false;
}

static void assert_old_metadata_is_kept(const struct scene *s)
{
    ck_assert(quarantine_has(s, METADATA_FOLDER FIRST_SEGMENT, "orders"));
    ck_assert(quarantine_has(s, METADATA_FOLDER "/metadata-00000000000000000012.snapshot",
                             GROUPS_TOPIC));
    ck_assert(quarantine_has(s, METADATA_FOLDER "/" VOTE_FILE, "Lvt1"));
}

/* As a broker's start opens it; -1 if there is no such log. */
static int64_t scene_log_end(struct scene *s, struct log_id id)
{
    struct store_recovery replayed;
    struct log *log;
    int64_t end = -1;

    ck_assert_msg(!store_recover(s->dir.disk, &replayed, s->why), "%s", s->why);
    ck_assert(!recovery_open_store(&s->dir, &s->store));
    const enum status st = store_log_open(s->store, id, &log_config_default, false, &log);

    ck_assert(st == STATUS_OK || st == STATUS_NOT_FOUND);
    if (!st)
        end = log_end(log);
    ck_assert(!store_close(s->store));
    return end;
}

static void write_digits(struct writer *w, const int32_t *ids, size_t count, char end)
{
    for (size_t i = 0; i < count; i++)
        write_u8(w, (uint8_t)('0' + ids[i]));
    write_u8(w, (uint8_t)end);
}

static const struct image_partition *partition_of(const struct recovery *r, int topic,
                                                  int32_t number)
{
    return &image_topic_by_id(&r->image, id_of(topic))->partitions[number];
}

/* `expected` is "replicas/in sync/eligible". */
static void assert_partition(const struct recovery *r, int topic, int32_t number,
                             const char *expected)
{
    const struct image_partition *p = partition_of(r, topic, number);
    uint8_t text[32];
    struct writer w = writer_fixed(text, sizeof text);

    write_digits(&w, p->replicas, p->replica_count, '/');
    write_digits(&w, p->in_sync, p->in_sync_count, '/');
    write_digits(&w, p->eligible, p->eligible_count, '\0');
    ck_assert_str_eq((char *)text, expected);
}

static void assert_rebuilt(const struct recovery *r)
{
    ck_assert_uint_eq(r->image.voter_count, 1);
    ck_assert_int_eq(r->image.voters[0].node_id, 1);
    ck_assert(uuid_equal(r->image.voters[0].directory, id_of(1)));
    ck_assert_uint_eq(r->image.voters[0].at.port, 9001);
    for (int32_t id = 1; id <= 4; id++)
        ck_assert_int_eq(image_broker(&r->image, id)->state, BROKER_FENCED);
    assert_partition(r, GROUPS, 0, "1//1");
    assert_partition(r, ORDERS, 0, "214//14");
    assert_partition(r, ORDERS, 1, "123//23");
    assert_partition(r, ORDERS, 2, "23//23");
    assert_partition(r, ORDERS, 3, "231//1");
    ck_assert_int_eq(partition_of(r, ORDERS, 0)->leader, -1);
}

static void note_finding(void *ctx, const struct recovery_finding *f)
{
    static const char *const risks[] = {"", "none", "behind", "few", "unknown"};
    char text[64];

    snprintf(text, sizeof text, "%s:%s/%d:", risks[f->risk], f->topic ? f->topic : "?",
             f->partition);
    write_bytes(ctx, text, strlen(text));
    write_digits(ctx, f->survivors, f->survivor_count, ' ');
}

static void assert_findings(const struct recovery *r, struct recovery_survivors survivors,
                            const char *expected)
{
    struct writer w = writer_growing();

    recovery_each_finding(r, survivors, note_finding, &w);
    write_u8(&w, 0);
    ck_assert_str_eq((char *)w.data, expected);
    writer_release(&w);
}

/* ---- reading ---- */

START_TEST(reading_names_what_may_be_lost_and_changes_no_file)
{
    struct scene s;

    scene_fill(&s, (uint64_t)_i);
    const uint32_t before = tree_checksum(s.disk, ".");
    struct recovery *r = scene_read(&s);

    ck_assert_int_eq(recovery_position(r).epoch, 3);
    ck_assert_int_eq(recovery_position(r).end, 20);
    ck_assert_int_eq(recovery_position(r).written_ms, WALL_MS);
    assert_findings(r, with_four,
                    "behind:orders/1:1 few:orders/1:1 none:orders/2: few:orders/3:1 "
                    "unknown:?/0: ");
    assert_findings(r, (struct recovery_survivors){(const int32_t[]){2, 3}, 2},
                    "unknown:?/0: ");
    ck_assert(!recovery_is_only_voter(r));
    ck_assert(recovery_knows_broker(r, 4) && !recovery_knows_broker(r, 5));
    recovery_free(r);
    ck_assert_uint_eq(tree_checksum(s.disk, "."), before);
    ck_assert_int_eq(scene_log_end(&s, log_of(ORDERS, 0)), 1);
    ck_assert_uint_ne(tree_checksum(s.disk, "."), before);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(replicas_of_a_replaced_disk_do_not_count_as_surviving)
{
    struct scene s;

    scene_begin(&s, 1, 0);
    scene_add_topic(&s, ORDERS, "orders");
    scene_add_partition(&s, ORDERS, 0, "1", "1", "");
    scene_add_partition(&s, ORDERS, 1, "4", "4", "");
    scene_append(&s, log_of(ORDERS, 1), 5);
    scene_append(&s, log_of(ORDERS, 2), 5);
    scene_cut_power(&s);
    s.dir.id = id_of(11);
    struct recovery *r = scene_read(&s);

    assert_findings(r, with_four, "none:orders/0: unknown:orders/1: unknown:orders/2: ");
    recovery_free(r);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(metadata_that_contradicts_itself_is_refused_and_can_be_given_up)
{
    struct scene s;

    scene_begin(&s, 1, 0);
    s.may_contradict = true;
    scene_add_partition(&s, ORDERS, 0, "1", "1", "");
    scene_cut_power(&s);
    ck_assert_int_eq(scene_rebuild(&s), STATUS_CORRUPT);
    ck_assert_ptr_nonnull(strstr(s.why, "offset 9 of the metadata log contradicts"));
    ck_assert(!scene_join(&s));
    ck_assert_int_eq(scene_rebuild(&s), STATUS_NOT_FOUND);
    simdisk_free(s.disk);
}
END_TEST

/* A character for each record behind the registrations: its epoch, 'x' for a term 2 with
 * another token, 'd' for a replaced disk of broker 1. 's' stands for a snapshot. */
static struct recovery *history_of(struct scene *s, int32_t node_id, const char *epochs)
{
    scene_begin(s, node_id, 0);
    for (; *epochs != '\0'; epochs++) {
        if (*epochs == 's') {
            scene_write_snapshot(s, "metadata");
        } else if (*epochs == 'd') {
            scene_add_broker(s, 1, 11);
        } else if (*epochs == 'x') {
            scene_begin_term(s, 2, 99);
        } else if (*epochs - '0' != s->epoch) {
            scene_begin_term(s, *epochs - '0', (uint64_t)(*epochs - '0'));
        } else {
            scene_add_producer_ids(s, 0);
        }
    }
    scene_cut_power(s);
    return scene_read(s);
}

static const struct {
    const char *first, *second;
    bool contains;
} histories[] = {
    {"1122", "1122", true},  {"1122", "1", true},   {"1122", "11", false},
    {"11", "111", false},    {"1122s3", "1", true}, {"1133s3", "12", false},
    {"1122s3", "112", true}, {"1111", "d", false},  {"1122", "11x", false},
};

START_TEST(a_log_contains_its_prefixes_only)
{
    struct scene a, b;
    struct recovery *first = history_of(&a, 1, histories[_i].first);
    struct recovery *second = history_of(&b, 2, histories[_i].second);

    ck_assert_int_eq(recovery_contains(first, second), histories[_i].contains);
    recovery_free(first);
    recovery_free(second);
    simdisk_free(a.disk);
    simdisk_free(b.disk);
}
END_TEST

/* ---- rewriting ---- */

START_TEST(rebuilding_passes_every_epoch_and_id_that_was_seen)
{
    struct scene s;

    scene_fill(&s, 0);
    ck_assert(!scene_rebuild(&s));
    struct recovery *r = scene_read(&s);

    assert_rebuilt(r);
    ck_assert_int_eq(recovery_position(r).epoch, 6 + GAP); /* the vote's */
    ck_assert_int_eq(r->image.controller_epoch, 6 + GAP);
    ck_assert_int_eq(recovery_position(r).end, 20 + (int64_t)GAP * GAP);
    ck_assert_int_eq(r->image.next_producer_id, 1000 + (int64_t)GAP * GAP);
    ck_assert_int_eq(partition_of(r, ORDERS, 0)->leader_epoch, 8 + GAP); /* the log's */
    ck_assert_int_eq(partition_of(r, ORDERS, 1)->leader_epoch, 5 + GAP);
    ck_assert_int_eq(partition_of(r, ORDERS, 1)->partition_epoch, 5 + GAP);
    ck_assert(!terms_lack(&r->image.terms, recovery_position(r).end, 3, 3, 20));
    ck_assert(terms_lack(&r->image.terms, recovery_position(r).end, 3, 3, 21));
    ck_assert_uint_eq(r->image.terms.founding_token, 1);
    recovery_free(r);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(an_epoch_or_id_without_room_is_refused_before_any_change)
{
    struct scene s;

    scene_begin(&s, 1, 0);
    if (_i == 0)
        scene_vote(&s, INT32_MAX - GAP);
    else
        scene_add_producer_ids(&s, INT64_MAX - GAP);
    scene_cut_power(&s);
    const uint32_t before = tree_checksum(s.disk, ".");

    ck_assert_int_eq(scene_rebuild(&s), STATUS_TOO_MANY);
    ck_assert_uint_eq(tree_checksum(s.disk, "."), before);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(a_damaged_vote_is_replaced)
{
    struct scene s;
    struct vote_file file;
    struct raft_state state;

    scene_fill(&s, 0);
    ck_assert(simdisk_flip(s.disk, VOTE_FILE, 10, 1));
    ck_assert(simdisk_flip(s.disk, VOTE_FILE, VOTE_SLOT + 10, 1));
    ck_assert(!(_i == 0 ? scene_rebuild(&s) : scene_join(&s)));
    ck_assert(!vote_file_open(&file, s.dir.disk, &state, false));
    vote_file_close(&file);
    assert_old_metadata_is_kept(&s);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(groups_keep_their_lost_replicas_unless_a_survivor_is_complete)
{
    static const struct {
        const char *in_sync, *minimum, *expected;
        int32_t expected_minimum;
    } cases[] = {
        {"23", "2", "123//23", 1}, {"23", "3", "123//23", 3}, {"12", "2", "1//1", 1}};
    Leat__Metadata__TopicConfig setting = LEAT__METADATA__TOPIC_CONFIG__INIT;
    struct uuid id = id_of(GROUPS);
    struct scene s;

    scene_begin(&s, 1, 0);
    scene_add_topic(&s, GROUPS, GROUPS_TOPIC);
    setting.topic_id = (ProtobufCBinaryData){sizeof id.id, id.id};
    setting.key = (char *)"min.insync.replicas";
    setting.value = (char *)cases[_i].minimum;
    SCENE_EMIT(&s, TOPIC_CONFIG, topic_config, &setting);
    scene_add_partition(&s, GROUPS, 0, "213", cases[_i].in_sync, "");
    scene_cut_power(&s);
    ck_assert(!scene_rebuild(&s));
    struct recovery *r = scene_read(&s);

    assert_partition(r, GROUPS, 0, cases[_i].expected);
    ck_assert_int_eq(partition_min_in_sync(image_topic_by_id(&r->image, id),
                                           partition_of(r, GROUPS, 0)),
                     cases[_i].expected_minimum);
    ck_assert(recovery_is_only_voter(r));
    recovery_free(r);
    simdisk_free(s.disk);
}
END_TEST

START_TEST(a_survivor_joins_with_its_groups_and_its_vote)
{
    struct scene s;
    struct vote_file file;
    struct raft_state state;

    scene_fill(&s, 0);
    ck_assert(!recovery_join(&s.dir, false, s.prefix, s.why));
    ck_assert_int_eq(scene_log_end(&s, recovery_metadata.id), -1);
    ck_assert_int_eq(scene_log_end(&s, log_of(GROUPS, 0)), 1);
    ck_assert(file_has(&s, "machines/groups-00000000000000000012.snapshot", "Lsn2"));
    ck_assert(!vote_file_open(&file, s.dir.disk, &state, false));
    ck_assert_int_eq(state.epoch, 6);
    vote_file_close(&file);
    simdisk_free(s.disk);
}
END_TEST

/* ---- crashes ---- */

static void check_interrupted_rebuild(struct scene *s)
{
    struct recovery *r = scene_read(s);

    if (recovery_position(r).epoch == 3) {
        ck_assert_int_eq(recovery_position(r).end, 20);
        assert_partition(r, ORDERS, 0, "214/214/");
    } else {
        assert_rebuilt(r);
        assert_old_metadata_is_kept(s);
    }
    recovery_free(r);
}

static void check_finished_rebuild(struct scene *s)
{
    struct recovery *r = scene_read(s);

    assert_rebuilt(r);
    recovery_free(r);
    ck_assert(quarantine_has(s, UNKNOWN_FOLDER FIRST_SEGMENT, "acknowledged"));
    ck_assert_int_eq(scene_log_end(s, log_of(UNKNOWN, 0)), -1);
    ck_assert_int_eq(scene_log_end(s, log_of(GROUPS, 0)), 1);
}

/* The directory opens, with all of its metadata, its snapshot's, or none. */
static void check_interrupted_join(struct scene *s)
{
    struct recovery *r;
    const enum status st = recovery_read(&r, &s->dir, s->why);

    ck_assert_msg(st == STATUS_OK || st == STATUS_NOT_FOUND, "%s", s->why);
    if (st || recovery_position(r).end != 20)
        assert_old_metadata_is_kept(s);
    if (!st)
        recovery_free(r);
}

static void check_finished_join(struct scene *s)
{
    char *snapshots = simdisk_peek_names(s->disk, SNAPSHOT_DIR);

    ck_assert_str_eq(snapshots, "");
    free(snapshots);
    ck_assert_int_eq(scene_log_end(s, recovery_metadata.id), -1);
    ck_assert_int_eq(scene_log_end(s, log_of(GROUPS, 0)), -1);
    ck_assert_int_eq(scene_log_end(s, log_of(UNKNOWN, 0)), 1);
    ck_assert(quarantine_has(s, GROUPS_FOLDER FIRST_SEGMENT, "acknowledged"));
    ck_assert(
        quarantine_has(s, GROUPS_FOLDER "/groups-00000000000000000012.snapshot", "Lsn2"));
}

static const struct procedure {
    enum status (*run)(struct scene *s);
    void (*check_interrupted)(struct scene *s);
    void (*check_finished)(struct scene *s);
} procedures[] = {
    {scene_rebuild, check_interrupted_rebuild, check_finished_rebuild},
    {scene_join, check_interrupted_join, check_finished_join},
};

enum fault { FAULT_POWER_CUT, FAULT_KILL, FAULT_ONE_ERROR, FAULT_COUNT };

/* False once the procedure ends before operation `op`. */
static bool interrupt_and_repeat(const struct procedure *p, enum fault fault, uint64_t op)
{
    struct scene s;

    scene_fill(&s, op);
    const uint64_t at = simdisk_ops(s.disk) + op;

    if (fault == FAULT_ONE_ERROR)
        simdisk_fail_at(s.disk, at, STATUS_IO);
    else
        simdisk_die_at(s.disk, at, (enum simdisk_moment)(op / 6 % 3));
    const enum status st = p->run(&s);
    const bool was_reached = simdisk_is_dead(s.disk) || simdisk_ops(s.disk) > at;

    ck_assert_msg(st == STATUS_OK || (was_reached && s.why[0] != '\0'), "operation %d",
                  (int)op);
    simdisk_fail_at(s.disk, UINT64_MAX, STATUS_IO);
    simdisk_die_at(s.disk, UINT64_MAX, SIMDISK_BEFORE);
    simdisk_crash(s.disk, fault == FAULT_POWER_CUT ? SIMDISK_POWER : SIMDISK_PROCESS);
    if (st) {
        p->check_interrupted(&s);
        ck_assert_msg(!p->run(&s), "operation %d: %s", (int)op, s.why);
    }
    simdisk_crash(s.disk, SIMDISK_POWER);
    assert_old_metadata_is_kept(&s);
    p->check_finished(&s);
    ck_assert_int_eq(scene_log_end(&s, log_of(ORDERS, 0)), 1);
    simdisk_free(s.disk);
    return was_reached;
}

#ifdef __SANITIZE_ADDRESS__
enum { SWEEP_STRIDE = 7 }; /* the plain build tries every operation */
#else
enum { SWEEP_STRIDE = 1 };
#endif

START_TEST(a_fault_at_any_operation_loses_nothing_and_a_second_run_finishes)
{
    uint64_t op = 0;

    while (interrupt_and_repeat(&procedures[_i % 2], (enum fault)(_i / 2), op))
        op += SWEEP_STRIDE;
    ck_assert_uint_gt(op, 100);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, reading_names_what_may_be_lost_and_changes_no_file, 0, 3);
    tcase_add_test(tc, replicas_of_a_replaced_disk_do_not_count_as_surviving);
    tcase_add_test(tc, metadata_that_contradicts_itself_is_refused_and_can_be_given_up);
    tcase_add_loop_test(tc, a_log_contains_its_prefixes_only, 0,
                        sizeof histories / sizeof *histories);
    tcase_add_test(tc, rebuilding_passes_every_epoch_and_id_that_was_seen);
    tcase_add_loop_test(tc, an_epoch_or_id_without_room_is_refused_before_any_change, 0,
                        2);
    tcase_add_loop_test(tc, a_damaged_vote_is_replaced, 0, 2);
    tcase_add_loop_test(tc, groups_keep_their_lost_replicas_unless_a_survivor_is_complete,
                        0, 3);
    tcase_add_test(tc, a_survivor_joins_with_its_groups_and_its_vote);
    tcase_add_loop_test(another_case("faults"),
                        a_fault_at_any_operation_loses_nothing_and_a_second_run_finishes,
                        0, 2 * FAULT_COUNT);
}
