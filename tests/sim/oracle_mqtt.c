/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/oracle_mqtt_inner.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/record/iterate.h"

#include <inttypes.h>
#include <stdio.h>

enum { PACKETS_STEP = 1024 };

int mqtt_name_topic(int name)
{
    return name / DEVICE_FILTERS % DEVICE_TOPICS;
}

void mqtt_name_text(int name, char out[static 8])
{
    memcpy(out, "0/0/0", 6);
    out[0] = (char)('0' + name / DEVICE_FILTERS / DEVICE_TOPICS);
    out[2] = (char)('0' + mqtt_name_topic(name));
    out[4] = (char)('0' + name % DEVICE_FILTERS);
}

int ledger_identify(struct mqtt_ledger *l, struct bytes name, struct bytes payload,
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

static bool oracle_has_deleted_shared_topic(struct oracle *o)
{
    const int topic = swarm_mqtt_topic(o->swarm);
    const struct sim_partition *p;

    for (size_t i = 0; topic >= 0 && (p = map_next(&o->partitions, &i)) != NULL;)
        if (p->topic == topic && p->removed)
            return true;
    return false;
}

bool ledger_is_excused(struct mqtt_ledger *l, int name)
{
    if (l->has_repeated_will[name])
        return true;
    if (mqtt_name_topic(name) == 0)
        return false;
    l->is_shared_topic_deleted =
        l->is_shared_topic_deleted || oracle_has_deleted_shared_topic(l->oracle);
    return l->is_shared_topic_deleted;
}

bool packet_may_be_lost(const struct packet *p)
{
    return p->was_lost ||
           (p->seen_in != NULL && may_be_lost(p->seen_in, p->seen_offset, p->seen_epoch));
}

int ledger_last_connection(const struct mqtt_ledger *l, int client, int before)
{
    for (int i = before - 1; i > 0; i--)
        if (l->packets[i].sent.is_will && l->packets[i].sent.client == client)
            return i;
    return 0;
}

/* ---- records ---- */

static int ledger_newest_stored_connection(const struct mqtt_ledger *l, int client,
                                           const struct sim_partition *in)
{
    for (size_t i = l->stored_count; i > 0; i--) {
        const struct packet *p = &l->packets[l->stored[i - 1]];

        if (p->partition == in && p->sent.client == client)
            return p->newest_connection;
    }
    return 0;
}

/* A CONNECT that the device gave up may reach the coordinator after a later one, so only
 * accepted connections have an order. */
static void ledger_check_connection_order(struct mqtt_ledger *l, int number)
{
    struct packet *p = &l->packets[number];
    const struct mqtt_sent *sent = &p->sent;

    p->newest_connection = ledger_newest_stored_connection(l, sent->client, p->partition);
    if (!l->packets[sent->connection].is_accepted)
        return;
    if (p->last_connection < p->newest_connection)
        oracle_violation(
            l->oracle, "Q1",
            "device %d: %s %d of connection %d is stored behind connection %d",
            sent->device, sent->is_will ? "will" : "packet", number, p->last_connection,
            p->newest_connection);
    if (sent->connection > p->newest_connection)
        p->newest_connection = sent->connection;
}

static void ledger_append_stored(struct mqtt_ledger *l, int number)
{
    struct packet *p = &l->packets[number];

    l->packets[p->sent.original].has_stored_copy = true;
    p->rank = l->stored_count;
    l->stored[l->stored_count++] = number;
    p->previous = l->newest[p->sent.name];
    p->previous_retained = l->newest_retained[p->sent.name];
    l->newest[p->sent.name] = number;
    if (p->sent.is_retained)
        l->newest_retained[p->sent.name] = number;
}

static void ledger_store(struct mqtt_ledger *l, const struct sim_partition *in,
                         int32_t epoch, const struct record *r)
{
    const int number = ledger_identify(l, r->key, r->value, "Q2");
    struct packet *p = &l->packets[number];

    note(l->oracle->world, 0, "packet stored", number, in->id.partition, r->offset);
    l->has_repeated_will[p->sent.name] |=
        p->sent.is_will && p->end > 0 && p->partition != in;
    if (ledger_is_excused(l, p->sent.name))
        return;
    if (p->end > 0)
        oracle_violation(l->oracle, p->sent.is_will ? "Q1" : "Q2",
                         "device %d: %s %d with QoS %d is stored again at %" PRId64,
                         p->sent.device, p->sent.is_will ? "will" : "packet", number,
                         p->sent.qos, r->offset);
    p->partition = in;
    p->epoch = epoch;
    p->end = r->offset + 1;
    p->stored_at = l->oracle->world->now;
    ledger_check_connection_order(l, number);
    ledger_note_mapping(l, p);
    ledger_append_stored(l, number);
    if (p->sent.is_will)
        ledger_check_stored_will(l, number);
}

static bool record_is_heartbeat(const struct record *r)
{
    return bytes_equal(r->key, bytes_of(MQTT_HEARTBEAT_NAME));
}

static void ledger_store_heartbeat(struct mqtt_ledger *l)
{
    if (++l->heartbeats.stored > l->heartbeats.sent)
        oracle_violation(l->oracle, "Q2", "%d heartbeats are sent, and %d stored",
                         l->heartbeats.sent, l->heartbeats.stored);
}

static void ledger_note_copy(struct mqtt_ledger *l, const struct sim_partition *in,
                             int32_t epoch, const struct record *r)
{
    struct packet *p = &l->packets[ledger_identify(l, r->key, r->value, "Q2")];

    if (p->seen_in != in) {
        p->was_lost = packet_may_be_lost(p);
        p->seen_in = in;
        p->seen_offset = r->offset;
        p->seen_epoch = epoch;
    }
    p->seen_offset = r->offset > p->seen_offset ? r->offset : p->seen_offset;
    p->seen_epoch = epoch < p->seen_epoch ? epoch : p->seen_epoch;
}

/* The keys of other clients have one byte at most. */
void oracle_mqtt_note(struct oracle *o, const struct sim_partition *p, struct entry *e,
                      struct bytes batch)
{
    struct iterate it;
    struct record r;

    if (e->kind != ENTRY_PLAIN || iterate_begin(&it, batch, batch.len))
        return;
    while (iterate_next(&it, &r) == STATUS_OK && r.key.len > 1) {
        if (e->bytes.len == 0)
            e->bytes = (struct bytes){
                memcpy(must_alloc(batch.len), batch.data, batch.len), batch.len};
        if (!record_is_heartbeat(&r))
            ledger_note_copy(o->mqtt, p, e->epoch, &r);
    }
    iterate_end(&it);
}

void oracle_mqtt_committed(struct oracle *o, const struct sim_partition *p,
                           const struct entry *e)
{
    struct iterate it;
    struct record r;

    CHECK(!iterate_begin(&it, e->bytes, e->bytes.len));
    while (iterate_next(&it, &r) == STATUS_OK)
        if (record_is_heartbeat(&r))
            ledger_store_heartbeat(o->mqtt);
        else
            ledger_store(o->mqtt, p, e->epoch, &r);
    iterate_end(&it);
}

void oracle_mqtt_lose(struct oracle *o, const struct sim_partition *in, int64_t from)
{
    struct mqtt_ledger *l = o->mqtt;
    const size_t count = l->stored_count;

    memset(l->newest, 0, sizeof l->newest);
    memset(l->newest_retained, 0, sizeof l->newest_retained);
    l->stored_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct packet *p = &l->packets[l->stored[i]];

        if (p->partition != in || p->end <= from) {
            ledger_append_stored(l, l->stored[i]);
            continue;
        }
        MARK("an unclean election loses an MQTT message");
        p->end = 0;
        p->was_lost = true;
    }
}

