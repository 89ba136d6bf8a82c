/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/oracle_mqtt.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/record/iterate.h"
#include "tests/sim/oracle_inner.h"

#include <inttypes.h>
#include <stdio.h>

/* Packets refer to each other by number; 0 is none. */
struct packet {
    struct mqtt_sent sent;
    bool is_acknowledged, has_stored_copy;       /* of an original */
    bool is_accepted, is_due, is_excused;        /* of a will */
    int64_t end;                                 /* behind its record; 0: not committed */
    const struct sim_partition *partition;       /* of its record */
    int previous, previous_retained;             /* the records of its name before it */
    int got[DEVICES_MAX], got_live[DEVICES_MAX]; /* the session that has received it */
};

struct subscriber {
    int session;
    int owed_from[DEVICE_FILTERS]; /* the first packet after SUBACK; 0: no subscription */
    int newest[DEVICE_NAMES];      /* that it has received after SUBACK */
};

struct receipt {
    int device, session, packet;
    bool is_retained, is_exactly_once, follows_suback;
};

struct mqtt_ledger {
    struct oracle *oracle;
    struct packet *packets;
    int count;
    bool is_shared_topic_excused;
    int newest[DEVICE_NAMES], newest_retained[DEVICE_NAMES];
    int newest_connection[DEVICE_TOPICS][PARTITIONS_MAX][DEVICES_MAX];
    struct subscriber subscribers[DEVICES_MAX];
    /* They wait while the oracle has not seen the record of the first. */
    struct receipt *receipts;
    size_t receipt_count, checked;
};

static int name_topic(int name)
{
    return name / DEVICE_FILTERS % DEVICE_TOPICS;
}

/* Offsets of the other clients' topic may repeat, or a name may have moved to a new
 * partition. */
static bool oracle_has_changed_shared_topic(struct oracle *o)
{
    const int topic = swarm_mqtt_topic(o->swarm);
    const struct sim_partition *p;

    for (size_t i = 0; topic >= 0 && (p = map_next(&o->partitions, &i)) != NULL;)
        if (p->topic == topic && (p->removed || p->loss_count > 0 ||

                                  p->id.partition >= o->swarm->partitions))
            return true;
    return false;
}

static bool ledger_is_excused(const struct mqtt_ledger *l, int name)
{
    return l->is_shared_topic_excused && name_topic(name) == 1;
}

/* The device's session has received it, or a trim or retention may have deleted it. */
static bool ledger_is_settled(const struct mqtt_ledger *l, int packet, int device)
{
    const struct packet *p = &l->packets[packet];

    return p->got[device] == l->subscribers[device].session ||
           p->end <= oracle_deleted_before(l->oracle, p->partition);
}

static void ledger_update_excuse(struct mqtt_ledger *l)
{
    l->is_shared_topic_excused =
        l->is_shared_topic_excused || oracle_has_changed_shared_topic(l->oracle);
}

void mqtt_name_text(int name, char out[static 8])
{
    memcpy(out, "0/0/0", 6);
    out[0] = (char)('0' + name / DEVICE_FILTERS / DEVICE_TOPICS);
    out[2] = (char)('0' + name_topic(name));
    out[4] = (char)('0' + name % DEVICE_FILTERS);
}

static int ledger_identify(struct mqtt_ledger *l, struct bytes name, struct bytes payload,
                           const char *id)
{
    const uint32_t number = payload.len == 4 ? load_u32(payload.data) : 0;
    char text[8] = "";

    if (number > 0 && number < (uint32_t)l->count)
        mqtt_name_text(l->packets[number].sent.name, text);
    if (text[0] == '\0' || !bytes_equal(name, bytes_of(text)))
        oracle_violation(l->oracle, id, "nobody has sent this message to %.*s",
                         (int)name.len, (const char *)name.data);
    return (int)number;
}

/* ---- deliveries ---- */

/* The record before `p` that the subscriber must have by now, or 0. */
static int ledger_required_before(const struct mqtt_ledger *l, const struct receipt *r)
{
    const struct subscriber *s = &l->subscribers[r->device];
    const struct packet *p = &l->packets[r->packet];
    const struct packet *newest = &l->packets[s->newest[p->sent.name]];

    if (r->is_retained || !r->follows_suback || p->end <= newest->end)
        return 0;
    if (p->previous >= s->owed_from[p->sent.name % DEVICE_FILTERS] ||
        newest->got_live[r->device] == s->session)
        return p->previous;
    return newest->end > 0 && l->packets[p->previous_retained].end > newest->end
               ? p->previous_retained
               : 0;
}

