/* SPDX-License-Identifier: Apache-2.0
 *
 * What subscribers get: every message that is owed (Q3), and no older message after a
 * newer one (Q5). */
#include "tests/sim/oracle_mqtt_inner.h"

#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdio.h>

static bool ledger_name_has_transactions(const struct mqtt_ledger *l, int name)
{
    const struct swarm *swarm = l->oracle->swarm;

    return swarm->transactions > 0 && swarm_mqtt_topic(swarm) >= 0 &&
           mqtt_name_topic(name) != 0;
}

/* ---- Q3 ---- */

/* Messages of QoS 0 are not kept for a later connection. Brokers go by their clocks. */
static bool ledger_precedes_connection(const struct mqtt_ledger *l,
                                       const struct packet *p, int connection)
{
    const moment skew = (l->clocks.most_ms - l->clocks.least_ms + 1) * MILLISECOND;

    return l->packets[connection].previous_connection > 0 &&
           p->sent_at <= l->packets[connection].accepted_at + skew;
}

/* Whether the subscriber, now on `connection`, can go without the packet. */
static bool ledger_is_settled(const struct mqtt_ledger *l, int packet, int subscriber,
                              int connection)
{
    const struct subscriber *s = &l->subscribers[subscriber];
    const struct packet *p = &l->packets[packet];

    return p->got[subscriber] == s->session ||
           p->end <= oracle_deleted_before(l->oracle, p->partition) ||
           (s->is_bridge && p->sent.client == s->client) ||
           (p->sent.qos == 0 && ledger_precedes_connection(l, p, connection));
}

/* A record before the receipt's that the subscriber must have by now and lacks, or 0. */
static int ledger_find_skipped(const struct mqtt_ledger *l, const struct receipt *r)
{
    const struct subscriber *s = &l->subscribers[r->subscriber];
    const struct packet *p = &l->packets[r->packet];
    const int newest = s->names[p->sent.name].newest_owed;
    const int owed_from = s->filters[p->sent.name % DEVICE_FILTERS].owed_from;
    const bool was_live = l->packets[newest].got_live[r->subscriber] == s->session;

    if (r->is_retained || !r->follows_suback)
        return 0;
    for (int i = p->previous; i > 0 && i != newest; i = l->packets[i].previous) {
        const bool follows_newest =
            ledger_is_older(l, newest, i) &&
            (l->packets[newest].partition == l->packets[i].partition ||
             !ledger_name_has_transactions(l, p->sent.name));

        if (l->packets[newest].end > 0 && l->packets[i].rank < l->packets[newest].rank)
            break;
        if ((i >= owed_from ||
             (follows_newest && (was_live || l->packets[i].sent.is_retained))) &&
            ledger_is_older(l, i, r->packet) &&
            !ledger_is_settled(l, i, r->subscriber, r->connection))
            return i;
    }
    return 0;
}

static void ledger_check_completeness(struct mqtt_ledger *l, const struct receipt *r)
{
    struct subscriber *s = &l->subscribers[r->subscriber];
    const struct packet *p = &l->packets[r->packet];
    int *newest = &s->names[p->sent.name].newest_owed;
    const int skipped = ledger_find_skipped(l, r);

    if (skipped > 0)
        oracle_violation(l->oracle, "Q3",
                         "device %d gets packet %d without %d, which is stored before it",
                         r->subscriber / DEVICE_USERS, r->packet, skipped);
    if (!r->is_retained && r->is_exactly_once && p->got_live[r->subscriber] == s->session)
        oracle_violation(l->oracle, "Q3", "device %d gets packet %d twice with QoS 2",
                         r->subscriber / DEVICE_USERS, r->packet);
    if (r->follows_suback &&
        (l->packets[*newest].end == 0 || p->rank > l->packets[*newest].rank))
        *newest = r->packet;
}

/* ---- Q5 ---- */

/* The message that the receipt replaces although it is newer, or 0. A subscription gets
 * the retained message also if others without RETAIN have followed that. */
static int ledger_find_newer(const struct mqtt_ledger *l, const struct newest_messages *n,
                             const struct receipt *r)
{
    const int newest = r->is_retained ? n->retained : n->any;
    const struct packet *p = &l->packets[newest];
    const int owed_from =
        l->subscribers[r->subscriber].filters[p->sent.name % DEVICE_FILTERS].owed_from;

    /* It may have been deleted before the retained state had it. */
    if (r->is_retained && p->end > 0 &&
        p->end <= oracle_deleted_before(l->oracle, p->partition))
        return 0;
    /* An open transaction holds a former partition back, but neither the retained state
     * nor a new subscription's other partitions. */
    if (newest > 0 && ledger_name_has_transactions(l, p->sent.name) &&
        (p->sent.is_retained || r->packet < owed_from) &&
        p->partition != l->packets[r->packet].partition)
        return 0;
    return ledger_is_older(l, r->packet, newest) ? newest : 0;
}

