/* SPDX-License-Identifier: Apache-2.0
 *
 * A will is as old as the moment at which its connection was last known open. It is
 * dropped if another connection has retained a message with its name since then, which is
 * neither a will nor a bridge's copy. A birth counts from the connection's last input on.
 *
 * The oracle knows both moments as intervals. Q1 requires a will that is certainly newer
 * than all such messages, and Q5 forbids one that is certainly older than one. */
#include "tests/sim/oracle_mqtt_inner.h"

#include "broker/core/metadata/image.h"
#include "proto/base/mark.h"

enum {
    TAKEOVER_MS = 1500, /* a little less than a CONNECT waits for the session's owner */
    TRANSIT_MS = 100,   /* besides the network's latency */
    TRANSIT_HOPS = 4,
};

struct interval {
    moment earliest, latest;
};

void oracle_mqtt_note_broker(struct oracle *o, const struct sim_broker *b)
{
    struct mqtt_ledger *l = o->mqtt;
    const int64_t skew_ms = sim_broker_now(b).wall_ms - oracle_wall_ms(o);

    l->clocks.least_ms = skew_ms < l->clocks.least_ms ? skew_ms : l->clocks.least_ms;
    l->clocks.most_ms = skew_ms > l->clocks.most_ms ? skew_ms : l->clocks.most_ms;
    for (int i = 0; i < (int)o->swarm->brokers; i++) {
        const struct image_broker *known =
            image_broker(node_image(b->shards[0].node), sim_id(i));

        if (o->brokers[i].life == BROKER_DOWN ||
            (known != NULL && known->state == BROKER_FENCED))
            l->broker_lost_at[i] = o->world->now;
    }
}

/* Its coordinator may have ended the connection without a word from its broker. */
static bool ledger_owner_may_be_lost(const struct mqtt_ledger *l, int connection)
{
    const struct packet *will = &l->packets[connection];

    if (l->broker_lost_at[will->lifetime->broker] >= will->lifetime->began)
        return true;
    for (int i = 1; i < l->count; i++) {
        const struct packet *other = &l->packets[i];

        if (other->lifetime != NULL && i != connection &&
            other->sent.client == will->sent.client &&
            other->lifetime->last_served >= will->lifetime->began &&
            other->lifetime->connect_age_ms >= TAKEOVER_MS)
            return true;
    }
    return false;
}

/* When a message was published, or a will's connection was last known open. */
static struct interval ledger_age_of(const struct mqtt_ledger *l, int number)
{
    const struct packet *p = &l->packets[number];
    const struct mqtt_lifetime *t = p->lifetime;

    if (!p->sent.is_will)
        return (struct interval){p->sent_at,
                                 p->end > 0 ? p->stored_at : l->oracle->world->now};
    if (ledger_owner_may_be_lost(l, number))
        return (struct interval){t->began, t->last_served};
    return (struct interval){t->last_open, t->last_served};
}

/* Brokers exchange durations, which omit their own transit and have the drift of their
 * clocks. A new coordinator takes both ages from its own wall clock. */
static moment ledger_age_error(const struct mqtt_ledger *l, moment since)
{
    const struct oracle *o = l->oracle;
    const moment drift = (o->world->now - since) / 1000000 * 2 * o->swarm->drift_ppm;
    const int64_t skew_ms =
        o->leader_changes > 0 ? 2 * (l->clocks.most_ms - l->clocks.least_ms) : 0;

    return (TRANSIT_MS + skew_ms) * MILLISECOND +
           TRANSIT_HOPS * o->swarm->latency_us * MICROSECOND + drift;
}

static bool packet_competes_with_will(const struct packet *p, const struct packet *will)
{
    return will->sent.is_retained && p->sent.is_retained && !p->sent.is_will &&
           !p->sent.is_bridged && p->sent.name == will->sent.name &&
           p->last_connection != will->sent.connection;
}

void ledger_check_stored_will(struct mqtt_ledger *l, int will)
{
    const struct packet *w = &l->packets[will];
    const moment alive = ledger_age_of(l, will).latest;
    const moment since = alive + ledger_age_error(l, alive);

    for (int i = w->previous_retained; i > 0 && l->packets[i].stored_at > since;
         i = l->packets[i].previous_retained) {
        const moment published = ledger_age_of(l, i).earliest;

        if (published > since && packet_competes_with_will(&l->packets[i], w) &&
            ledger_is_older(l, i, will))
            oracle_violation(
                l->oracle, "Q5",
                "device %d: will %d is stored behind packet %d, which is newer by %d ms",
                w->sent.device, will, i, (int)((published - alive) / MILLISECOND));
    }
}

/* The broker has had input from the connection at this moment or later. */
static moment ledger_last_input(const struct mqtt_ledger *l, int connection)
{
    for (int i = l->count - 1; i > connection; i--) {
        const struct packet *p = &l->packets[i];

        if (p->end > 0 && p->sent.connection == connection &&
            p->last_connection == connection)
            return p->sent_at;
    }
    return l->packets[connection].lifetime->began;
}

bool ledger_will_may_be_outdated(const struct mqtt_ledger *l, int will)
{
    const moment open = ledger_age_of(l, will).earliest,
                 heard = ledger_last_input(l, will);

    for (int i = l->count - 1; i > 0; i--) {
        const struct packet *p = &l->packets[i];
        const bool is_birth = l->packets[p->last_connection].sent.name == p->sent.name;
        const moment alive = is_birth && heard < open ? heard : open;

        if (packet_competes_with_will(p, &l->packets[will]) &&
            (p->end > 0 || packet_may_be_lost(p)) &&
            ledger_age_of(l, i).latest >= alive - ledger_age_error(l, alive)) {
            MARK("an outdated will is dropped");
            return true;
        }
    }
    return false;
}