static void ledger_check_receipt(struct mqtt_ledger *l, const struct receipt *r)
{
    struct subscriber *s = &l->subscribers[r->device];
    struct packet *p = &l->packets[r->packet];
    const int required = ledger_required_before(l, r);

    if (required > 0 && !ledger_is_settled(l, required, r->device))
        oracle_violation(l->oracle, "Q3",
                         "device %d gets packet %d without %d, which is stored before it",
                         r->device, r->packet, required);
    if (!r->is_retained && r->is_exactly_once && p->got_live[r->device] == s->session)
        oracle_violation(l->oracle, "Q3", "device %d gets packet %d twice with QoS 2",
                         r->device, r->packet);
    p->got[r->device] = s->session;
    if (!r->is_retained)
        p->got_live[r->device] = s->session;
    if (r->follows_suback && p->end > l->packets[s->newest[p->sent.name]].end)
        s->newest[p->sent.name] = r->packet;
}

static void ledger_check_receipts(struct mqtt_ledger *l)
{
    ledger_update_excuse(l);
    for (; l->checked < l->receipt_count; l->checked++) {
        const struct receipt *r = &l->receipts[l->checked];

        if (ledger_is_excused(l, l->packets[r->packet].sent.name))
            continue;
        if (l->packets[r->packet].end == 0)
            return;
        if (r->session == l->subscribers[r->device].session)
            ledger_check_receipt(l, r);
    }
    l->checked = l->receipt_count = 0;
}

void mqtt_ledger_receive(struct mqtt_ledger *l, const struct mqtt_received *r)
{
    const int number = ledger_identify(l, r->name, r->payload, "Q3");
    const struct mqtt_sent *sent = &l->packets[number].sent;
    const struct subscriber *s = &l->subscribers[r->device];

    MARK("an MQTT device receives a message");
    note(l->oracle->world, 0, "device receives", r->device, number, r->is_retained);
    ledger_update_excuse(l);
    if (!ledger_is_excused(l, sent->name) &&
        (r->qos != (sent->qos < r->subscribed_qos ? sent->qos : r->subscribed_qos) ||
         (r->is_retained && !sent->is_retained)))
        oracle_violation(l->oracle, "Q3",
                         "device %d gets packet %d with QoS %d and RETAIN %d", r->device,
                         number, r->qos, r->is_retained);
    l->receipts = must_realloc(l->receipts, (l->receipt_count + 1) * sizeof *l->receipts);
    l->receipts[l->receipt_count++] = (struct receipt){
        r->device,      s->session,  number,
        r->is_retained, r->qos == 2, s->owed_from[sent->name % DEVICE_FILTERS] > 0};
    ledger_check_receipts(l);
}

void mqtt_ledger_new_session(struct mqtt_ledger *l, int device)
{
    l->subscribers[device] =
        (struct subscriber){.session = l->subscribers[device].session + 1};
}

void mqtt_ledger_subscribe(struct mqtt_ledger *l, int device, int filter)
{
    l->subscribers[device].owed_from[filter] = l->count;
}

/* ---- records ---- */

/* A CONNECT that the device gave up may reach the coordinator after a later one, so only
 * accepted connections have an order. */
static void ledger_check_order(struct mqtt_ledger *l, int number, int32_t partition)
{
    const struct mqtt_sent *sent = &l->packets[number].sent;
    int *newest = &l->newest_connection[name_topic(sent->name)][partition][sent->device];

    if (!l->packets[sent->connection].is_accepted)
        return;
    if (sent->connection < *newest)
        oracle_violation(
            l->oracle, "Q1",
            "device %d: %s %d of connection %d is stored behind connection %d",
            sent->device, sent->is_will ? "will" : "packet", number, sent->connection,
            *newest);
    *newest = sent->connection;
}

static void ledger_store(struct mqtt_ledger *l, const struct sim_partition *in,
                         const struct record *r)
{
    const int number = ledger_identify(l, r->key, r->value, "Q2");
    struct packet *p = &l->packets[number];
    struct packet *original = &l->packets[p->sent.original];

    note(l->oracle->world, 0, "packet stored", number, in->id.partition, r->offset);
    if (ledger_is_excused(l, p->sent.name))
        return;
    if (p->end > 0 || (p->sent.qos == 2 && original->has_stored_copy))
        oracle_violation(l->oracle, p->sent.is_will ? "Q1" : "Q2",
                         "device %d: %s %d with QoS %d is stored again at %" PRId64
                         ", as %d",
                         p->sent.device, p->sent.is_will ? "will" : "packet",
                         p->sent.original, p->sent.qos, r->offset, number);
    ledger_check_order(l, number, in->id.partition);
    p->partition = in;
    original->has_stored_copy = true;
    p->end = r->offset + 1;
    p->previous = l->newest[p->sent.name];
    p->previous_retained = l->newest_retained[p->sent.name];
    l->newest[p->sent.name] = number;
    if (p->sent.is_retained)
        l->newest_retained[p->sent.name] = number;
}

