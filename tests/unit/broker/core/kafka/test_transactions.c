/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's transactional producers and read_committed consumers. */
#include "broker/core/kafka/transactions.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/kafka/transactional.h"

#include <stdio.h>
#include <string.h>

/* Partition 0, and another one, whose error is returned. */
static int add_partitions(const struct txn_producer *p, int16_t version, int32_t other)
{
    struct kafka_txn_topic topic = {"t", 2, (int32_t[]){0, other}};
    const struct kafka_add_partitions_to_txn_request q = {p->name, p->id, p->epoch, 1,
                                                          &topic};
    const struct kafka_add_partitions_to_txn_response *a =
        consumers_ask(KAFKA_ADD_PARTITIONS_TO_TXN, version, &q);

    ck_assert_int_eq(a->topics[0].partitions[1].partition, other);
    return a->topics[0].partitions[1].error;
}

static int add_offsets(const struct txn_producer *p, int16_t version)
{
    const struct kafka_add_offsets_to_txn_request q = {p->name, p->id, p->epoch, "g"};
    const struct kafka_add_offsets_to_txn_response *a =
        consumers_ask(KAFKA_ADD_OFFSETS_TO_TXN, version, &q);

    return a->error;
}

/* Offset 7 of partition 0. `member` may be NULL. */
static int commit_offset(const struct txn_producer *p, int16_t version,
                         const struct consumer *member)
{
    const struct topic *t = image_topic(fake_wire_node(wire, 0)->image, bytes_of("t"));
    struct kafka_txn_offset_partition row = {0, 7, 1, bytes_of("note")};
    struct kafka_txn_offset_topic topic = {"t", t != NULL ? t->id : (struct uuid){{9}}, 1,
                                           &row};
    const struct consumer m =
        member != NULL ? *member : (struct consumer){.id = "", .epoch = -1};
    const struct kafka_txn_offset_commit_request q = {
        p->name, "g", p->id, p->epoch, m.epoch, m.id, m.instance, 1, &topic};
    const struct kafka_txn_offset_commit_response *a =
        consumers_ask(KAFKA_TXN_OFFSET_COMMIT, version, &q);

    return a->topics[0].partitions[0].error;
}

static const struct kafka_offset_fetch_partition_result *fetch_offset(bool require_stable)
{
    struct kafka_offset_fetch_topic topic = {
        .name = "t", .n_partitions = 1, .partitions = (int32_t[]){0}};
    const struct kafka_offset_fetch_request q = {.group_id = "g",
                                                 .n_topics = 1,
                                                 .topics = &topic,
                                                 .require_stable = require_stable};
    const struct kafka_offset_fetch_response *a =
        consumers_ask(KAFKA_OFFSET_FETCH, 7, &q);

    return a->topics[0].partitions;
}

static int64_t end_offset(int8_t isolation_level)
{
    struct kafka_list_offsets_partition row = {0, -1, -1};
    struct kafka_list_offsets_topic topic = {"t", 1, &row};
    const struct kafka_list_offsets_request q = {-1, isolation_level, 1, &topic, 0};
    const struct kafka_list_offsets_response *a =
        consumers_ask(KAFKA_LIST_OFFSETS, 7, &q);

    return a->topics[0].partitions[0].offset;
}

/* Begins a session. */
static const struct kafka_fetch_response *fetch(int8_t isolation_level, int64_t offset)
{
    struct kafka_fetch_partition row = {.fetch_offset = offset, .max_bytes = INT32_MAX};
    struct kafka_fetch_topic topic = {.name = "t", .n_partitions = 1, .partitions = &row};
    const struct kafka_fetch_request q = {.max_bytes = INT32_MAX,
                                          .isolation_level = isolation_level,
                                          .n_topics = 1,
                                          .topics = &topic,
                                          .rack_id = ""};

    return consumers_ask(KAFKA_FETCH, 12, &q);
}

static int find_coordinator(int8_t key_type)
{
    const struct kafka_find_coordinator_request q = {.key = "x", .key_type = key_type};
    const struct kafka_find_coordinator_response *a =
        consumers_ask(KAFKA_FIND_COORDINATOR, 3, &q);

    ck_assert_int_eq(a->node_id, a->error ? -1 : 1);
    return a->error;
}