/* ---- what devices send ---- */

struct mqtt_ledger *mqtt_ledger_new(struct oracle *o)
{
    struct mqtt_ledger *l = must_zalloc(sizeof *l);

    l->oracle = o;
    l->clocks = (struct clock_skew){INT64_MAX, INT64_MIN};
    o->mqtt = l;
    mqtt_ledger_send(l, (struct mqtt_sent){0});
    return l;
}

int mqtt_ledger_send(struct mqtt_ledger *l, struct mqtt_sent sent)
{
    if (l->count % PACKETS_STEP == 0) {
        const size_t capacity = (size_t)l->count + PACKETS_STEP;

        l->packets = must_realloc(l->packets, capacity * sizeof *l->packets);
        l->stored = must_realloc(l->stored, capacity * sizeof *l->stored);
    }
    if (sent.original == 0)
        sent.original = l->count;
    if (sent.is_will)
        sent.connection = l->count;
    l->packets[l->count] = (struct packet){.sent = sent,
                                           .sent_at = l->oracle->world->now,
                                           .last_connection = sent.connection};
    return l->count++;
}

void mqtt_ledger_repeat(struct mqtt_ledger *l, int original, int connection)
{
    l->packets[original].last_connection = connection;
}

void mqtt_ledger_acknowledge(struct mqtt_ledger *l, int original)
{
    MARK("an MQTT message is acknowledged");
    l->packets[original].is_acknowledged = true;
}

void mqtt_ledger_send_heartbeat(struct mqtt_ledger *l)
{
    l->heartbeats.sent++;
}

void mqtt_ledger_acknowledge_heartbeat(struct mqtt_ledger *l)
{
    l->heartbeats.acknowledged++;
}

void mqtt_ledger_connect(struct mqtt_ledger *l, int connection,
                         const struct mqtt_lifetime *lifetime)
{
    struct packet *will = &l->packets[connection];

    will->lifetime = lifetime;
    will->previous_connection = ledger_last_connection(l, will->sent.client, connection);
}

void mqtt_ledger_accept(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_accepted = true;
    l->packets[connection].accepted_at = l->oracle->world->now;
}

void mqtt_ledger_expect_will(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_due = true;
}

void mqtt_ledger_excuse_will(struct mqtt_ledger *l, int connection)
{
    l->packets[connection].is_excused = true;
}

void mqtt_ledger_excuse_wills(struct mqtt_ledger *l, int connection)
{
    for (int i = ledger_last_connection(l, l->packets[connection].sent.client, l->count);
         i > 0; i = l->packets[i].previous_connection)
        l->packets[i].is_excused = true;
}

/* ---- the end ---- */

bool mqtt_ledger_is_complete(struct mqtt_ledger *l, char why[static 200])
{
    if (l->heartbeats.stored < l->heartbeats.acknowledged)
        return snprintf(why, 200, "Q2 %d heartbeats are acknowledged, and %d stored",
                        l->heartbeats.acknowledged, l->heartbeats.stored) < 0;
    for (int i = 1; i < l->count; i++)
        if (packet_may_be_lost(&l->packets[i]))
            l->packets[l->packets[i].sent.original].was_lost = true;
    for (int i = 1; i < l->count; i++) {
        const struct packet *p = &l->packets[i];

        if (p->has_stored_copy || p->was_lost || ledger_is_excused(l, p->sent.name))
            continue;
        if (p->is_acknowledged)
            return snprintf(why, 200,
                            "Q2 device %d: packet %d is acknowledged and not stored",
                            p->sent.device, i) < 0;
        if (p->is_due && !p->is_excused && !ledger_will_may_be_outdated(l, i))
            return snprintf(why, 200, "Q1 device %d: will %d is not stored",
                            p->sent.device, i) < 0;
    }
    return ledger_is_delivered(l, why);
}