static void ledger_update_newest(const struct mqtt_ledger *l, struct newest_messages *n,
                                 int packet)
{
    if (!ledger_is_older(l, packet, n->any))
        n->any = packet;
    if (l->packets[packet].sent.is_retained && !ledger_is_older(l, packet, n->retained))
        n->retained = packet;
}

/* A new connection may repeat messages in order, and must then reach the newest again. */
static void ledger_check_age(struct mqtt_ledger *l, const struct receipt *r)
{
    struct subscriber *s = &l->subscribers[r->subscriber];
    const struct packet *p = &l->packets[r->packet];
    struct subscribed_name *name = &s->names[p->sent.name];
    /* The connection that went past a message of QoS 0 may have left it out. */
    const bool is_repeated = p->got[r->subscriber] == s->session ||
                             (p->sent.qos == 0 && (!r->is_retained || s->is_bridge) &&
                              ledger_precedes_connection(l, p, r->connection));
    int newer;

    if (name->connection != r->connection)
        name->of_connection = (struct newest_messages){0};
    name->connection = r->connection;
    newer =
        ledger_find_newer(l, is_repeated ? &name->of_connection : &name->of_session, r);
    if (newer > 0)
        oracle_violation(l->oracle, "Q5",
                         "device %d gets %spacket %d in place of the newer %d",
                         r->subscriber / DEVICE_USERS,
                         r->is_retained ? "the retained " : "", r->packet, newer);
    newer = ledger_find_newer(l, &name->of_session, r);
    if (newer == 0 || !r->is_duplicate) { /* the program does not get a duplicate */
        name->replaced = newer;
        name->replaced_by = r->packet;
    }
    ledger_update_newest(l, &name->of_session, r->packet);
    ledger_update_newest(l, &name->of_connection, r->packet);
}

/* ---- receipts ---- */

static void ledger_check_receipt(struct mqtt_ledger *l, const struct receipt *r)
{
    const struct subscriber *s = &l->subscribers[r->subscriber];
    struct packet *p = &l->packets[r->packet];

    if (r->is_duplicate && p->got[r->subscriber] != s->session)
        return;
    if (packet_may_be_lost(p)) {
        l->subscribers[r->subscriber].names[p->sent.name].replaced = 0;
    } else {
        ledger_check_age(l, r);
        if (!r->is_duplicate)
            ledger_check_completeness(l, r);
    }
    p->got[r->subscriber] = s->session;
    if (!r->is_retained && !r->is_duplicate)
        p->got_live[r->subscriber] = s->session;
}

static void ledger_check_receipts(struct mqtt_ledger *l)
{
    for (; l->checked < l->receipt_count; l->checked++) {
        const struct receipt *r = &l->receipts[l->checked];
        const struct packet *p = &l->packets[r->packet];

        if (ledger_is_excused(l, p->sent.name))
            continue;
        if (p->end == 0 && !packet_may_be_lost(p))
            return;
        if (r->session == l->subscribers[r->subscriber].session)
            ledger_check_receipt(l, r);
    }
    l->checked = l->receipt_count = 0;
}

/* A bridge has the options No Local and Retain As Published. */
static void ledger_check_flags(struct mqtt_ledger *l, const struct mqtt_received *r,
                               int number)
{
    const struct mqtt_sent *sent = &l->packets[number].sent;
    const struct subscriber *s = &l->subscribers[r->subscriber];
    const int device = r->subscriber / DEVICE_USERS;

    if (r->qos != (sent->qos < r->subscribed_qos ? sent->qos : r->subscribed_qos) ||
        (r->is_retained != sent->is_retained && (r->is_retained || s->is_bridge)))
        oracle_violation(l->oracle, "Q3",
                         "device %d gets packet %d with QoS %d and RETAIN %d", device,
                         number, r->qos, r->is_retained);
    if (s->is_bridge && sent->client == s->client && !r->is_retained)
        oracle_violation(l->oracle, "Q3", "device %d, a bridge, gets its own packet %d",
                         device, number);
}

void mqtt_ledger_receive(struct mqtt_ledger *l, const struct mqtt_received *r)
{
    const int number = ledger_identify(l, r->name, r->payload, "Q3");
    const int name = l->packets[number].sent.name, filter = name % DEVICE_FILTERS;
    const struct subscriber *s = &l->subscribers[r->subscriber];

    MARK("an MQTT device receives a message");
    note(l->oracle->world, 0,
         r->is_duplicate ? "device receives again" : "device receives",
         r->subscriber / DEVICE_USERS, number, r->is_retained);
    if (!s->filters[filter].was_asked)
        oracle_violation(l->oracle, "Q3",
                         "device %d gets packet %d without a subscription",
                         r->subscriber / DEVICE_USERS, number);
    if (!r->is_duplicate && !ledger_is_excused(l, name))
        ledger_check_flags(l, r, number);
    l->receipts = must_realloc(l->receipts, (l->receipt_count + 1) * sizeof *l->receipts);
    l->receipts[l->receipt_count++] =
        (struct receipt){.subscriber = r->subscriber,
                         .session = s->session,
                         .connection = r->connection,
                         .packet = number,
                         .is_retained = r->is_retained,
                         .is_exactly_once = r->qos == 2,
                         .is_duplicate = r->is_duplicate,
                         .follows_suback = s->filters[filter].owed_from > 0};
    ledger_check_receipts(l);
}

