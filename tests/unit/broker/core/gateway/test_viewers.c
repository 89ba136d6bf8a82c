/* SPDX-License-Identifier: Apache-2.0
 *
 *
 * Event streams on both shards of broker 1, of a partition that broker 2 leads. */
#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/rest/rest.h"
#include "proto/base/check.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <string.h>

enum { VIEWERS = 8, SHARDS = 2 };

static struct fleet *f;
static struct memory_account *account; /* of broker 1 */
static unsigned fetches;
static uint32_t fetch_max_bytes[2]; /* of the first fetches */
static enum status relay_status;

static struct viewer {
    struct request carrier;
    struct rest_call rest;
    struct acl_client who;
    struct writer events;
    const uint8_t *shared; /* the latest output that it shared */
    size_t backlog;
    bool is_done;
} viewers[VIEWERS];

static void pass_ms(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 10);
}

static struct node *node_of(size_t viewer)
{
    return fake_wire_node(fleet_wire(f, 1), viewer % SHARDS);
}

static enum status count_fetches(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    const Leat__RelayRequest *relay = (const void *)m;

    if (m->descriptor != &leat__relay_request__descriptor)
        return STATUS_OK;
    if (relay->api == RPC_FETCH && fetches++ < 2) {
        Leat__FetchRequest *fetch =
            leat__fetch_request__unpack(NULL, relay->header.len, relay->header.data);

        fetch_max_bytes[fetches - 1] = fetch->max_bytes;
        leat__fetch_request__free_unpacked(fetch, NULL);
    }
    return relay_status;
}

static size_t viewer_flush(struct rest_call *c)
{
    struct viewer *v = container_of(c, struct viewer, rest);

    v->shared = c->shared.len > 0 ? c->shared.data : v->shared;
    write_bytes(&v->events, c->shared.data, c->shared.len);
    write_bytes(&v->events, c->out.data, c->out.len);
    return v->backlog;
}

static void viewer_on_response(struct gateway_call *c)
{
    viewer_flush(container_of(c, struct rest_call, gateway));
}

static void viewer_on_done(struct gateway_call *c)
{
    struct viewer *v = container_of(c, struct viewer, rest.gateway);

    rest_release(&v->rest);
    arena_release(&v->carrier.arena);
    v->is_done = true;
}

/* With a limit it reads a page. */
static void view(size_t i, const char *query)
{
    struct viewer *v = &viewers[i];

    *v = (struct viewer){
        .carrier = {.who = &v->who,
                    .client_id = "",
                    .host = "10.0.0.7:51312",
                    .peer = -1},
        .rest = {.gateway = {.carrier = &v->carrier,
                             .respond = viewer_on_response,
                             .done = viewer_on_done},
                 .request = {.method = REST_GET,
                             .path = bytes_of(strstr(query, "limit=") != NULL
                                                  ? "/v1/topics/t/records"
                                                  : "/v1/topics/t/events"),
                             .query = bytes_of(query)},
                 .flush = viewer_flush},
        .who.principal = bytes_of("User:alice"),
        .events = writer_growing()};
    rest_begin(node_of(i), &v->rest, node_of(i)->now);
}

static size_t count_in(const struct viewer *v, const char *text)
{
    size_t count = 0;

    for (size_t at = 0; at + strlen(text) <= v->events.len; at++)
        count += memcmp(v->events.data + at, text, strlen(text)) == 0;
    return count;
}

static void expect_records(size_t count)
{
    for (size_t i = 0; i < VIEWERS; i++)
        ck_assert_uint_eq(count_in(&viewers[i], "\"offset\":"), count);
}

static void produce(void)
{
    fleet_produce(f, 2, "t", 1);
    pass_ms(20);
}

static void begin(void)
{
    f = fleet_new(2, SHARDS);
    account = memory_account_new(memory_plan_make(128 << 20, SHARDS, 0), NULL);
    for (size_t i = 0; i < SHARDS; i++)
        node_of(i)->o.memory = account;
    fleet_create(f, "t", (const int32_t[]){2}, 1, "1");
    relay_status = STATUS_OK;
    fleet_filter_calls(f, count_fetches);
    for (size_t i = 0; i < VIEWERS; i++)
        view(i, i < VIEWERS - 1 ? "" : "format=json");
    pass_ms(100);
    produce();
    fetches = 0;
}

static void end(void)
{
    for (size_t i = 0; i < VIEWERS; i++)
        viewers[i].backlog = SIZE_MAX;
    pass_ms(4000);
    for (size_t i = 0; i < VIEWERS; i++) {
        ck_assert(viewers[i].is_done);
        writer_release(&viewers[i].events);
    }
    ck_assert_uint_eq(memory_used(account, MEMORY_REQUESTS), 0);
    ck_assert_uint_eq(memory_used(account, MEMORY_READERS), 0);
    fleet_free(f);
    memory_account_free(account);
}

START_TEST(one_fetch_serves_all_shards_and_one_output_each)
{
    for (size_t i = 0; i < 5; i++)
        produce();
    expect_records(6);
    ck_assert_uint_eq(fetches, 5);
    ck_assert_ptr_nonnull(viewers[0].shared);
    ck_assert_ptr_eq(viewers[0].shared, viewers[2].shared);
    ck_assert_ptr_eq(viewers[1].shared, viewers[3].shared);
    ck_assert_ptr_ne(viewers[VIEWERS - 1].shared,
                     viewers[1].shared); /* it has another format */
    ck_assert_uint_eq(viewers[0].events.len, viewers[3].events.len);
    ck_assert_mem_eq(viewers[0].events.data, viewers[3].events.data,
                     viewers[0].events.len);
    ck_assert_uint_eq(viewers[0].carrier.used.fetched, viewers[2].carrier.used.fetched);
}
END_TEST

