/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/mqtt_devices.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/packets/packet.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/sim/oracle_mqtt.h"

#include <stdio.h>

enum {
    WINDOW = 6,
    SUBSCRIBE_ID = 100, /* plus the filter; messages have the ids from 1 to WINDOW */
    KEEP_ALIVE_S = 4,
    PING_MS = 2000,
    SILENCE_MS = 7000, /* then the device gives its connection up */
};

/* A message that is not fully acknowledged. */
struct outgoing {
    struct mqtt_sent sent;
    uint16_t id;
    bool is_received; /* PUBREL is sent */
};

enum filter_state { FILTER_NONE, FILTER_ASKED, FILTER_GRANTED };

struct device {
    struct mqtt_devices *all;
    struct prng random;
    int number;
    enum mqtt_version version;
    bool is_persistent, has_session;
    int64_t think_ms, lifetime_steps;
    struct event step;

    struct mqtt_link *link; /* or NULL */
    int connection;
    bool is_accepted;
    moment heard, pinged, connect_patience;

    struct outgoing outgoing[WINDOW]; /* in the order in which they were sent */
    size_t outgoing_count;
    enum filter_state filters[DEVICE_FILTERS];
    uint8_t filter_qos[DEVICE_FILTERS];
    bool awaits_release[UINT16_MAX + 1]; /* by packet id */
};

struct mqtt_devices {
    struct client client;
    struct town *town;
    struct sim_broker *brokers;
    struct mqtt_links *links;
    struct mqtt_ledger *ledger;
    struct ask create;
    struct event prepare;
    int created;
    bool has_begun;
    struct device devices[DEVICES_MAX];
};

/* ---- packets to the broker ---- */

/* Releases `body`. */
static void device_send(struct device *d, enum mqtt_type type, unsigned flags,
                        struct writer *body)
{
    struct writer packet = writer_growing();

    write_u8(&packet, (uint8_t)((unsigned)type << 4 | flags));
    write_uvarint(&packet, (uint32_t)body->len);
    if (body->len > 0)
        write_bytes(&packet, body->data, body->len);
    mqtt_link_send(d->link, (struct bytes){packet.data, packet.len});
    writer_release(&packet);
    writer_release(body);
}

static void device_send_empty(struct device *d, enum mqtt_type type)
{
    struct writer body = writer_growing();

    device_send(d, type, 0, &body);
}

static void device_send_ack(struct device *d, enum mqtt_type type, uint16_t id)
{
    struct writer body = writer_growing();

    write_u16(&body, id);
    device_send(d, type, type == MQTT_PUBREL ? 2 : 0, &body);
}

static void write_string(struct writer *w, const char *text)
{
    write_u16(w, (uint16_t)strlen(text));
    write_text(w, text);
}

static void write_name(struct writer *w, int name)
{
    char text[8];

    mqtt_name_text(name, text);
    write_string(w, text);
}

static void device_write_no_properties(const struct device *d, struct writer *w)
{
    if (d->version == MQTT_5)
        write_u8(w, 0);
}

static struct mqtt_sent device_draw_message(struct device *d)
{
    enum { NAMES = DEVICE_TOPICS * DEVICE_FILTERS };
    struct mqtt_sent sent = {.device = d->number, .connection = d->connection};

    sent.name = d->number * NAMES + (int)prng_below(&d->random, NAMES);
    sent.qos = (uint8_t)chance_range(&d->random, 1, 2);
    sent.is_retained = chance_one_in(&d->random, 3);
    return sent;
}

static void device_send_connect(struct device *d, const struct mqtt_sent *will)
{
    enum { CLEAN = 0x02, WILL = 0x04, WILL_QOS = 0x08, WILL_RETAIN = 0x20 };
    struct writer body = writer_growing();

    write_string(&body, "MQTT");
    write_u8(&body, (uint8_t)d->version);
    write_u8(&body,
             (uint8_t)((d->is_persistent ? 0 : CLEAN) | WILL | will->qos * WILL_QOS |
                       (will->is_retained ? WILL_RETAIN : 0)));
    write_u16(&body, KEEP_ALIVE_S);
    if (d->version == MQTT_5) {
        write_u8(&body, 8);
        write_u8(&body, MQTT_PROPERTY_SESSION_EXPIRY);
        write_u32(&body, d->is_persistent ? UINT32_MAX : 0);
        write_u8(&body, MQTT_PROPERTY_RECEIVE_MAXIMUM);
        write_u16(&body, (uint16_t)chance_log(&d->random, 4, 100));
    }
    write_string(&body, (const char[]){'d', (char)('0' + d->number), '\0'});
    device_write_no_properties(d, &body);
    write_name(&body, will->name);
    write_u16(&body, 4);
    write_u32(&body, (uint32_t)d->connection);
    device_send(d, MQTT_CONNECT, 0, &body);
}

