/* SPDX-License-Identifier: Apache-2.0
 *
 * What the files of a client share. */
#pragma once

#include "broker/core/mqtt/client.h"
#include "broker/core/mqtt/delivery/hub.h"
#include "broker/core/mqtt/packets/rules.h"
#include "broker/core/mqtt/publishing/messages.h"

enum {
    MQTT_PATIENCE_MS = PUBLISH_TIMEOUT_MS
}; /* for a packet that needs other brokers */

/* ---- session.c: the session at its coordinator ---- */

struct mqtt_client_session {
    uint64_t connection;
    int64_t broker_epoch;
    bool is_local;     /* the cluster keeps no sessions yet */
    bool is_secondary; /* client_ids.h */
    bool clean_start, was_asked, is_lost;
    bool is_full; /* a save was refused: it is lost until it ends, with the one before */
    uint32_t expiry_s, asked_expiry_s;
    int64_t connected_ms; /* wall */
    int64_t since_ms; /* mono: when it began to connect or to end; else the last update */
    uint64_t begun, saved, wanted; /* numbers of saves */
    bool is_changed;               /* since the last one began */
    bool must_check_in;
    bool is_background; /* nothing waits for the save that the timer begins */
    uint64_t saved_summary;
    int64_t will_grace_ms;
    struct mqtt_job *job;
    struct timer timer;
};

void mqtt_session_connect(struct mqtt_client *c);
/* The number of a save that will have the present state: it is durable once `saved` has
 * reached that. 0 if the session ends with its connection. */
uint64_t mqtt_session_save(struct mqtt_client *c);
void mqtt_session_tick(struct mqtt_client *c);
/* The connection has stored all that it will. */
void mqtt_session_end(struct mqtt_client *c);
/* Nothing more is sent to the coordinator. */
void mqtt_session_abandon(struct mqtt_client *c);

/* ---- inbox.c: packets that are carried out in their order ---- */

struct mqtt_work;

struct mqtt_inbox {
    struct writer waiting, current; /* packets, each behind a byte for its kind */
    size_t at;                      /* in `current` */
    struct mqtt_work *work;         /* the messages that are being stored, or NULL */
    bool is_advancing;
    struct mqtt_inbox_id *ids; /* of QoS 2 messages, sorted */
    size_t id_count;
    struct writer intents; /* a packed MqttProgress that has only these */
};

void mqtt_inbox_add_publish(struct mqtt_client *c, const struct mqtt_message *m,
                            struct bytes packet);
void mqtt_inbox_add_filters(struct mqtt_client *c, struct bytes packet);
void mqtt_inbox_add_will(struct mqtt_client *c);
void mqtt_inbox_release_id(struct mqtt_client *c, uint16_t packet_id);
bool mqtt_inbox_is_full(const struct mqtt_client *c);
/* Begins the next packet, if none is under way. After the last: mqtt_client_on_drained.
 */
void mqtt_inbox_advance(struct mqtt_client *c);
/* What has not begun is not stored. */
void mqtt_inbox_discard(struct mqtt_client *c);
/* A save has ended, time has passed, or the session is lost. */
void mqtt_inbox_continue(struct mqtt_client *c);
void mqtt_inbox_save(struct mqtt_client *c, struct arena *arena, Leat__MqttProgress *p);
void mqtt_inbox_on_saved(struct mqtt_client *c);
void mqtt_inbox_load(struct mqtt_client *c, const Leat__MqttProgress *p);
void mqtt_inbox_release(struct mqtt_client *c);

/* ---- outbox.c: messages to the client ---- */

struct mqtt_queued {
    struct mqtt_delivery *delivery;
    uint8_t qos;
    bool is_retained;
    /* An earlier connection has sent it with QoS 0, after a message that is sent again.
     * It is superseded if a later one of its name is sent again, too. */
    bool is_repeated, is_superseded;
    struct bytes *identifiers; /* of its subscriptions, as properties; owned, or NULL */
};

