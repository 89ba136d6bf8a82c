/* SPDX-License-Identifier: Apache-2.0
 *
 * Each allocation for the answer of each request fails once. The request must be refused
 * with THROTTLED, never answered in part. */
#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/group/scene_classic.h"

static struct scene s;
static struct worker native;             /* of group "native" */
static struct fellow classic, converted; /* of the groups with these names */

static struct {
    size_t call;   /* index in scene.calls; SIZE_MAX: none */
    int countdown; /* allocations until the one that fails */
} fault;

static bool allocation_fails(struct arena *a)
{
    if (fault.call >= s.call_count || a != &s.calls[fault.call]->r.arena ||
        s.calls[fault.call]->r.header == NULL || fault.countdown-- != 0)
        return false;
    a->dry = true;
    return true;
}

void *__real_arena_alloc(struct arena *a, size_t size);
void *__wrap_arena_alloc(struct arena *a, size_t size);
void *__wrap_arena_zalloc(struct arena *a, size_t size);
void *__real_arena_zalloc(struct arena *a, size_t size);
char *__real_arena_text(struct arena *a, const void *data, size_t len);
char *__wrap_arena_text(struct arena *a, const void *data, size_t len);

void *__wrap_arena_alloc(struct arena *a, size_t size)
{
    return allocation_fails(a) ? NULL : __real_arena_alloc(a, size);
}

void *__wrap_arena_zalloc(struct arena *a, size_t size)
{
    return allocation_fails(a) ? NULL : __real_arena_zalloc(a, size);
}

char *__wrap_arena_text(struct arena *a, const void *data, size_t len)
{
    return allocation_fails(a) ? NULL : __real_arena_text(a, data, len);
}

static void open_with_groups(void)
{
    fault.call = SIZE_MAX;
    scene_open(&s);
    s.image.level = LEVEL_OF_CONSUMER_PROTOCOL;
    scene_topic(&s, "orders", 2);
    classic = converted = fellow_consumer("a");
    fellow_join_alone(&s, &classic, "classic");
    fellow_sync(&s, &classic);
    fellow_join_alone(&s, &converted, "converted");
    fellow_sync(&s, &converted);
    scene_send_consumer_join(&s, "converted");
    native = (struct worker){.name = "a"};
    scene_join(&s, &native, "native", "orders");
    scene_commit(&s, NULL, "empty", "orders", 0, 5);
}

static void send_member_request(int kind)
{
    switch (kind) {
    case 0: scene_join(&s, &(struct worker){.name = "b"}, "other", "orders"); break;
    case 1: scene_beat(&s, &native); break;
    case 2: scene_commit(&s, &native, "native", "orders", 0, 7); break;
    case 3: scene_leave(&s, &native); break;
    case 4: fellow_join(&s, &classic, "classic"); break;
    case 5: fellow_sync(&s, &classic); break;
    case 6: fellow_leave(&s, &classic); break;
    case 7: fellow_join(&s, &converted, "converted"); break;
    case 8: fellow_sync(&s, &converted); break;
    default: scene_send_consumer_join(&s, "other"); break;
    }
}

static void send_operator_request(int kind)
{
    const Leat__GroupListRequest list = LEAT__GROUP_LIST_REQUEST__INIT;
    const Leat__GroupStatsRequest stats = LEAT__GROUP_STATS_REQUEST__INIT;
    Leat__GroupResetRequest reset = LEAT__GROUP_RESET_REQUEST__INIT;
    Leat__OffsetDeleteRequest deletion = LEAT__OFFSET_DELETE_REQUEST__INIT;
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics = &topic;

    reset.group = deletion.group = "empty";
    deletion.topics = &topics;
    topic.topic = "orders";
    topic.partitions = (int32_t[]){0};
    deletion.n_topics = topic.n_partitions = 1;
    switch (kind) {
    case 0: scene_describe(&s, "native"); break;
    case 1: scene_describe(&s, "classic"); break;
    case 2: scene_describe(&s, "converted"); break;
    case 3: scene_committed(&s, "empty"); break;
    case 4: scene_delete(&s, "empty"); break;
    case 5: scene_send(&s, RPC_GROUP_LIST, &list); break;
    case 6: scene_send(&s, RPC_GROUP_STATS, &stats); break;
    case 7: scene_send(&s, RPC_GROUP_RESET, &reset); break;
    default: scene_send(&s, RPC_OFFSET_DELETE, &deletion); break;
    }
}

static void send_broker_request(int kind)
{
    Leat__GroupExportRequest export = LEAT__GROUP_EXPORT_REQUEST__INIT;
    Leat__GroupUsageRequest usage = LEAT__GROUP_USAGE_REQUEST__INIT;

    scene_split_metadata(&s);
    coordinator_lead(s.c, coordinator_epoch(s.c) + 1, s.now);
    coordinator_ready(s.c, s.now);
    scene_durable(&s);
    coordinator_ready(s.c, s.now);
    export.partition = usage.partition = 1;
    if (kind == 0)
        scene_send(&s, RPC_GROUP_EXPORT, &export);
    else
        scene_send(&s, RPC_GROUP_USAGE, &usage);
}

static void fail_each_allocation(void (*send)(int kind), int kind)
{
    int failing = 0;

    do {
        const struct call *call;

        open_with_groups();
        fault.call = s.call_count;
        fault.countdown = failing++;
        send(kind);
        if (s.asked != NULL)
            scene_answer_query(&s);
        scene_durable(&s);
        call = s.calls[fault.call];
        ck_assert_msg(call->answered &&
                          call->r.status ==
                              (fault.countdown < 0 ? STATUS_THROTTLED : STATUS_OK),
                      "allocation %d: %s", failing, call->text);
        fault.call = SIZE_MAX;
        scene_close(&s);
    } while (fault.countdown < 0);
    ck_assert_int_gt(failing, 1);
}

START_TEST(a_request_of_a_member_is_throttled)
{
    fail_each_allocation(send_member_request, _i);
}
END_TEST

START_TEST(a_request_of_an_operator_is_throttled)
{
    fail_each_allocation(send_operator_request, _i);
}
END_TEST

START_TEST(a_request_of_another_coordinator_is_throttled)
{
    fail_each_allocation(send_broker_request, _i);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_request_of_a_member_is_throttled, 0, 10);
    tcase_add_loop_test(tc, a_request_of_an_operator_is_throttled, 0, 9);
    tcase_add_loop_test(tc, a_request_of_another_coordinator_is_throttled, 0, 2);
}