/* ---- sessions ---- */

void mqtt_ledger_new_session(struct mqtt_ledger *l, int subscriber, int client,
                             bool is_bridge)
{
    struct subscriber *s = &l->subscribers[subscriber];

    *s = (struct subscriber){
        .session = s->session + 1, .client = client, .is_bridge = is_bridge};
}

void mqtt_ledger_set_away(struct mqtt_ledger *l, int subscriber, bool is_away)
{
    l->subscribers[subscriber].is_away = is_away;
}

/* A new subscription reads the retained state: nothing older than that may come. An open
 * transaction in the shared topic keeps later records out of that state. */
void mqtt_ledger_ask(struct mqtt_ledger *l, int subscriber, int filter)
{
    struct subscriber *s = &l->subscribers[subscriber];

    if (s->filters[filter].was_asked)
        return;
    s->filters[filter].was_asked = true;
    for (int name = filter; name < DEVICE_NAMES; name += DEVICE_FILTERS)
        if (!ledger_name_has_transactions(l, name))
            s->names[name].of_session.retained = ledger_retained_message(l, name);
}

void mqtt_ledger_subscribe(struct mqtt_ledger *l, int subscriber, int filter,
                           int connection)
{
    struct subscriber *s = &l->subscribers[subscriber];

    if (s->filters[filter].owed_from == 0)
        s->filters[filter].owed_from = l->count;
    s->filters[filter].granted_on = connection;
}

/* ---- the end ---- */

static bool ledger_name_is_current(struct mqtt_ledger *l, int subscriber, int connection,
                                   int name, char why[static 200])
{
    const struct subscriber *s = &l->subscribers[subscriber];
    const struct subscribed_name *n = &s->names[name];
    const int filter = name % DEVICE_FILTERS, device = subscriber / DEVICE_USERS;
    const int retained =
        s->filters[filter].owed_from > 0 ? ledger_retained_message(l, name) : 0;
    const struct packet *replaced = &l->packets[n->replaced];

    /* QoS 0 is owed only on the connection that has subscribed. */
    if (retained > 0 &&
        !ledger_is_settled(l, retained, subscriber,
                           s->filters[filter].granted_on == connection ? 0
                                                                       : connection) &&
        (l->packets[retained].sent.qos > 0 ||
         s->filters[filter].granted_on == connection))
        return snprintf(why, 200, "Q3 device %d lacks the retained packet %d", device,
                        retained) < 0;
    if (replaced->end > 0 &&
        replaced->end > oracle_deleted_before(l->oracle, replaced->partition))
        return snprintf(why, 200,
                        "Q5 device %d ends with a repetition of packet %d in place of "
                        "the newer %d",
                        device, n->replaced_by, n->replaced) < 0;
    return true;
}

static bool ledger_subscriber_is_current(struct mqtt_ledger *l, int subscriber,
                                         char why[static 200])
{
    const struct subscriber *s = &l->subscribers[subscriber];
    const int connection = ledger_last_connection(l, s->client, l->count);

    for (int name = 0; name < DEVICE_NAMES; name++)
        if (!ledger_is_excused(l, name) &&
            !ledger_name_is_current(l, subscriber, connection, name, why))
            return false;
    for (int i = 1; i < l->count; i++) {
        const struct packet *p = &l->packets[i];
        const int from = s->filters[p->sent.name % DEVICE_FILTERS].owed_from;

        if (from > 0 && i >= from && p->end > 0 &&
            !ledger_is_settled(l, i, subscriber, connection) &&
            !ledger_is_excused(l, p->sent.name))
            return snprintf(why, 200, "Q3 device %d lacks packet %d",
                            subscriber / DEVICE_USERS, i) < 0;
    }
    return true;
}

bool ledger_is_delivered(struct mqtt_ledger *l, char why[static 200])
{
    ledger_check_receipts(l);
    if (l->receipt_count > 0)
        return snprintf(why, 200, "Q3 packet %d is delivered and not stored",
                        l->receipts[l->checked].packet) < 0;
    for (int i = 0; i < DEVICE_SUBSCRIBERS; i++)
        if (l->subscribers[i].session > 0 && !l->subscribers[i].is_away &&
            !ledger_subscriber_is_current(l, i, why))
            return false;
    return true;
}