struct mqtt_outbox {
    struct mqtt_queued *queue; /* a ring; they have no packet id yet */
    size_t first, count, capacity, bytes;
    size_t ready_bytes;         /* of open ones that wait to be sent */
    size_t retained;            /* in the queue, for new subscriptions */
    struct mqtt_exchange *open; /* in the order in which they began */
    size_t open_count, open_capacity;
    size_t missing; /* open ones whose records have to be read again */
    uint16_t last_id, receive_max;
    size_t refused_bytes; /* the room that the queue needs before the next scan */
    bool is_too_large; /* its next message, for memory.limit: the next tick closes it */
    struct memory_wait wait;
    struct memory_hold grant; /* of `wait`, until the message has been read again */
    int64_t granted_ms;       /* mono */
};

/* Whether its queue has room for a message of that size. */
bool mqtt_outbox_accepts(const struct mqtt_client *c, size_t bytes);
/* Enough for a scan to be worth it. */
bool mqtt_outbox_has_room(const struct mqtt_client *c);
/* For a message that has to be read again. The queue and other such messages do not
 * count, since they may wait for that message. */
bool mqtt_outbox_accepts_missing(const struct mqtt_client *c, size_t bytes);
/* Reserves output in the empty hold `to`. False: mqtt_outbox_send follows the wait. */
bool mqtt_outbox_reserve(struct mqtt_client *c, struct memory_hold *to, size_t bytes);
/* Ends a wait for up to `bytes`, and returns its grant. */
void mqtt_outbox_end_wait(struct mqtt_client *c, size_t bytes);
/* Takes a reference, and copies the identifiers. */
void mqtt_outbox_add(struct mqtt_client *c, struct mqtt_queued item);
/* The lowest offset from `from` on that an earlier connection has sent, and that has to
 * be read again; or INT64_MAX. mqtt_outbox_reload takes a reference to such a message. */
int64_t mqtt_outbox_next_missing(const struct mqtt_client *c, const struct mqtt_topic *t,
                                 int32_t partition, int64_t from);
void mqtt_outbox_reload(struct mqtt_client *c, struct mqtt_delivery *d);
/* The name of an unacknowledged retained message that has to be read again, or an empty
 * one. mqtt_outbox_reload_retained takes what is retained under it now, or NULL. */
struct bytes mqtt_outbox_missing_retained(const struct mqtt_client *c);
void mqtt_outbox_reload_retained(struct mqtt_client *c, const Leat__MqttMessage *m);
/* Whether an unacknowledged message is of that topic. */
bool mqtt_outbox_needs(const struct mqtt_client *c, const struct mqtt_topic *t);
/* The same, or a queued one. */
bool mqtt_outbox_has_pending(const struct mqtt_client *c, const struct mqtt_topic *t);
/* Ends the exchanges whose records are gone. */
void mqtt_outbox_drop_missing(struct mqtt_client *c);
/* As much as the client and the socket take. */
void mqtt_outbox_send(struct mqtt_client *c);
void mqtt_outbox_take_ack(struct mqtt_client *c, const struct mqtt_ack *ack);
void mqtt_outbox_tick(struct mqtt_client *c);
/* Both after the subscriber's. */
void mqtt_outbox_save(const struct mqtt_client *c, struct arena *arena,
                      Leat__MqttProgress *p);
void mqtt_outbox_load(struct mqtt_client *c, const Leat__MqttProgress *p);
void mqtt_outbox_release(struct mqtt_client *c);

/* ---- subscriber.c: filters, and the topics that they need ---- */

struct mqtt_start {
    const struct mqtt_topic *topic;
    uint32_t generation;
    int32_t partition;
    int64_t offset;
};

struct mqtt_subscription {
    struct mqtt_trie_entry entry; /* in no trie while it is new, or not allowed */
    struct mqtt_client *client;
    uint8_t options;
    bool is_new, owes_retained;
    uint32_t identifier, start_count;
    struct mqtt_start *starts; /* where the client's cursors were behind when it came */
    struct bytes filter;       /* behind the structure */
};

/* match.c: what the client's subscriptions make of the present record. */
struct mqtt_match {
    uint64_t number;
    struct mqtt_interest *interest;
    uint8_t qos;
    bool keeps_retain;
    SLIST_ENTRY(mqtt_client) link;
};

struct mqtt_subscriber {
    struct map subscriptions; /* by filter */
    size_t filter_bytes, filter_levels, start_count, due_count;
    size_t counted_bytes, new_levels; /* subscriber_memory.c */
    SLIST_HEAD(, mqtt_interest) interests;