static void device_send_publish(struct device *d, struct outgoing *o)
{
    const bool is_duplicate = o->sent.original > 0;
    struct writer body = writer_growing();
    int number;

    o->sent.connection = d->connection;
    number = mqtt_ledger_send(d->all->ledger, o->sent);
    if (!is_duplicate)
        o->sent.original = number;
    note(d->all->town->world, 0, "device publishes", d->number, number, o->id);
    write_name(&body, o->sent.name);
    write_u16(&body, o->id);
    device_write_no_properties(d, &body);
    write_u32(&body, (uint32_t)number);
    device_send(d, MQTT_PUBLISH,
                is_duplicate * 8U + o->sent.qos * 2U + o->sent.is_retained, &body);
}

static void device_subscribe(struct device *d, int filter)
{
    struct writer body = writer_growing();

    d->filters[filter] = FILTER_ASKED;
    write_u16(&body, (uint16_t)(SUBSCRIBE_ID + filter));
    device_write_no_properties(d, &body);
    write_string(&body, (const char[]){'+', '/', '+', '/', (char)('0' + filter), '\0'});
    write_u8(&body, d->filter_qos[filter]);
    device_send(d, MQTT_SUBSCRIBE, 2, &body);
}

static struct outgoing *device_find(struct device *d, uint16_t id)
{
    for (size_t i = 0; i < d->outgoing_count; i++)
        if (d->outgoing[i].id == id)
            return &d->outgoing[i];
    return NULL;
}

/* It takes the lowest free id, so ids are used again as early as they may be. */
static void device_publish(struct device *d)
{
    uint16_t id = 1;

    if (d->outgoing_count == WINDOW)
        return;
    while (device_find(d, id) != NULL)
        id++;
    d->outgoing[d->outgoing_count] =
        (struct outgoing){.sent = device_draw_message(d), .id = id};
    device_send_publish(d, &d->outgoing[d->outgoing_count++]);
}

/* ---- connections ---- */

static void device_wait(struct device *d, int64_t ms)
{
    struct world *w = d->all->town->world;

    world_set(w, &d->step, w->now + ms * MILLISECOND);
}

enum ending { ENDING_DISCONNECT, ENDING_CLOSE, ENDING_SILENCE, ENDINGS };

static void device_leave(struct device *d, enum ending how)
{
    const bool stays_away = !d->all->town->resting && chance_one_in(&d->random, 8);

    note(d->all->town->world, 0, "device leaves", d->number, d->connection, how);
    if (how == ENDING_DISCONNECT)
        device_send_empty(d, MQTT_DISCONNECT);
    else if (d->is_accepted)
        mqtt_ledger_expect_will(d->all->ledger, d->connection);
    mqtt_link_leave(d->link, how == ENDING_SILENCE);
    device_wait(d,
                chance_log(&d->random, d->is_accepted ? 1 : 50, stays_away ? 8000 : 200));
    d->link = NULL;
    d->is_accepted = false;
    for (int i = 0; i < DEVICE_FILTERS; i++)
        if (d->filters[i] == FILTER_ASKED || !d->is_persistent)
            d->filters[i] = FILTER_NONE;
    if (d->is_persistent)
        return;
    d->outgoing_count = 0;
    memset(d->awaits_release, 0, sizeof d->awaits_release);
    mqtt_ledger_new_session(d->all->ledger, d->number);
}

/* ---- packets from the broker ---- */

static void device_expect(const struct device *d, bool holds, const char *what)
{
    if (!holds)
        oracle_violation(d->all->town->oracle, "Q4", "device %d, connection %d: %s",
                         d->number, d->connection, what);
}

static void device_skip_properties(const struct device *d, struct reader *r)
{
    if (d->version == MQTT_5)
        read_bytes(r, read_uvarint(r));
}