/* The keys of other clients have one byte at most. */
void oracle_mqtt_note(struct entry *e, struct bytes batch)
{
    struct iterate it;
    struct record r;

    if (e->kind != ENTRY_PLAIN || iterate_begin(&it, batch, batch.len))
        return;
    if (iterate_next(&it, &r) == STATUS_OK && r.key.len > 1)
        e->bytes = (struct bytes){memcpy(must_alloc(batch.len), batch.data, batch.len),
                                  batch.len};
    iterate_end(&it);
}

void oracle_mqtt_committed(struct oracle *o, const struct sim_partition *p,
                           struct bytes batch)
{
    struct iterate it;
    struct record r;

    ledger_update_excuse(o->mqtt);
    CHECK(!iterate_begin(&it, batch, batch.len));
    while (iterate_next(&it, &r) == STATUS_OK)
        ledger_store(o->mqtt, p, &r);
    iterate_end(&it);
}

/* ---- what devices send ---- */

struct mqtt_ledger *mqtt_ledger_new(struct oracle *o)
{
    struct mqtt_ledger *l = must_zalloc(sizeof *l);

    l->oracle = o;
    o->mqtt = l;
    mqtt_ledger_send(l, (struct mqtt_sent){0});
    return l;
}

int mqtt_ledger_send(struct mqtt_ledger *l, struct mqtt_sent sent)
{
    if (l->count % 1024 == 0)
        l->packets =
            must_realloc(l->packets, (size_t)(l->count + 1024) * sizeof *l->packets);
    if (sent.original == 0)
        sent.original = l->count;
    if (sent.is_will)
        sent.connection = l->count;
    l->packets[l->count] = (struct packet){.sent = sent};
    return l->count++;
}

void mqtt_ledger_acknowledge(struct mqtt_ledger *l, int original)
{
    MARK("an MQTT message is acknowledged");
    l->packets[original].is_acknowledged = true;
}

void mqtt_ledger_accept(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_accepted = true;
}

void mqtt_ledger_expect_will(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_due = true;
}

void mqtt_ledger_excuse_will(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_excused = true;
}

void mqtt_ledger_excuse_wills(struct mqtt_ledger *l, int device)
{
    for (int i = 1; i < l->count; i++)
        l->packets[i].is_excused |= l->packets[i].sent.device == device;
}

/* ---- the end ---- */

static bool ledger_is_delivered(const struct mqtt_ledger *l, int device,
                                char why[static 200])
{
    const struct subscriber *s = &l->subscribers[device];

    for (int name = 0; name < DEVICE_NAMES; name++) {
        const int from = s->owed_from[name % DEVICE_FILTERS];
        const int retained = l->newest_retained[name];

        if (from > 0 && retained > 0 && !ledger_is_excused(l, name) &&
            !ledger_is_settled(l, retained, device))
            return snprintf(why, 200, "Q3 device %d lacks the retained packet %d", device,
                            retained) < 0;
    }
    for (int i = 1; i < l->count; i++) {
        const struct packet *p = &l->packets[i];
        const int from = s->owed_from[p->sent.name % DEVICE_FILTERS];

        if (from > 0 && i >= from && !ledger_is_excused(l, p->sent.name) && p->end > 0 &&
            !ledger_is_settled(l, i, device))
            return snprintf(why, 200, "Q3 device %d lacks packet %d", device, i) < 0;
    }
    return true;
}

bool mqtt_ledger_is_complete(struct mqtt_ledger *l, char why[static 200])
{
    ledger_check_receipts(l);
    for (int i = 1; i < l->count; i++) {
        const struct packet *p = &l->packets[i];

        if (ledger_is_excused(l, p->sent.name))
            continue;
        if (p->is_acknowledged && !p->has_stored_copy)
            return snprintf(why, 200,
                            "Q2 device %d: packet %d is acknowledged and not stored",
                            p->sent.device, i) < 0;
        if (p->is_due && !p->is_excused && p->end == 0)
            return snprintf(why, 200, "Q1 device %d: will %d is not stored",
                            p->sent.device, i) < 0;
    }
    if (l->receipt_count > 0)
        return snprintf(why, 200, "Q3 packet %d is delivered and not stored",
                        l->receipts[l->checked].packet) < 0;
    for (int device = 0; device < DEVICES_MAX; device++)
        if (!ledger_is_delivered(l, device, why))
            return false;
    return true;
}