START_TEST(a_slow_viewer_reads_alone_and_joins_again)
{
    viewers[0].backlog = 1 << 20;
    for (size_t i = 0; i < 5; i++)
        produce();
    ck_assert_uint_lt(count_in(&viewers[0], "\"offset\":"), 6);
    ck_assert_uint_eq(count_in(&viewers[2], "\"offset\":"), 6);
    viewers[0].backlog = 0;
    pass_ms(300);
    fetches = 0;
    produce();
    expect_records(7);
    ck_assert_uint_eq(fetches, 1);
}
END_TEST

START_TEST(after_a_change_of_the_metadata_the_leader_authorizes_each_again)
{
    fleet_create(f, "other", (const int32_t[]){1}, 1, "1");
    produce();
    pass_ms(100);
    expect_records(2);
    ck_assert_uint_ge(fetches, VIEWERS);
}
END_TEST

START_TEST(an_error_of_the_shared_fetch_ends_no_stream)
{
    relay_status = STATUS_TOPIC_AUTHORIZATION_FAILED;
    produce();
    relay_status = STATUS_OK;
    produce();
    pass_ms(300);
    expect_records(3);
}
END_TEST

START_TEST(a_stream_is_refused_without_memory)
{
    viewers[0].backlog = SIZE_MAX;
    pass_ms(4000);
    writer_release(&viewers[0].events);
    size_t counted = 0;

    memory_charge(account, MEMORY_READERS, &counted, 128 << 20);
    view(0, "");
    pass_ms(100);
    memory_charge(account, MEMORY_READERS, &counted, 0);
    ck_assert_int_eq(viewers[0].rest.status, 503);
    ck_assert_uint_eq(count_in(&viewers[0], "memory.limit"), 1);
}
END_TEST

static struct allowance *waiting_claim;

static bool allow_small_claims(struct wire *w, struct allowance *a)
{
    if (a->least > MEMORY_SMALL_BYTES)
        waiting_claim = a;
    return a->least <= MEMORY_SMALL_BYTES;
}

static void reopen_with_short_memory(const char *query)
{
    viewers[0].backlog = SIZE_MAX;
    pass_ms(4000);
    writer_release(&viewers[0].events);
    waiting_claim = NULL;
    node_of(0)->o.wire->allow = allow_small_claims;
    view(0, query);
    pass_ms(100);
}

static bool allow_growing_share(struct wire *w, struct allowance *a)
{
    a->bytes = fetches == 0 ? a->least : 256 << 10;
    return true;
}

START_TEST(a_stream_reads_only_its_share)
{
    viewers[0].backlog = SIZE_MAX;
    pass_ms(4000);
    writer_release(&viewers[0].events);
    for (size_t i = 1; i < VIEWERS; i++)
        viewers[i].backlog = 1 << 20;
    produce();
    produce();
    fetches = 0;
    node_of(0)->o.wire->allow = allow_growing_share;
    view(0, "offset=earliest");
    pass_ms(100);
    ck_assert_uint_eq(count_in(&viewers[0], "\"offset\":"), 3);
    ck_assert_uint_eq(fetch_max_bytes[0], 64 << 10);
    ck_assert_uint_eq(fetch_max_bytes[1], 256 << 10);
}
END_TEST

START_TEST(a_live_or_resumed_stream_of_small_batches_does_not_wait_for_memory)
{
    char query[256] = "";

    write_u8(&viewers[0].events, 0);
    if (_i == 1) {
        const char *id = strstr((const char *)viewers[0].events.data, "id: ") + 4;

        snprintf(query, sizeof query, "cursor=%.*s", (int)strcspn(id, "\n"), id);
    }
    reopen_with_short_memory(query);
    produce();
    ck_assert_ptr_null(waiting_claim);
    ck_assert_uint_eq(count_in(&viewers[0], "\"offset\":"), 1 + (size_t)_i);
}
END_TEST

START_TEST(after_an_expired_wait_readers_ask_again_and_pages_for_a_minute)
{
    enum { RECORDS = 8000 }; /* about 150 KB */

    for (size_t i = 0; i < VIEWERS; i++)
        viewers[i].backlog = SIZE_MAX;
    fleet_produce(f, 2, "t", RECORDS);
    reopen_with_short_memory(_i ? "offset=1&limit=1" : "offset=1");
    ck_assert_uint_gt(waiting_claim->least, 10 * (size_t)RECORDS);
    pass_ms(MEMORY_WAIT_MS + (_i == 2 ? 60000 : 0));
    node_of(0)->o.wire->allow = NULL;
    waiting_claim->bytes = 0;
    waiting_claim->ready(waiting_claim);
    pass_ms(300);
    ck_assert_int_eq(viewers[0].rest.status, _i == 2 ? 503 : 200);
    ck_assert_uint_eq(count_in(&viewers[0], "\"offset\":"), _i ? _i == 1 : RECORDS);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, one_fetch_serves_all_shards_and_one_output_each);
    tcase_add_test(tc, a_slow_viewer_reads_alone_and_joins_again);
    tcase_add_test(tc, after_a_change_of_the_metadata_the_leader_authorizes_each_again);
    tcase_add_test(tc, an_error_of_the_shared_fetch_ends_no_stream);
    tcase_add_test(tc, a_stream_is_refused_without_memory);
    tcase_add_test(tc, a_stream_reads_only_its_share);
    tcase_add_loop_test(
        tc, a_live_or_resumed_stream_of_small_batches_does_not_wait_for_memory, 0, 2);
    tcase_add_loop_test(
        tc, after_an_expired_wait_readers_ask_again_and_pages_for_a_minute, 0, 3);
}
