/* SPDX-License-Identifier: Apache-2.0
 *
 * A topic is deleted while a producer writes to it. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"

#include <stdatomic.h>
#include <string.h>

static atomic_bool is_deleted;

static void hide_topic(ProtobufCMessage *m, void *arg)
{
    Leat__MetadataResponse *metadata = (void *)m;

    if (m->descriptor != &leat__metadata_response__descriptor ||
        !atomic_load(&is_deleted))
        return;
    for (size_t i = 0; i < metadata->n_topics; i++)
        metadata->topics[i]->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
}

/* The outcome of a record whose leader answers `code` after the deletion. */
static int send_after_deletion(int code)
{
    const leat_record record = {.size = sizeof record, .topic = "orders"};
    leat_producer *p = leat_producer_open(client, NULL, NULL, NULL, &error);

    atomic_store(&is_deleted, false);
    topic_of("orders", 1);
    fake_broker_spoil(broker, hide_topic, NULL);
    ck_assert_int_eq(leat_producer_send_sync(p, &record, NULL, NULL, WAIT_MS, &error),
                     LEAT_OK);
    atomic_store(&is_deleted, true);
    fake_broker_fail(broker, RPC_PRODUCE, 0, 1000000, FAKE_REFUSE_PARTS, code);
    return leat_producer_send_sync(p, &record, NULL, NULL, WAIT_MS, &error);
}

START_TEST(records_fail_with_no_such_topic)
{
    ck_assert_int_eq(send_after_deletion(STATUS_UNKNOWN_TOPIC_OR_PARTITION),
                     LEAT_E_UNKNOWN_TOPIC_OR_PARTITION);
}
END_TEST

/* The metadata may come from a broker that lags: only the leader removes the doubt. */
START_TEST(a_record_stays_in_doubt_until_its_leader_confirms_the_deletion)
{
    ck_assert_int_eq(send_after_deletion(STATUS_NOT_LEADER), LEAT_E_MAYBE_PERSISTED);
    ck_assert_msg(strstr(error.text, "no such topic") != NULL, "%s", error.text);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_setup, scene_teardown);
    tcase_add_test(tc, records_fail_with_no_such_topic);
    tcase_add_test(tc, a_record_stays_in_doubt_until_its_leader_confirms_the_deletion);
}