static void device_on_connack(struct device *d, struct reader *r)
{
    enum { UNAVAILABLE_3_1_1 = 3 };
    const bool is_present = read_u8(r) != 0;
    const uint8_t code = read_u8(r);

    note(d->all->town->world, 0, "device has CONNACK", d->number, code, is_present);
    if (code != 0) {
        device_expect(
            d, code == (d->version == MQTT_5 ? MQTT_UNAVAILABLE : UNAVAILABLE_3_1_1),
            "it is refused for good");
        device_leave(d, ENDING_CLOSE);
        return;
    }
    device_expect(d, is_present || !d->has_session, "its session is lost");
    device_expect(d, !is_present || d->is_persistent, "a clean session is present");
    d->has_session = d->is_persistent;
    d->is_accepted = true;
    mqtt_ledger_accept(d->all->ledger, d->connection);
    for (struct outgoing *o = d->outgoing; o < d->outgoing + d->outgoing_count; o++)
        if (o->is_received)
            device_send_ack(d, MQTT_PUBREL, o->id);
        else
            device_send_publish(d, o);
}

static void device_on_publish(struct device *d, unsigned flags, struct reader *r)
{
    struct mqtt_received m = {
        .device = d->number, .qos = flags >> 1 & 3, .is_retained = flags & 1};
    uint16_t id;

    m.name = read_bytes(r, read_u16(r));
    id = read_u16(r);
    device_skip_properties(d, r);
    m.payload = read_bytes(r, reader_left(r));
    device_expect(d, m.qos > 0 && m.name.len == 5,
                  "a PUBLISH has QoS 0 or an unknown name");
    m.subscribed_qos = d->filter_qos[(unsigned)(m.name.data[4] - '0') % DEVICE_FILTERS];
    if (m.qos == 1 || !d->awaits_release[id])
        mqtt_ledger_receive(d->all->ledger, &m);
    d->awaits_release[id] |= m.qos == 2;
    device_send_ack(d, m.qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, id);
}

static void device_on_ack(struct device *d, enum mqtt_type type, struct reader *r)
{
    struct outgoing *o = device_find(d, read_u16(r));
    const bool is_refused = reader_left(r) > 0 && read_u8(r) >= MQTT_FAILURE;

    device_expect(d,
                  o != NULL && type == (o->sent.qos == 1 ? MQTT_PUBACK
                                        : o->is_received ? MQTT_PUBCOMP
                                                         : MQTT_PUBREC),
                  "an acknowledgement belongs to no message");
    if (type != MQTT_PUBCOMP && !is_refused)
        mqtt_ledger_acknowledge(d->all->ledger, o->sent.original);
    if (type == MQTT_PUBREC && !is_refused) {
        o->is_received = true;
        device_send_ack(d, MQTT_PUBREL, o->id);
    } else {
        memmove(o, o + 1, (size_t)(d->outgoing + --d->outgoing_count - o) * sizeof *o);
    }
}

static void device_on_suback(struct device *d, struct reader *r)
{
    const int filter = read_u16(r) - SUBSCRIBE_ID;
    uint8_t code;

    device_skip_properties(d, r);
    code = read_u8(r);
    note(d->all->town->world, 0, "device has SUBACK", d->number, filter, code);
    device_expect(
        d, filter >= 0 && filter < DEVICE_FILTERS && d->filters[filter] == FILTER_ASKED,
        "a SUBACK belongs to no SUBSCRIBE");
    d->filters[filter] = code < MQTT_FAILURE ? FILTER_GRANTED : FILTER_NONE;
    if (code < MQTT_FAILURE)
        mqtt_ledger_subscribe(d->all->ledger, d->number, filter);
}

static void device_on_packet(struct device *d, const struct mqtt_frame *f)
{
    struct reader r = reader_of(f->body.data, f->body.len);
    uint16_t id;

    device_expect(d, d->is_accepted != (f->type == MQTT_CONNACK),
                  "CONNACK is not first, or repeats");
    switch (f->type) {
    case MQTT_CONNACK: device_on_connack(d, &r); break;
    case MQTT_PUBLISH: device_on_publish(d, f->flags, &r); break;
    case MQTT_PUBACK:
    case MQTT_PUBREC:
    case MQTT_PUBCOMP: device_on_ack(d, f->type, &r); break;
    case MQTT_PUBREL:
        id = read_u16(&r);
        d->awaits_release[id] = false;
        device_send_ack(d, MQTT_PUBCOMP, id);
        break;
    case MQTT_SUBACK: device_on_suback(d, &r); break;
    case MQTT_DISCONNECT: device_leave(d, ENDING_CLOSE); break;
    default:
        device_expect(d, f->type == MQTT_PINGRESP, "a packet has an unexpected type");
    }
}

