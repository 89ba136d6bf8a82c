/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/records/shard_scene.h"

#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "storage/store/reserve.h"
#include "tests/support/message_text.h"

struct shard_scene scene;

static struct arena requests;
static struct writer batch, text;

/* ---- storage ---- */

void __wrap_log_hold(struct log *log, int64_t offset);
void __wrap_log_report_deletion(const struct log *log, enum deletion_reason reason,
                                int64_t from, int64_t next);
bool __wrap_quarantine_tail(struct log *log, int64_t from, enum deletion_reason reason);
enum status __real_store_admit_above(const struct store *s, enum reserve_floor floor);
enum status __wrap_store_admit_above(const struct store *s, enum reserve_floor floor);
enum status __wrap_store_admit(const struct store *s);
uint64_t __wrap_store_room(const struct store *s);

void __wrap_log_hold(struct log *log, int64_t offset)
{
    scene.held = offset;
}

void __wrap_log_report_deletion(const struct log *log, enum deletion_reason reason,
                                int64_t from, int64_t next)
{
    scene.deleted_for = reason;
    scene.deleted_from = from;
    scene.deleted_to = next;
}

bool __wrap_quarantine_tail(struct log *log, int64_t from, enum deletion_reason reason)
{
    scene.quarantined_tails += !fake_quarantine_is_busy;
    return !fake_quarantine_is_busy;
}

enum status __wrap_store_admit(const struct store *s)
{
    return __wrap_store_admit_above(s, FLOOR_PRODUCE);
}

enum status __wrap_store_admit_above(const struct store *s, enum reserve_floor floor)
{
    return scene.is_journal_full ? STATUS_THROTTLED : __real_store_admit_above(s, floor);
}

uint64_t __wrap_store_room(const struct store *s)
{
    return scene.journal_room;
}

static void scene_on_durable(void *ctx, struct log *log)
{
    partition_durable(log_owner(log), scene.node.now);
}

void scene_sync(void)
{
    store_turn_end(scene.node.store);
    disk_poll(scene.node.o.disk, false);
}

struct bytes scene_batch(int64_t offset, int32_t epoch)
{
    batch.len = 0;
    ask_add_batch(
        &(struct ask_batch){.records = 2, .bytes = 10, .time_ms = 1000 + offset}, &batch);
    CHECK(batch.len == SCENE_BATCH_BYTES);
    batch_stamp(batch.data, offset, epoch);
    return (struct bytes){batch.data, batch.len};
}

void scene_fill(struct partition *p, int32_t epoch, int64_t end)
{
    while (log_end(p->log) < end) {
        const struct bytes data = scene_batch(log_end(p->log), epoch);
        struct batch b;

        CHECK(!batch_parse(data, &b));
        log_append_replica(p->log, &b, data.data, 0);
    }
    scene_sync();
}

/* ---- calls and time ---- */

static void scene_on_call(struct wire *wire, struct peer_call *c)
{
    struct writer packed = writer_growing();
    ProtobufCMessage *copy;

    CHECK(scene.call_count < SCENE_CALLS_MAX && c->at.port == 9000 + c->to);
    rpc_pack(c->header, &packed);
    CHECK(!rpc_unpack(rpc_api_row((uint16_t)c->api)->request,
                      (struct bytes){packed.data, packed.len}, &requests, &copy));
    writer_release(&packed);
    c->way = copy;
    scene.calls[scene.call_count++] = c;
}

const void *scene_request(size_t index)
{
    CHECK(index < scene.call_count);
    return scene.calls[index]->way;
}

const char *scene_text(const void *message)
{
    text.len = 0;
    message_text(message, &text);
    write_u8(&text, 0);
    return (const char *)text.data;
}

static void scene_end_call(enum status status, struct bytes answer, struct bytes payload)
{
    struct peer_call *c = scene.calls[0];

    CHECK(scene.call_count > 0);
    scene.call_count--;
    for (size_t i = 0; i < scene.call_count; i++)
        scene.calls[i] = scene.calls[i + 1];
    c->status = status;
    c->answer = answer;
    c->payload = (struct slice){.data = payload.data, .len = payload.len};
    c->done(c);
}

void scene_answer(const ProtobufCMessage *answer, struct bytes payload)
{
    struct writer packed = writer_growing();

    rpc_pack(answer, &packed);
    scene_end_call(STATUS_OK, (struct bytes){packed.data, packed.len}, payload);
    writer_release(&packed);
}

void scene_fail(enum status status)
{
    scene_end_call(status, (struct bytes){0}, (struct bytes){0});
}

void scene_pass_ms(int64_t ms)
{
    struct node *n = &scene.node;
    struct heap_node *due;

    n->now.mono_ms += ms;
    while ((due = heap_first(&n->timers)) != NULL && due->at_ms <= n->now.mono_ms) {
        struct timer *t = container_of(due, struct timer, at);

        timer_stop(n, t);
        t->fire(n, t);
    }
    while (n->errands != NULL || slices_are_pending(&n->slices)) {
        node_run_errands(n);
        slices_turn(n);
    }
}

int64_t scene_timer_ms(void)
{
    const struct heap_node *next = heap_first(&scene.node.timers);

    return next != NULL ? next->at_ms - scene.node.now.mono_ms : -1;
}

static void scene_on_log(void *ctx, int level, const char *event, const char *line)
{
    scene.event = event;
}

/* ---- partitions ---- */

static void scene_on_wants_change(void *ctx, struct partition *p)
{
    isr_link_look(scene.isr_link, p);
}

static void scene_on_lags(void *ctx, struct partition *p)
{
    isr_link_watch(scene.isr_link, p);
}

