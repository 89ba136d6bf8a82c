/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/mqtt_devices.h"

#include "broker/core/mqtt/packets/packet.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "tests/sim/mqtt_topics.h"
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
    bool is_heartbeat, was_sent;
    bool is_received; /* PUBREL is sent */
};

/* What a device keeps for one pair of client id and user. */
struct device_session {
    int client;
    int connections; /* that it has opened */
    bool has_session;
    struct outgoing outgoing[WINDOW]; /* in the order in which they were sent */
    size_t outgoing_count;
    struct {
        bool is_asked, is_granted;
    } filters[DEVICE_FILTERS];
    bool awaits_release[UINT16_MAX + 1]; /* by packet id */
};

struct device {
    struct mqtt_devices *all;
    struct prng random;
    int number;
    enum mqtt_version version;
    bool is_persistent, sends_heartbeats;
    int64_t think_ms, lifetime_steps;
    struct event step;

    /* With `mqtt_fleet`. They have their own stream, so other seeds stay as they are. */
    struct prng habit_random;
    bool is_fleet, is_bridge, resubscribes;
    int will_name;
    int64_t connections_per_id;

    struct mqtt_link *link; /* or NULL */
    int connection;
    bool is_accepted;
    moment heard, pinged, connect_patience;

    int id_changes, user;
    struct device_session sessions[DEVICE_USERS], *session;
    uint8_t filter_qos[DEVICE_FILTERS];
};

struct mqtt_devices {
    struct client client;
    struct town *town;
    struct mqtt_links *links;
    struct mqtt_ledger *ledger;
    struct mqtt_topics *topics;
    int clients; /* pairs of client id and user so far */
    bool has_begun;
    struct device devices[DEVICES_MAX];
};

static int device_subscriber(const struct device *d)
{
    return d->number * DEVICE_USERS + d->user;
}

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

static int device_draw_name(const struct device *d, struct prng *p)
{
    enum { NAMES = DEVICE_TOPICS * DEVICE_FILTERS };

    return d->number * NAMES + (int)prng_below(p, NAMES);
}

static struct mqtt_sent device_draw_message(struct device *d)
{
    struct mqtt_sent sent = {
        .device = d->number, .connection = d->connection, .client = d->session->client};

    sent.name = device_draw_name(d, &d->random);
    sent.qos = (uint8_t)chance_range(&d->random, 1, 2);
    sent.is_retained = chance_one_in(&d->random, 3);
    return sent;
}

static void device_send_connect(struct device *d, const struct mqtt_sent *will)
{
    enum { CLEAN = 0x02, WILL = 0x04, WILL_QOS = 0x08, WILL_RETAIN = 0x20 };
    enum { LEVEL_BRIDGE = 0x80 };
    struct writer body = writer_growing();
    char id[32];

    write_string(&body, "MQTT");
    write_u8(&body, (uint8_t)(d->version | (d->is_bridge ? LEVEL_BRIDGE : 0)));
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
    snprintf(id, sizeof id, "d%d", d->number + DEVICES_MAX * d->id_changes);
    write_string(&body, id);
    device_write_no_properties(d, &body);
    write_name(&body, will->name);
    write_u16(&body, 4);
    write_u32(&body, (uint32_t)d->connection);
    device_send(d, MQTT_CONNECT, 0, &body);
}

static void device_send_heartbeat(struct device *d, struct outgoing *o)
{
    struct writer body = writer_growing();

    if (!o->was_sent)
        mqtt_ledger_send_heartbeat(d->all->ledger);
    note(d->all->town->world, 0, "device sends a heartbeat", d->number, o->was_sent,
         o->id);
    write_string(&body, MQTT_HEARTBEAT_NAME);
    write_u16(&body, o->id);
    device_write_no_properties(d, &body);
    device_send(d, MQTT_PUBLISH, o->was_sent * 8U + o->sent.qos * 2U, &body);
}