static void device_on_received(void *ctx, struct bytes packets)
{
    struct device *d = ctx;
    struct mqtt_frame f;

    d->heard = d->all->town->world->now;
    while (packets.len > 0 && d->link != NULL) {
        device_expect(
            d, mqtt_read_frame(packets, &f) && f.bytes > 0 && f.bytes <= packets.len,
            "a packet is malformed");
        device_on_packet(d, &f);
        packets = (struct bytes){packets.data + f.bytes, packets.len - f.bytes};
    }
}

static void device_on_closed(void *ctx)
{
    device_leave(ctx, ENDING_CLOSE);
}

static void device_on_overdue(void *ctx)
{
    const struct device *d = ctx;

    mqtt_ledger_excuse_wills(d->all->ledger, d->number);
}

static void device_on_drained(void *ctx, int connection)
{
    mqtt_ledger_excuse_will(((struct device *)ctx)->all->ledger, connection);
}

/* ---- a device's program ---- */

static void device_connect(struct device *d)
{
    static const struct mqtt_link_hooks hooks = {device_on_received, device_on_closed,
                                                 device_on_overdue, device_on_drained};
    const struct town *t = d->all->town;
    const int broker = (int)chance_range(&d->random, 0, t->swarm->brokers - 1);
    struct mqtt_sent will = device_draw_message(d);

    will.is_will = true;
    d->connection = mqtt_ledger_send(d->all->ledger, will);
    d->link = mqtt_link_open(d->all->links, broker, d->connection, &hooks, d);
    d->heard = d->pinged = t->world->now;
    d->connect_patience =
        chance_log(&d->random, t->resting ? 3000 : 500, 10000) * MILLISECOND;
    note(t->world, 0, "device connects", d->number, d->connection, broker + 1);
    device_send_connect(d, &will);
}

static void device_work(struct device *d)
{
    const int filter = (int)prng_below(&d->random, DEVICE_FILTERS);
    const bool leaves = chance_one_in(&d->random, (uint64_t)d->lifetime_steps);

    if (d->filters[filter] == FILTER_NONE &&
        chance_one_in(&d->random, d->is_persistent ? 16 : 2))
        device_subscribe(d, filter);
    if (chance_one_in(&d->random, leaves ? 2 : 100))
        mqtt_link_delay(d->link, chance_log(&d->random, 1, 3000) * MILLISECOND);
    for (int64_t i = chance_log(&d->random, 1, 4); i > 0; i--)
        device_publish(d);
    if (leaves)
        device_leave(d, (enum ending)prng_below(&d->random, ENDINGS));
}

static void device_on_step(struct event *e)
{
    struct device *d = container_of(e, struct device, step);
    const struct town *t = d->all->town;
    const moment now = t->world->now;

    device_wait(d, t->resting ? 250 : chance_range(&d->random, 1, 2 * d->think_ms));
    if (d->link == NULL) {
        device_connect(d);
    } else if (now - d->heard >
               (d->is_accepted ? SILENCE_MS * MILLISECOND : d->connect_patience)) {
        device_leave(d, chance_one_in(&d->random, 2) ? ENDING_CLOSE : ENDING_SILENCE);
    } else if (d->is_accepted && now - d->pinged >= PING_MS * MILLISECOND) {
        d->pinged = now;
        device_send_empty(d, MQTT_PINGREQ);
    } else if (d->is_accepted && !t->resting) {
        device_work(d);
    }
}

/* ---- all devices ---- */

static const char *const topic_names[DEVICE_TOPICS] = {"mqtt", SIM_MQTT_SECOND_TOPIC};

static void devices_prepare_later(struct mqtt_devices *all)
{
    world_set(all->town->world, &all->prepare, all->town->world->now + 100 * MILLISECOND);
}

static void devices_on_created(struct ask *a)
{
    struct mqtt_devices *all = container_of(a, struct mqtt_devices, create);

    all->created += !a->status || a->status == STATUS_TOPIC_EXISTS;
    devices_prepare_later(all);
}

static void devices_create_topic(struct mqtt_devices *all)
{
    const struct swarm *s = all->town->swarm;
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry e[3], *list[] = {&e[0], &e[1], &e[2]};
    char min_in_sync[] = {(char)('0' + s->min_in_sync), '\0'};
    char *const settings[][2] = {{"min.insync.replicas", min_in_sync},
                                 {"retention.ms", "-1"},
                                 {"segment.bytes", "65536"}};

    for (; q.n_config < sizeof e / sizeof e[0]; q.n_config++) {
        leat__config_entry__init(&e[q.n_config]);
        e[q.n_config].key = settings[q.n_config][0];
        e[q.n_config].value = settings[q.n_config][1];
    }
    q.config = list;
    q.name = answer_constant(topic_names[all->created]);
    q.partitions = (int32_t)chance_range(&all->client.random, 1, 3);
    q.replication = (int32_t)s->replication;
    all->create = (struct ask){
        .api = RPC_CREATE_TOPIC, .timeout_ms = 3000, .done = devices_on_created};
    net_ask(all->town->net, all->client.party, client_any(&all->client), 0, &all->create,
            &q.base, (struct bytes){0});
}

