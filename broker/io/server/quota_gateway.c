/* SPDX-License-Identifier: Apache-2.0
 *
 * Charges of HTTP requests whose cost is known only afterwards. */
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
 * it pays for what it was given, and waits for the debt that it finds before it gets
 * more. */
void quotas_charge_read(struct call *call)
{
    const struct connection *c = call->connection;
    struct quota_client *q = c->quota;

    if (q == NULL || !quota_call_of(call)->is_metered || c->protocol->start == NULL ||
        call->request.used.fetched == 0)
        return;
    if (q->limits[QUOTA_FETCH].account != NULL)
        quota_account_charge(q->limits[QUOTA_FETCH], (double)call->request.used.fetched,
                             quota_now_ms(q));
    call->request.used.fetched = 0;
    q->has_read_turn = false;
}