static void device_send_numbered(struct device *d, struct outgoing *o)
{
    const bool is_duplicate = o->was_sent;
    struct writer body = writer_growing();
    int number = o->sent.original;

    o->sent.connection = d->connection;
    o->sent.is_bridged = d->is_bridge && o->sent.name != d->will_name;
    if (is_duplicate && o->sent.qos == 2)
        mqtt_ledger_repeat(d->all->ledger, number, d->connection);
    else
        number = mqtt_ledger_send(d->all->ledger, o->sent);
    if (!is_duplicate)
        o->sent.original = number;
    note(d->all->town->world, 0, "device publishes", d->number, number, o->id);
    write_name(&body, o->sent.name);
    if (o->sent.qos > 0)
        write_u16(&body, o->id);
    device_write_no_properties(d, &body);
    write_u32(&body, (uint32_t)number);
    device_send(d, MQTT_PUBLISH,
                is_duplicate * 8U + o->sent.qos * 2U + o->sent.is_retained, &body);
}

static void device_send_publish(struct device *d, struct outgoing *o)
{
    if (o->is_heartbeat)
        device_send_heartbeat(d, o);
    else
        device_send_numbered(d, o);
    o->was_sent = true;
}

static void device_subscribe(struct device *d, int filter)
{
    struct writer body = writer_growing();

    note(d->all->town->world, 0, "device subscribes", d->number, filter, 0);
    d->session->filters[filter].is_asked = true;
    mqtt_ledger_ask(d->all->ledger, device_subscriber(d), filter);
    write_u16(&body, (uint16_t)(SUBSCRIBE_ID + filter));
    device_write_no_properties(d, &body);
    write_string(&body, (const char[]){'+', '/', '+', '/', (char)('0' + filter), '\0'});
    write_u8(&body, d->filter_qos[filter]);
    device_send(d, MQTT_SUBSCRIBE, 2, &body);
}

static struct outgoing *device_find(struct device *d, uint16_t id)
{
    for (size_t i = 0; i < d->session->outgoing_count; i++)
        if (d->session->outgoing[i].id == id)
            return &d->session->outgoing[i];
    return NULL;
}

/* It takes the lowest free id, so ids are used again as early as they may be. */
static void device_publish(struct device *d, struct outgoing o)
{
    struct device_session *s = d->session;

    CHECK(o.sent.qos == 0 || s->outgoing_count < WINDOW);
    o.id = o.sent.qos > 0;
    while (device_find(d, o.id) != NULL)
        o.id++;
    device_send_publish(d, &o);
    if (o.sent.qos > 0)
        s->outgoing[s->outgoing_count++] = o;
}

static void device_publish_any(struct device *d)
{
    struct mqtt_sent sent;

    if (d->session->outgoing_count == WINDOW)
        return;
    sent = device_draw_message(d);
    if (d->is_fleet && sent.is_retained && chance_one_in(&d->habit_random, 3))
        sent.qos = 0;
    device_publish(
        d, (struct outgoing){.sent = sent,
                             .is_heartbeat = d->sends_heartbeats && sent.qos == 2});
}

static void device_publish_birth(struct device *d)
{
    const int64_t qos_max = d->session->outgoing_count < WINDOW ? 2 : 0;

    device_publish(d, (struct outgoing){.sent = {.device = d->number,
                                                 .connection = d->connection,
                                                 .client = d->session->client,
                                                 .name = d->will_name,
                                                 .qos = (uint8_t)chance_range(
                                                     &d->habit_random, 0, qos_max),
                                                 .is_retained = true}});
}

/* ---- sessions ---- */

static void device_reset_session(struct device *d, int client)
{
    memset(d->session, 0, sizeof *d->session);
    d->session->client = client;
    mqtt_ledger_new_session(d->all->ledger, device_subscriber(d), client, d->is_bridge);
}

/* The former user's session stays with the broker, and must be intact at its return. */
static void device_change_user(struct device *d)
{
    mqtt_ledger_set_away(d->all->ledger, device_subscriber(d), true);
    d->user = (d->user + 1) % DEVICE_USERS;
    d->session = &d->sessions[d->user];
    if (d->session->client == 0)
        device_reset_session(d, ++d->all->clients);
    mqtt_ledger_set_away(d->all->ledger, device_subscriber(d), false);
}

static void device_change_id(struct device *d)
{
    for (int i = 0; i < DEVICE_USERS; i++)
        d->sessions[i].client = 0;
    d->id_changes++;
    if (chance_one_in(&d->habit_random, 2))
        device_change_user(d);
    else
        device_reset_session(d, ++d->all->clients);
    note(d->all->town->world, 0, "device changes its client id", d->number, d->user, 0);
}

