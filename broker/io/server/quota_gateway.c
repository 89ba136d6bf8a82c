/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges of HTTP and MQTT clients whose cost is known only afterwards. */
#include "broker/io/server/quota_client.h"

void quotas_charge_published(struct connection *c, struct call *call, size_t bytes)
{
    const struct quota_call *m = quota_call_of(call);

    if (c->quota != NULL && m->is_metered && bytes > m->demand.bytes &&
        c->quota->limits[QUOTA_PRODUCE].account != NULL)
        quota_account_charge(c->quota->limits[QUOTA_PRODUCE],
                             (double)(bytes - m->demand.bytes), c->set->now.mono_ms);
}

/* HTTP takes only some records of a batch, and may not come back on this connection. So
 * it queues with other consumers for an estimate, and the difference to what
 * it has delivered is settled here. */
void quotas_charge_read(struct call *call)
{
    const struct connection *c = call->connection;
    struct quota_client *q = c->quota;
    double unpaid;

    if (q == NULL || !quota_call_of(call)->is_metered || c->protocol->start == NULL)
        return;
    unpaid = (double)call->request.used.fetched - (double)q->read_paid;
    if (q->limits[QUOTA_FETCH].account != NULL && unpaid != 0)
        quota_account_charge(q->limits[QUOTA_FETCH], unpaid, quota_now_ms(q));
    call->request.used.fetched = q->read_paid = 0;
}

int64_t quotas_charge_afterwards(struct connection *c, enum quota_key key, size_t bytes)
{
    const struct quota_client *q = quota_client_of(c);

    if (q == NULL || q->limits[key].account == NULL)
        return 0;
    quota_account_charge(q->limits[key], (double)bytes, quota_now_ms(q));
    return quota_account_debt_ms(q->limits[key], quota_now_ms(q));
}