static void scene_on_ends(void *ctx, struct partition *p)
{
    isr_link_forget(scene.isr_link, p);
}

static void scene_on_follows(void *ctx, struct partition *p)
{
    fetchers_follow(scene.fetchers, p);
}

static void scene_on_follower_durable(void *ctx, struct partition *p)
{
    fetchers_durable(scene.fetchers, p);
}

static void scene_on_conflict(void *ctx, struct partition *p, bool had_conflict)
{
    scene.conflicts += (p->conflict_epoch > 0) - had_conflict;
}

void scene_update(int32_t number)
{
    const struct partition_news news = {.node_id = 1,
                                        .known = true,
                                        .image = &scene.image,
                                        .record = &scene.records[number],
                                        .min_in_sync = 1};

    partition_update(news.record->local, &news, scene.node.now);
}

void scene_elect(int32_t leader)
{
    for (int32_t i = 0; i < scene.topic.partition_count; i++) {
        scene.records[i].leader = leader;
        scene.records[i].leader_epoch++;
        scene.records[i].partition_epoch++;
        scene_update(i);
    }
}

static void scene_add_partition(int32_t number)
{
    static const struct partition_host host = {.wants_change = scene_on_wants_change,
                                               .lags = scene_on_lags,
                                               .ends = scene_on_ends,
                                               .follows = scene_on_follows,
                                               .follower_durable =
                                                   scene_on_follower_durable,
                                               .conflict_changed = scene_on_conflict};
    static int32_t replicas[] = {2, 3, 1};
    struct log *log;

    CHECK(!store_log_open(scene.node.store, (struct log_id){.partition = number},
                          &log_config_default, true, &log));
    scene.records[number] = (struct image_partition){
        .local = partition_new(scene.topic.id, number, log, &host),
        .leader = 2,
        .leader_epoch = 5,
        .partition_epoch = 10,
        .replicas = replicas,
        .replica_count = 3,
        .in_sync = replicas,
        .in_sync_count = 3};
    scene_update(number);
}

void scene_remove_partition(int32_t number)
{
    struct partition *p = scene.records[number].local;
    struct log *log = p->log;

    partition_free(p, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    store_log_delete(scene.node.store, log);
    scene.records[number].local = NULL;
}

void scene_hide_topic(void)
{
    map_remove(&scene.image.by_id, (struct bytes){scene.topic.id.id, UUID_BYTES});
}

static void scene_init_image(int32_t partitions)
{
    static const char *const racks[] = {"r1", "r2", "r3"};

    scene.topic = (struct topic){.id = {{4}},
                                 .name = "t",
                                 .partitions = scene.records,
                                 .partition_count = partitions};
    scene.image = (struct image){
        .brokers = scene.brokers, .broker_count = 3, .level = LEVEL_NEWEST};
    for (int32_t i = 0; i < 3; i++)
        scene.brokers[i] = (struct image_broker){.node_id = i + 1,
                                                 .state = BROKER_ACTIVE,
                                                 .epoch = 7,
                                                 .at.port = (uint16_t)(9001 + i),
                                                 .rack = racks[i]};
    CHECK(map_put(&scene.image.by_name, bytes_of("t"), &scene.topic));
    CHECK(map_put(&scene.image.by_id, (struct bytes){scene.topic.id.id, UUID_BYTES},
                  &scene.topic));
}

void scene_open(int32_t partitions)
{
    struct node *n = &scene.node;

    CHECK(partitions <= SCENE_PARTITIONS_MAX);
    scene = (struct shard_scene){.wire.call = scene_on_call,
                                 .media = fake_media_new(),
                                 .event = "",
                                 .held = -1,
                                 .journal_room = UINT64_MAX};
    scene_init_image(partitions);
    config_init(&scene.config);
    arena_init(&requests, 0);
    batch = text = writer_growing();
    fake_quarantine_is_busy = false;
    n->o = (struct node_options){.config = &scene.config,
                                 .node_id = 1,
                                 .shards = 1,
                                 .rack = "r1",
                                 .disk = fake_media_disk(scene.media),
                                 .wire = &scene.wire,
                                 .metrics = &scene.metrics,
                                 .on_log = scene_on_log};
    n->now = (struct instant){100000, 5000};
    n->view = (struct cluster_view){.controller = 3,
                                    .controller_at.port = 9003,
                                    .broker_epoch = 7,
                                    .leads_until_ms = INT64_MAX};
    n->image = &scene.image;
    n->errands_last = &n->errands;
    n->records = records_new();
    slices_init(&n->slices);
    prng_init(&n->random, 1);
    CHECK(!store_open(&n->store, n->o.disk,
                      &(struct store_options){.on_durable = scene_on_durable}));
    scene.fetchers = fetchers_new(n);
    scene.isr_link = isr_link_new(n);
    for (int32_t i = 0; i < partitions; i++)
        scene_add_partition(i);
}

void scene_close(void)
{
    struct node *n = &scene.node;

    n->stopping = true;
    while (scene.call_count > 0)
        scene_fail(STATUS_CLOSED);
    for (int32_t i = 0; i < scene.topic.partition_count; i++)
        if (scene.records[i].local != NULL)
            scene_remove_partition(i);
    isr_link_free(scene.isr_link);
    heap_release(&n->timers);
    fetchers_free(scene.fetchers);
    records_free(n->records);
    CHECK(!store_close(n->store));
    fake_media_disk_free(n->o.disk);
    fake_media_free(scene.media);
    map_release(&scene.image.by_name);
    map_release(&scene.image.by_id);
    config_release(&scene.config);
    arena_release(&requests);
    writer_release(&batch);
    writer_release(&text);
}