    /* SUBSCRIBE and UNSUBSCRIBE packets, or the resumed session, wait for offsets and
     * then for a save. */
    bool is_subscribing, is_located;
    struct writer acks; /* the packets that answer them */
    int64_t deadline_ms;
    uint64_t save;
    struct mqtt_interest *asked;
    struct writer
        reloaded; /* the name of the retained message that is being read again */

    /* Retained messages are read for one subscription at a time, by the names of their
     * topics and then their own. A page is asked for when the last has left the queue. */
    struct mqtt_subscription *paged;
    const struct mqtt_topic *paged_topic;
    struct writer after, page_end; /* the last name that has left; the page's `next` */
    struct memory_hold page;       /* while it is requested */
    bool has_page;
    uint32_t needed_bytes; /* of the next message, which did not fit; or 0 */

    struct mqtt_job *job;
    struct timer retry;
    struct mqtt_match match;
    /* match.c: hashes of the names of which its backlog has had messages. */
    uint32_t *backlog_names;
    size_t backlog_name_count;
    bool continues_backlog;    /* of an earlier connection, so all names count */
    struct writer identifiers; /* of the match */
    bool must_check_acls;
    bool is_bridge; /* it has subscribed with No Local and Retain As Published */
    struct mqtt_clients *served; /* the shard's list that it is in, or NULL */
    TAILQ_ENTRY(mqtt_client) served_link;
};

/* SUBSCRIBE or UNSUBSCRIBE. mqtt_subscriber_begin follows one or several. */
void mqtt_subscriber_take(struct mqtt_client *c, const struct mqtt_frame *frame);
/* Parks the cursors until all interests have their offsets. It ends in
 * mqtt_inbox_advance, perhaps inside the call. */
void mqtt_subscriber_begin(struct mqtt_client *c);
/* Takes the next step that is possible. */
void mqtt_subscriber_continue(struct mqtt_client *c);
int64_t mqtt_subscription_start(const struct mqtt_subscription *sub,
                                const struct mqtt_topic *t, int32_t partition);
/* The partition has lost its records from `end` on. */
void mqtt_subscriber_cut_starts(const struct mqtt_interest *in, int32_t partition,
                                int64_t end);
/* The connection ends: nothing more is asked or answered. */
void mqtt_subscriber_stop(struct mqtt_client *c);
void mqtt_subscriber_tick(struct mqtt_client *c, bool has_new_metadata);
void mqtt_subscriber_release(struct mqtt_client *c);

/* A retained message for a new subscription has left the queue. */
void mqtt_subscriber_on_retained(struct mqtt_client *c, struct bytes name);
void mqtt_subscription_write_identifier(const struct mqtt_subscription *sub,
                                        struct writer *out);

/* For progress.c. */
/* The client's interest in that topic; a new one knows whether the ACLs allow it. */
struct mqtt_interest *mqtt_subscriber_interest(struct mqtt_client *c,
                                               struct mqtt_topic *t);
struct mqtt_subscription *mqtt_subscription_new(struct mqtt_client *c,
                                                struct bytes filter);
/* Takes the sums over a session's filters. */
bool mqtt_filters_fit_session(size_t count, size_t bytes, size_t levels);
void mqtt_subscription_set(struct mqtt_subscription *sub, uint8_t options,
                           uint32_t identifier, bool owes_retained);
void mqtt_subscription_add_start(struct mqtt_subscription *sub, struct mqtt_start start);
/* Makes the interests that the filter needs, which need offsets then; or says why not. A
 * filter that the session has already is kept although the ACLs allow none of its topics.
 */
struct mqtt_error mqtt_subscriber_admit(struct mqtt_client *c, struct bytes filter,
                                        bool is_resumed);

/* ---- subscriber_access.c ---- */

/* By mqtt.rules. */
struct bytes mqtt_subscriber_topic_of(const struct mqtt_client *c, struct bytes name);
/* By the settings and both kinds of ACLs. */
bool mqtt_subscriber_may_receive(const struct mqtt_client *c, struct bytes name);
/* By the cluster's ACLs. mqtt_subscriber_deny writes a refusal to the audit log. */
bool mqtt_subscriber_may_read(const struct mqtt_client *c, struct bytes topic);
struct mqtt_error mqtt_subscriber_deny(const struct mqtt_client *c, struct bytes topic);
/* All but the cluster's ACLs and the session's limits. */
struct mqtt_error mqtt_subscriber_check_filter(const struct mqtt_client *c,
                                               struct bytes filter);