/* A device that forgets the ids that it has received answers as before, and only its
 * program sees a message twice. So those stay, for the check of QoS 2. */
static void device_lose_state(struct device *d)
{
    note(d->all->town->world, 0, "device loses its state", d->number,
         (int64_t)d->session->outgoing_count, 0);
    d->session->outgoing_count = 0;
}

static void device_restart(struct device *d)
{
    if (chance_one_in(&d->habit_random, (uint64_t)d->connections_per_id)) {
        device_change_id(d);
    } else if (d->all->town->swarm->mqtt_users && chance_one_in(&d->habit_random, 6)) {
        MARK("an MQTT device changes its user and keeps its client id");
        device_change_user(d);
        note(d->all->town->world, 0, "device changes its user", d->number, d->user, 0);
    } else if (chance_one_in(&d->habit_random, 3)) {
        device_lose_state(d);
    }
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
    if (d->is_fleet && !d->all->town->resting && chance_one_in(&d->habit_random, 8))
        device_wait(d, chance_range(&d->habit_random, 500, 4000));
    d->link = NULL;
    d->is_accepted = false;
    for (int i = 0; i < DEVICE_FILTERS; i++)
        d->session->filters[i].is_asked = false;
    if (!d->is_persistent)
        device_reset_session(d, d->session->client);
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

/* A fleet's program does this at each connection, in either order. */
static void device_announce(struct device *d)
{
    const bool subscribes_first = chance_one_in(&d->habit_random, 2);

    if (!subscribes_first)
        device_publish_birth(d);
    for (int i = 0; d->resubscribes && i < DEVICE_FILTERS; i++)
        if (d->session->filters[i].is_granted || chance_one_in(&d->habit_random, 2))
            device_subscribe(d, i);
    if (subscribes_first)
        device_publish_birth(d);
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
    device_expect(d, is_present || !d->session->has_session, "its session is lost");
    device_expect(d, !is_present || d->is_persistent, "a clean session is present");
    device_expect(d, !is_present || d->session->connections > 1,
                  "a session is present for a new client id or user");
    d->session->has_session = d->is_persistent;
    d->is_accepted = true;
    mqtt_ledger_accept(d->all->ledger, d->connection);
    for (struct outgoing *o = d->session->outgoing;
         o < d->session->outgoing + d->session->outgoing_count; o++)
        if (o->is_received)
            device_send_ack(d, MQTT_PUBREL, o->id);
        else
            device_send_publish(d, o);
    if (d->is_fleet)
        device_announce(d);
}

static void device_on_publish(struct device *d, unsigned flags, struct reader *r)
{
    struct mqtt_received m = {.subscriber = device_subscriber(d),
                              .connection = d->connection,
                              .qos = flags >> 1 & 3,
                              .is_retained = flags & 1};
    uint16_t id;

    m.name = read_bytes(r, read_u16(r));
    id = m.qos > 0 ? read_u16(r) : 0;
    device_skip_properties(d, r);
    m.payload = read_bytes(r, reader_left(r));
    device_expect(d, m.name.len == 5, "a PUBLISH has an unknown name");
    m.subscribed_qos = d->filter_qos[(unsigned)(m.name.data[4] - '0') % DEVICE_FILTERS];
    m.is_duplicate = m.qos == 2 && d->session->awaits_release[id];
    mqtt_ledger_receive(d->all->ledger, &m);
    d->session->awaits_release[id] |= m.qos == 2;
    if (m.qos > 0)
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
    if (type == MQTT_PUBREC && !is_refused && o->is_heartbeat)
        mqtt_ledger_acknowledge_heartbeat(d->all->ledger);
    else if (type != MQTT_PUBCOMP && !is_refused)
        mqtt_ledger_acknowledge(d->all->ledger, o->sent.original);
    if (type == MQTT_PUBREC && !is_refused) {
        o->is_received = true;
        device_send_ack(d, MQTT_PUBREL, o->id);
    } else {
        struct device_session *s = d->session;

        memmove(o, o + 1, (size_t)(s->outgoing + --s->outgoing_count - o) * sizeof *o);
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
        d, filter >= 0 && filter < DEVICE_FILTERS && d->session->filters[filter].is_asked,
        "a SUBACK belongs to no SUBSCRIBE");
    d->session->filters[filter].is_asked = false;
    d->session->filters[filter].is_granted |= code < MQTT_FAILURE;
    if (code < MQTT_FAILURE)
        mqtt_ledger_subscribe(d->all->ledger, device_subscriber(d), filter,
                              d->connection);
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
        d->session->awaits_release[id] = false;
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

static void device_on_overdue(void *ctx, int connection)
{
    const struct device *d = ctx;

    mqtt_ledger_excuse_wills(d->all->ledger, connection);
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
    struct mqtt_sent will;

    if (d->is_fleet && !t->resting)
        device_restart(d);
    will = device_draw_message(d);
    will.is_will = true;
    will.is_retained |= d->is_fleet;
    will.name = d->is_fleet ? d->will_name : will.name;
    d->session->connections++;
    d->connection = mqtt_ledger_send(d->all->ledger, will);
    d->link = mqtt_link_open(d->all->links, broker, d->user, d->connection, &hooks, d);
    mqtt_ledger_connect(d->all->ledger, d->connection, mqtt_link_lifetime(d->link));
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

    if (!d->session->filters[filter].is_asked &&
        !d->session->filters[filter].is_granted &&
        chance_one_in(&d->random, d->is_persistent ? 16 : 2))
        device_subscribe(d, filter);
    if (chance_one_in(&d->random, leaves ? 2 : 100))
        mqtt_link_delay(d->link, chance_log(&d->random, 1, 3000) * MILLISECOND);
    for (int64_t i = chance_log(&d->random, 1, 4); i > 0; i--)
        device_publish_any(d);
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

static void devices_begin(void *ctx)
{
    struct mqtt_devices *all = ctx;

    all->has_begun = true;
    for (int64_t i = 0; i < all->town->swarm->mqtt; i++)
        device_wait(&all->devices[i], 1);
}

static void device_draw_habits(struct device *d)
{
    struct prng *p = &d->habit_random;

    d->will_name = device_draw_name(d, p);
    d->resubscribes = !chance_one_in(p, 3);
    d->is_bridge = d->number > 1 && d->is_persistent && chance_one_in(p, 2);
    d->version = d->is_bridge ? MQTT_3_1_1 : d->version;
    d->connections_per_id = d->is_persistent ? chance_log(p, 4, 64) : chance_log(p, 1, 4);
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
    d->habit_random = world_stream(seed, "device habits", number);
    d->is_fleet = all->town->swarm->mqtt_fleet;
    /* After a loss of state, the same content under an open id is a duplicate. */
    d->sends_heartbeats =
        all->town->swarm->mqtt_heartbeats && d->is_persistent && !d->is_fleet;
    if (d->is_fleet)
        device_draw_habits(d);
    d->session = &d->sessions[0];
    device_reset_session(d, ++all->clients);
}

struct mqtt_devices *mqtt_devices_new(struct town *town, struct sim_broker *brokers,
                                      int number, uint64_t seed)
{
    struct mqtt_devices *all = must_zalloc(sizeof *all);

    client_init(&all->client, town, number, seed);
    all->town = town;
    all->links = mqtt_links_new(&all->client, brokers);
    all->ledger = mqtt_ledger_new(town->oracle);
    for (int i = 0; i < town->swarm->mqtt; i++)
        device_init(&all->devices[i], all, i, seed);
    all->topics = mqtt_topics_new(&all->client, brokers, seed, devices_begin, all);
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
    if (d->session->outgoing_count > 0)
        return snprintf(why, 200, "L4 device %d: packet %d is not acknowledged",
                        d->number, d->session->outgoing[0].sent.original) < 0;
    for (int i = 0; i < DEVICE_FILTERS; i++)
        if (d->session->filters[i].is_asked)
            return snprintf(why, 200, "L4 device %d gets no SUBACK", d->number) < 0;
    return true;
}

bool mqtt_devices_are_done(struct mqtt_devices *all, char why[static 200])
{
    if (!mqtt_topics_are_created(all->topics, why))
        return false;
    for (int64_t i = 0; all->has_begun && i < all->town->swarm->mqtt; i++)
        if (!device_is_done(&all->devices[i], why))
            return false;
    return mqtt_links_are_settled(all->links, why) &&
           mqtt_ledger_is_complete(all->ledger, why);
}