START_TEST(version_1_must_add_partitions_and_groups)
{
    struct txn_producer p = txn_new("x");

    ck_assert_int_eq(add_partitions(&p, 3, 4), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(txn_produce(&p, 10), STATUS_INVALID_TRANSACTION_STATE);
    ck_assert_int_eq(txn_produce(&p, 11), STATUS_TRANSACTION_ABORTABLE);
    ck_assert_int_eq(commit_offset(&p, 3, NULL), STATUS_INVALID_TRANSACTION_STATE);
    ck_assert_int_eq(commit_offset(&p, 4, NULL), STATUS_TRANSACTION_ABORTABLE);
    ck_assert_int_eq(add_partitions(&p, 0, 1), 0);
    ck_assert_int_eq(add_offsets(&p, 0), 0);
    ck_assert_int_eq(txn_produce(&p, 11), 0);
    ck_assert_int_eq(commit_offset(&p, 4, NULL), 0);
    ck_assert_int_eq(txn_end(&p, 4, true), 0);
    ck_assert_int_eq(txn_end(&p, 4, false), STATUS_INVALID_TRANSACTION_STATE);
    ck_assert_int_eq(end_offset(1), 2);
    ck_assert_int_eq(fetch_offset(true)->offset, 7);
    ck_assert_int_eq(add_offsets(&p, 4), 0); /* with the same epoch */
}
END_TEST

START_TEST(version_2_adds_them_and_raises_the_epoch)
{
    struct txn_producer p = txn_new("x");

    ck_assert_int_eq(txn_produce(&p, 12), 0);
    ck_assert_int_eq(commit_offset(&p, (int16_t)_i, NULL), 0);
    ck_assert_int_eq(end_offset(0), 1);
    ck_assert_int_eq(end_offset(1), 0);
    ck_assert_int_eq(fetch_offset(true)->error, STATUS_UNSTABLE_OFFSET_COMMIT);
    ck_assert_int_eq(fetch_offset(false)->error, 0);
    ck_assert_int_eq(txn_end(&p, 5, true), 0);
    ck_assert_int_eq(p.epoch, 1);
    ck_assert_int_eq(fetch_offset(true)->offset, 7);
    ck_assert_int_eq(fetch_offset(true)->leader_epoch, 1);
    ck_assert(bytes_equal(fetch_offset(true)->metadata, bytes_of("note")));
}
END_TEST

START_TEST(a_fenced_producer_gets_the_code_that_its_version_knows)
{
    struct txn_producer p = txn_new("x");

    ck_assert_int_eq(txn_init(&p, 3), 0);
    ck_assert_int_eq(txn_new("x").epoch, 2);
    ck_assert_int_eq(txn_init(&p, 3), STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(txn_init(&p, 4), STATUS_PRODUCER_FENCED);
    for (int16_t version = 1; version <= 2; version++) {
        const int error =
            version == 1 ? STATUS_INVALID_PRODUCER_EPOCH : STATUS_PRODUCER_FENCED;

        ck_assert_int_eq(add_partitions(&p, version, 1), error);
        ck_assert_int_eq(add_offsets(&p, version), error);
        ck_assert_int_eq(txn_end(&p, version, true), error);
    }
    ck_assert_int_eq(txn_produce(&p, 12), STATUS_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(commit_offset(&p, 6, NULL), STATUS_INVALID_PRODUCER_EPOCH);
}
END_TEST

START_TEST(too_many_partitions_are_abortable_where_the_version_allows)
{
    struct kafka_call c = {.api = kafka_api(KAFKA_ADD_OFFSETS_TO_TXN), .version = 3};

    ck_assert_int_eq(kafka_transaction_error(&c, STATUS_TRANSACTION_ABORTABLE), 48);
    c.version = 4;
    ck_assert_int_eq(kafka_transaction_error(&c, STATUS_TRANSACTION_ABORTABLE), 120);
}
END_TEST

START_TEST(offsets_of_stale_members_and_deleted_topics_are_refused)
{
    const struct txn_producer p = txn_new("x");
    struct consumer a = {.id = "a"};

    consumer_join(&a);
    ck_assert_int_eq(commit_offset(&p, 5, &a), 0);
    ck_assert_int_eq(commit_offset(&p, 5, NULL), 0);
    a.epoch = -1;
    ck_assert_int_eq(commit_offset(&p, 5, &a), STATUS_ILLEGAL_GENERATION);
    ck_assert_int_eq(commit_offset(&p, 6, &a), STATUS_STALE_MEMBER_EPOCH);
    a = (struct consumer){.id = "", .instance = "static", .epoch = -1};
    ck_assert_int_eq(commit_offset(&p, 5, &a), STATUS_UNKNOWN_MEMBER);
    ask_delete(wire, "t");
    fake_wire_run(wire);
    ck_assert_int_eq(commit_offset(&p, 5, NULL), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(commit_offset(&p, 6, NULL), STATUS_UNKNOWN_TOPIC_ID);
}
END_TEST

START_TEST(without_a_coordinator_clients_get_codes_that_they_retry)
{
    struct txn_producer p = txn_new("x");
    const int32_t partition = internal_partition_after_split("x");

    for (unsigned shard = 0; shard < 2; shard++)
        image_topic_by_id(fake_wire_node(wire, shard)->image, groups_topic_id)
            ->partitions[partition]
            .leader = -1;
    ck_assert_int_eq(find_coordinator(1), STATUS_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(txn_produce(&p, 12), STATUS_NOT_ENOUGH_REPLICAS);
    ck_assert_int_eq(commit_offset(&p, 1, NULL), STATUS_COORDINATOR_NOT_AVAILABLE);
    ck_assert_int_eq(commit_offset(&p, 2, NULL), STATUS_COORDINATOR_LOADING);
}
END_TEST

START_TEST(a_stopping_broker_sends_clients_to_another_coordinator)
{
    struct txn_producer p = txn_new("x");

    txn_stop_broker();
    ck_assert_int_eq(txn_init(&p, 5), STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(add_partitions(&p, 3, 1), STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(add_offsets(&p, 4), STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(commit_offset(&p, 5, NULL), STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(txn_end(&p, 5, true), STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(find_coordinator(1), STATUS_NOT_COORDINATOR);
}
END_TEST

/* A connection passes on produce requests without waiting for the earlier ones. */
START_TEST(batches_stay_in_order_while_the_coordinator_is_asked)
{
    struct txn_producer p = txn_new("x");

    fake_wire_slow_mail(wire);
    for (; p.sequence < 40; p.sequence++) {
        txn_send(&p, 12, true);
        fake_wire_step(wire);
    }
    fake_wire_run(wire);
    ck_assert_ptr_null(strstr(kafka_client_heard(client), "error"));
    ck_assert_int_eq(end_offset(0), 40);
}
END_TEST

START_TEST(a_session_reports_the_stable_offset_and_aborted_transactions)
{
    struct txn_producer p = txn_new("x");
    struct kafka_fetch_request next = {
        .max_bytes = 1000, .isolation_level = 1, .session_epoch = 1, .rack_id = ""};
    const struct kafka_fetch_response *a;

    ck_assert_int_eq(txn_produce(&p, 12), 0);
    ck_assert_uint_gt(fetch(0, 0)->topics->partitions->records.in.len, 0);
    a = fetch(1, 0);
    ck_assert_int_eq(a->topics->partitions->high_watermark, 1);
    ck_assert_int_eq(a->topics->partitions->last_stable_offset, 0);
    ck_assert_uint_eq(a->topics->partitions->records.in.len, 0);
    next.session_id = a->session_id;
    a = consumers_ask(KAFKA_FETCH, 12, &next);
    ck_assert(!a->error && a->n_topics == 0);
    ck_assert_int_eq(txn_end(&p, 5, false), 0);
    next.session_epoch++;
    a = consumers_ask(KAFKA_FETCH, 12, &next);
    ck_assert_int_eq(a->topics->partitions->last_stable_offset, 2);
    ck_assert_uint_eq(a->topics->partitions->n_aborted_transactions, 1);
    ck_assert_int_eq(a->topics->partitions->aborted_transactions->producer_id, p.id);
    ck_assert(fetch(0, 0)->topics->partitions->aborted_transactions_is_null);
}
END_TEST

START_TEST(a_long_list_of_aborted_transactions_is_complete)
{
    enum { ABORTS = 1000 };
    struct txn_producer p = txn_new("x");

    for (int i = 0; i < ABORTS; i++)
        ck_assert(txn_produce(&p, 12) == 0 && txn_end(&p, 5, false) == 0);
    for (int64_t offset = 0; offset / 2 < ABORTS;) {
        const struct kafka_fetch_partition_result *r =
            fetch(1, offset)->topics->partitions;

        ck_assert_uint_gt(r->n_aborted_transactions, 0);
        for (size_t i = 0; i < r->n_aborted_transactions; i++, offset += 2)
            ck_assert_int_eq(r->aborted_transactions[i].first_offset, offset);
    }
}
END_TEST

START_TEST(the_transactional_id_needs_an_acl_of_its_own)
{
    struct txn_producer p = txn_new("x");

    consumers_enforce_acls();
    consumers_add_acl(ACL_ALLOW, ACL_TOPIC, "t");
    txn_send(&(struct txn_producer){.name = "x"}, 12, false); /* the id is ignored */
    fake_wire_run(wire);
    ck_assert_int_eq(end_offset(0), 1);
    for (int round = 0; round < 2; round++) {
        const int error = round == 0 ? STATUS_TRANSACTIONS_NOT_ALLOWED : 0;

        ck_assert_int_eq(find_coordinator(1), error);
        ck_assert_int_eq(txn_init(&p, 5), error);
        ck_assert_int_eq(add_partitions(&p, 3, 1), error);
        ck_assert_int_eq(add_offsets(&p, 4), error);
        ck_assert_int_eq(txn_produce(&p, 11), error);
        ck_assert_int_eq(commit_offset(&p, 4, NULL), error);
        ck_assert_int_eq(txn_end(&p, 4, true), error);
        consumers_add_acl(ACL_ALLOW, ACL_TRANSACTIONAL_ID, "x");
    }
    consumers_add_acl(ACL_DENY, ACL_TOPIC, "t");
    ck_assert_int_eq(add_partitions(&p, 3, 1), STATUS_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_eq(commit_offset(&p, 6, NULL), STATUS_TOPIC_AUTHORIZATION_FAILED);
    consumers_add_acl(ACL_DENY, ACL_GROUP, "g");
    ck_assert_int_eq(add_offsets(&p, 4), STATUS_GROUP_AUTHORIZATION_FAILED);
    ck_assert_int_eq(commit_offset(&p, 6, NULL), STATUS_GROUP_AUTHORIZATION_FAILED);
}
END_TEST

START_TEST(transactions_are_offered_from_level_3)
{
    const struct kafka_api_versions_request q = {.client_software_name = "a",
                                                 .client_software_version = "1"};
    const int keys[] = {24, 25, 26, 27, 28, 65, 66};
    const bool is_offered = _i == 3;
    const int error = is_offered ? 0 : STATUS_TRANSACTIONS_NOT_ALLOWED;
    const char *text;
    char key[24];

    consumers_set_level(_i);
    text = txn_ask_text(KAFKA_API_VERSIONS, 3, &q);
    ck_assert_int_eq(strstr(text, "'transaction.version' max=2") != NULL, is_offered);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        snprintf(key, sizeof key, "key=%d", keys[i]);
        ck_assert_int_eq(strstr(text, key) != NULL, is_offered);
    }
    ck_assert_int_eq(find_coordinator(1), error);
    ck_assert_int_eq(find_coordinator(2), STATUS_INVALID_REQUEST);
    ck_assert_int_eq(txn_init(&(struct txn_producer){"x", -1, -1, 0}, 5), error);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, txn_scene_begin, consumers_end);
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, version_1_must_add_partitions_and_groups);
    tcase_add_loop_test(tc, version_2_adds_them_and_raises_the_epoch, 5, 7);
    tcase_add_test(tc, a_fenced_producer_gets_the_code_that_its_version_knows);
    tcase_add_test(tc, too_many_partitions_are_abortable_where_the_version_allows);
    tcase_add_test(tc, offsets_of_stale_members_and_deleted_topics_are_refused);
    tcase_add_test(tc, without_a_coordinator_clients_get_codes_that_they_retry);
    tcase_add_test(tc, a_stopping_broker_sends_clients_to_another_coordinator);
    tcase_add_test(tc, batches_stay_in_order_while_the_coordinator_is_asked);
    tcase_add_test(tc, a_session_reports_the_stable_offset_and_aborted_transactions);
    tcase_add_test(tc, a_long_list_of_aborted_transactions_is_complete);
    tcase_add_test(tc, the_transactional_id_needs_an_acl_of_its_own);
    tcase_add_loop_test(tc, transactions_are_offered_from_level_3, 2, 4);
}