/* ---- subscriber_memory.c ---- */

enum { MQTT_START_BYTES = 128 }; /* with its copies in a save of the session */

/* False: memory.limit has no room for further bytes, a filter, or a stored session. */
bool mqtt_subscriber_reserve(struct mqtt_client *c, size_t bytes);
bool mqtt_subscriber_reserve_filter(struct mqtt_client *c, struct bytes filter);
bool mqtt_subscriber_reserve_session(struct mqtt_client *c, const Leat__MqttProgress *p);
/* After its filters were put into the trie, or removed. */
void mqtt_subscriber_count_memory(struct mqtt_client *c);

/* ---- progress.c: what is saved of a session ---- */

/* Appends a packed MqttProgress. */
void mqtt_progress_save(struct mqtt_client *c, struct writer *out);
void mqtt_progress_load(struct mqtt_client *c, const Leat__MqttProgress *p);
/* Changes when a position does. Its lowest bit says that the client has no backlog. */
uint64_t mqtt_progress_summary(const struct mqtt_client *c);
/* -1 if the topic has none. */
int32_t mqtt_progress_position(const Leat__MqttProgress *p, const struct mqtt_topic *t);
/* NULL unless the position is one of the client's interests, in the same topic as then.
 */
struct mqtt_interest *mqtt_progress_interest(const struct mqtt_client *c,
                                             const Leat__MqttProgress *p,
                                             int64_t position);

/* ---- client.c ---- */

enum mqtt_client_state {
    CLIENT_CONNECTING,
    CLIENT_OPEN,
    CLIENT_ENDING,    /* it takes no packets, and stores those that it has */
    CLIENT_RELEASING, /* it tells the coordinator */
    CLIENT_ENDED,
};

struct mqtt_will {
    struct mqtt_message message;
    uint32_t delay_s;
    uint8_t bytes[]; /* that it points into */
};

struct mqtt_client {
    struct mqtt_shard *shard;
    struct node *node;
    const struct mqtt_host *host;
    void *ctx; /* NULL: the host is gone */
    enum mqtt_client_state state;
    bool is_closed;          /* or closing: nothing is sent */
    struct mqtt_error error; /* that it is told when it is closed */
    struct mqtt_peer peer;
    uint8_t implied_options; /* of every filter that it subscribes to */
    uint16_t keep_alive_s;
    int64_t heard_ms;
    int64_t ended_ms; /* mono: when it left CLIENT_OPEN */

    char *id, *address;
    bool is_id_assigned;
    struct acl_client who;  /* it owns the texts */
    struct mqtt_will *will; /* until the coordinator has it; or NULL */
    size_t will_bytes;
    struct mqtt_will_id will_id;
    int64_t takeover_ms; /* mono: when another connection asked for its session; or 0 */
    bool keeps_will;
    struct publish_producer producer;

    struct mqtt_client_session session;
    struct mqtt_inbox inbox;
    struct mqtt_outbox outbox;
    struct mqtt_subscriber subscriber;
};

extern const struct mqtt_error mqtt_taken_over, mqtt_session_lost, mqtt_cannot_route;
extern const char mqtt_id_is_reserved[]; /* why mqtt.acl refuses a secondary session */

/* The shard's scratch memory, empty; mqtt_client_send sends it. */
struct writer *mqtt_client_output(struct mqtt_client *c);
void mqtt_client_send(struct mqtt_client *c);
void mqtt_client_send_ack(struct mqtt_client *c, struct mqtt_ack ack);

/* `progress` is NULL unless the session is present. */
void mqtt_client_accept(struct mqtt_client *c, const Leat__MqttProgress *progress);
/* As mqtt_client_fail, but the client is told at once. */
void mqtt_client_close(struct mqtt_client *c, struct mqtt_error e);
void mqtt_client_on_drained(struct mqtt_client *c);
/* By mqtt.acl. */
bool mqtt_client_may(const struct mqtt_client *c, bool writes, struct bytes filter);
/* May free it. */
void mqtt_client_tick(struct mqtt_client *c, bool has_new_metadata);
void mqtt_client_free(struct mqtt_client *c);
