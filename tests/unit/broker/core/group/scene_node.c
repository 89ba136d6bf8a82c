/* SPDX-License-Identifier: Apache-2.0
 *
 * The scene has no node. Only transactions need one, and ../transaction tests them. */
#include "broker/core/records/records.h"
#include "broker/core/records/registration.h"

#include <stdlib.h>

void node_call(struct node *n, struct peer_call *c)
{
    abort();
}

void node_call_for_client(struct node *n, struct peer_call *c)
{
    abort();
}

struct partition *node_partition(const struct node *n, struct uuid topic_id,
                                 int32_t number)
{
    abort();
}

bool registration_begin(struct node *n, struct registration_check *check)
{
    abort();
}

int32_t registration_coordinator_number(int64_t producer_id)
{
    abort();
}

int64_t registration_number(const struct partition *p,
                            const Leat__TransactionProducer *producer)
{
    abort();
}

bool registration_may_lack_marker(const struct node *n, const struct partition *p,
                                  int32_t began_epoch)
{
    abort();
}