static bool devices_may_begin(const struct mqtt_devices *all)
{
    const int shared = swarm_mqtt_topic(all->town->swarm);
    char name[8] = "";

    if (shared >= 0)
        topic_name(shared, name);
    for (int64_t i = 0; i < all->town->swarm->brokers; i++) {
        const struct sim_broker *b = &all->brokers[i];
        const struct image *image =
            b->life == BROKER_UP ? node_image(b->shards[0].node) : NULL;

        if (image == NULL || image->level < LEVEL_OF_MQTT_SESSIONS ||
            internal_partition_count(&internal_groups, image) <= 1 ||
            image_topic(image, bytes_of(shared >= 0 ? name : SIM_MQTT_SECOND_TOPIC)) ==
                NULL)
            return false;
    }
    return !all->town->resting;
}

static void devices_prepare(struct event *e)
{
    struct mqtt_devices *all = container_of(e, struct mqtt_devices, prepare);

    if (all->created < DEVICE_TOPICS) {
        devices_create_topic(all);
    } else if (!devices_may_begin(all)) {
        devices_prepare_later(all);
    } else {
        all->has_begun = true;
        for (int64_t i = 0; i < all->town->swarm->mqtt; i++)
            device_wait(&all->devices[i], 1);
    }
}

/* The first device is persistent, and the second is not. */
static void device_init(struct device *d, struct mqtt_devices *all, int number,
                        uint64_t seed)
{
    d->all = all;
    d->number = number;
    d->random = world_stream(seed, "device", number);
    d->version = chance_one_in(&d->random, 2) ? MQTT_5 : MQTT_3_1_1;
    d->is_persistent = number == 0 || (number > 1 && !chance_one_in(&d->random, 3));
    d->think_ms = chance_log(&d->random, 20, 300);
    d->lifetime_steps = chance_log(&d->random, 4, 200);
    for (int i = 0; i < DEVICE_FILTERS; i++)
        d->filter_qos[i] = chance_one_in(&d->random, 3) ? 1 : 2;
    d->step.run = device_on_step;
    mqtt_ledger_new_session(all->ledger, number);
}

struct mqtt_devices *mqtt_devices_new(struct town *town, struct sim_broker *brokers,
                                      int number, uint64_t seed)
{
    struct mqtt_devices *all = must_zalloc(sizeof *all);

    client_init(&all->client, town, number, seed);
    all->town = town;
    all->brokers = brokers;
    all->links = mqtt_links_new(&all->client, brokers);
    all->ledger = mqtt_ledger_new(town->oracle);
    for (int i = 0; i < town->swarm->mqtt; i++)
        device_init(&all->devices[i], all, i, seed);
    all->prepare.run = devices_prepare;
    devices_prepare_later(all);
    return all;
}

struct mqtt_links *mqtt_devices_links(const struct mqtt_devices *all)
{
    return all->links;
}

static bool device_is_done(const struct device *d, char why[static 200])
{
    if (!d->is_accepted || !mqtt_link_is_served(d->link))
        return snprintf(why, 200, "L4 device %d is not connected", d->number) < 0;
    if (d->outgoing_count > 0)
        return snprintf(why, 200, "L4 device %d: packet %d is not acknowledged",
                        d->number, d->outgoing[0].sent.original) < 0;
    for (int i = 0; i < DEVICE_FILTERS; i++)
        if (d->filters[i] == FILTER_ASKED)
            return snprintf(why, 200, "L4 device %d gets no SUBACK", d->number) < 0;
    return true;
}

bool mqtt_devices_are_done(struct mqtt_devices *all, char why[static 200])
{
    if (all->created < DEVICE_TOPICS)
        return snprintf(why, 200, "L4 the MQTT topics cannot be made: %s",
                        status_name(all->create.status)) < 0;
    for (int64_t i = 0; all->has_begun && i < all->town->swarm->mqtt; i++)
        if (!device_is_done(&all->devices[i], why))
            return false;
    return mqtt_ledger_is_complete(all->ledger, why);
}
