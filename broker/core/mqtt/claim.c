/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/claim.h"

#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/messages.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

THRESHOLD(LOAD_CEILING, 200, 25); /* percent; from there on claims wait */
THRESHOLD(SMALL_PAGES_MAX, 8, 1); /* in flight */

enum {
    GRANT_POLL_MS = 10,
    GRANT_UNUSED_MS = MQTT_ASK_MS,
    OVERDRAWN_MS = 1000,       /* how long a slow client delays the next claim */
    OVERDRAWN_FULL_MS = 10000, /* by then, clients that do not read are closed */
};

/* ---- grants ---- */

static bool claims_are_below_ceiling(const struct mqtt_shard *s)
{
    return mqtt_hub_load_with(s, s->node->delivery_bytes + s->reserved_bytes) <
           LOAD_CEILING;
}

/* Clients that do not read can keep the load above the ceiling. The others then take one
 * claim at a time. */
static bool claims_may_overdraw(const struct mqtt_shard *s, size_t bytes)
{
    const struct mqtt_client *c = s->overdrawn;
    const bool has_room =
        memory_share(node_memory(s->node), MEMORY_INPUT) > bytes / MEMORY_SHARES;
    const int64_t wait_ms = has_room ? OVERDRAWN_MS : OVERDRAWN_FULL_MS;

    return c == NULL || s->node->now.mono_ms - c->claim.granted_ms >= wait_ms ||
           (c->claim.state != MQTT_CLAIM_GRANTED && c->claim.page_bytes == 0 &&
            mqtt_outbox_is_drained(c) &&
            (has_room || mqtt_outbox_open_retained_bytes(&c->outbox) == 0));
}

/* Picks the claim that is granted above the ceiling, or NULL. Oldest and smallest first
 * alternate, so that a client does not wait for each slow one before it. */
static struct mqtt_client *claims_overdraw(struct mqtt_shard *s)
{
    const int64_t now_ms = s->node->now.mono_ms;
    const bool is_reversed = now_ms - s->order_ms >= OVERDRAWN_MS;
    const bool is_smallest = s->grants_smallest != is_reversed;
    struct mqtt_client *c = is_smallest ? container_of(heap_first(&s->claims_by_size),
                                                       struct mqtt_client, claim.by_size)
                                        : TAILQ_FIRST(&s->claims);

    if (!claims_may_overdraw(s, c->claim.bytes))
        return NULL;
    if (is_reversed)
        s->order_ms = now_ms;
    s->grants_smallest = is_smallest;
    s->overdrawn = c;
    return c;
}

static void claim_leave_small_queue(struct mqtt_client *c)
{
    if (c->claim.waits_for_small_page)
        TAILQ_REMOVE(&c->shard->small_claims, c, claim.small_link);
    c->claim.waits_for_small_page = false;
}

static void claim_end(struct mqtt_client *c)
{
    claim_leave_small_queue(c);
    heap_remove(&c->shard->claims_by_size, &c->claim.by_size);
    if (c->claim.state == MQTT_CLAIM_WAITING)
        TAILQ_REMOVE(&c->shard->claims, c, claim.link);
    else if (c->claim.state == MQTT_CLAIM_GRANTED)
        c->shard->reserved_bytes -= c->claim.bytes;
    c->claim.state = MQTT_CLAIM_NONE;
}

/* Nothing reports that a socket has freed a message, so the load is polled. */
static void claims_on_timer(struct node *n, struct timer *timer)
{
    struct mqtt_shard *s = container_of(timer, struct mqtt_shard, grant);
    struct mqtt_client *c;

    while ((c = TAILQ_FIRST(&s->claims)) != NULL &&
           (claims_are_below_ceiling(s) || (c = claims_overdraw(s)) != NULL)) {
        claim_end(c);
        c->claim.state = MQTT_CLAIM_GRANTED;
        c->claim.granted_ms = n->now.mono_ms;
        s->reserved_bytes += c->claim.bytes;
        mqtt_outbox_send(c);
    }
    while ((c = TAILQ_FIRST(&s->small_claims)) != NULL &&
           s->small_pages < SMALL_PAGES_MAX) {
        mqtt_outbox_send(c);
        if (c == TAILQ_FIRST(&s->small_claims))
            claim_leave_small_queue(c);
    }
    if (!TAILQ_EMPTY(&s->claims))
        timer_set(n, timer, n->now.mono_ms + GRANT_POLL_MS);
}

