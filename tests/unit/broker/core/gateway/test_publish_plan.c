/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/publish_plan.h"
#include "tests/support/suite.h"

static bool is_unsettled_after(enum status status, bool was_retried)
{
    struct publish_batch batch = {.status = status, .was_retried = was_retried};
    struct publish_producer producer = {0};

    publish_return_sequences(
        &(struct publish){.producer = &producer, .batches = &batch, .batch_count = 1});
    publish_producer_release(&producer);
    return producer.is_unsettled;
}

START_TEST(a_producer_goes_on_only_if_the_outcome_of_its_batch_is_known)
{
    ck_assert(!is_unsettled_after(STATUS_OK, true));
    ck_assert(!is_unsettled_after(STATUS_MESSAGE_TOO_LARGE, false));
    ck_assert(is_unsettled_after(STATUS_MESSAGE_TOO_LARGE, true));
    ck_assert(is_unsettled_after(STATUS_NOT_LEADER, false));
    ck_assert(is_unsettled_after(STATUS_UNKNOWN, false));
    ck_assert(is_unsettled_after(STATUS_OUT_OF_ORDER_SEQUENCE, false));
    ck_assert(is_unsettled_after(STATUS_INVALID_PRODUCER_EPOCH, false));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_producer_goes_on_only_if_the_outcome_of_its_batch_is_known);
}