static void claims_schedule(struct mqtt_shard *s)
{
    s->grant.fire = claims_on_timer;
    if (!TAILQ_EMPTY(&s->claims))
        timer_set(s->node, &s->grant, s->node->now.mono_ms);
}

/* ---- a client's claim ---- */

/* Sizes within a power of two count as equal, and among those the newest comes first. */
static int64_t claim_rank(size_t bytes, uint32_t number)
{
    return ((int64_t)(64 - __builtin_clzll(bytes)) << 32) - number;
}

/* Whether the client may take so many bytes now; claim_end follows if it does. Otherwise
 * it waits. */
static bool claim_ask(struct mqtt_client *c, size_t bytes)
{
    struct mqtt_shard *s = c->shard;

    if (c->claim.state == MQTT_CLAIM_GRANTED ||
        (TAILQ_EMPTY(&s->claims) && claims_are_below_ceiling(s)))
        return true;
    if (c->claim.state == MQTT_CLAIM_NONE) {
        c->claim.state = MQTT_CLAIM_WAITING;
        c->claim.bytes = bytes;
        TAILQ_INSERT_TAIL(&s->claims, c, claim.link);
        CHECK(heap_set(&s->claims_by_size, &c->claim.by_size,
                       claim_rank(bytes, s->claim_count++)));
        claims_schedule(s);
    }
    return false;
}

/* The same for a small page instead of the full one that it waits for. */
static bool claim_ask_small_page(struct mqtt_client *c)
{
    struct mqtt_shard *s = c->shard;

    CHECK(c->claim.state == MQTT_CLAIM_WAITING);
    if (!c->claim.waits_for_small_page)
        TAILQ_INSERT_TAIL(&s->small_claims, c, claim.small_link);
    c->claim.waits_for_small_page = true;
    return c == TAILQ_FIRST(&s->small_claims) && s->small_pages < SMALL_PAGES_MAX;
}

/* A message that another client holds takes no further memory. */
bool mqtt_claim_delivery(struct mqtt_client *c, const struct mqtt_delivery *d)
{
    if (d->bytes.len <= mqtt_outbox_short_bytes())
        return true;
    if (d->refs == 1 && !claim_ask(c, d->bytes.len))
        return false;
    claim_end(c);
    return true;
}

/* A page of one byte has no message, but tells whether there is one, and its size. The
 * margin above `needed_bytes` is for a message that is replaced during the wait. */
bool mqtt_claim_page(struct mqtt_client *c, size_t needed_bytes, uint32_t *bytes_max)
{
    const size_t full_bytes = (size_t)RETAINED_PAGE_BYTES + MQTT_RETAINED_MESSAGE_MAX;
    size_t bytes = needed_bytes > 0
                       ? amount_min(RETAINED_PAGE_BYTES + 2 * needed_bytes, full_bytes)
                       : full_bytes;
    const bool is_small = !claim_ask(c, bytes);

    if (is_small && (needed_bytes > 0 || !claim_ask_small_page(c)))
        return false;
    if (is_small)
        bytes = memory_share(node_memory(c->node), MEMORY_INPUT) > 0
                    ? mqtt_outbox_short_bytes()
                    : 1;
    claim_end(c);
    mqtt_claim_end_page(c); /* of a request that was cancelled */
    *bytes_max = bytes < full_bytes ? (uint32_t)bytes : 0;
    c->claim.page_bytes = bytes;
    c->claim.has_small_page = is_small;
    c->shard->reserved_bytes += bytes;
    c->shard->small_pages += is_small;
    return true;
}

void mqtt_claim_end_page(struct mqtt_client *c)
{
    c->shard->small_pages -= c->claim.has_small_page;
    c->claim.has_small_page = false;
    c->shard->reserved_bytes -= c->claim.page_bytes;
    c->claim.page_bytes = 0;
    claims_schedule(c->shard);
}

void mqtt_claim_tick(struct mqtt_client *c)
{
    if (c->claim.state == MQTT_CLAIM_GRANTED &&
        c->node->now.mono_ms - c->claim.granted_ms >= GRANT_UNUSED_MS)
        claim_end(c);
}

void mqtt_claim_release(struct mqtt_client *c)
{
    claim_end(c);
    mqtt_claim_end_page(c);
    if (c->shard->overdrawn == c)
        c->shard->overdrawn = NULL;
}
