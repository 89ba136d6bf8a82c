/* SPDX-License-Identifier: Apache-2.0
 *
 * From lanes to brokers and back: everything here runs on the turner. */
#include "client/producer/producer.h"

#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SHIPMENT_PARCELS = 256,
    NUMBERED_PARCELS = 5,
    STALLED_MS = 1000, /* without an answer: does somebody else lead by now? */
    PARCEL_HEAD = 300, /* what it adds to the request's header, at most */
    SHIPMENT_BYTES = 1024 * 1024,
    /* A lane that is alone waits for one answer at a time, so it takes more along. */
    SHIPMENT_BYTES_ALONE = 4 * 1024 * 1024,
};

/* One PRODUCE request: the first parcel, or parcels, of each of many partitions. */
struct shipment {
    LIST_ENTRY(shipment) link;
    struct leat_producer *producer;
    struct call call;
    int32_t node;
    int64_t looked_ms; /* when it was sent, or when the metadata was asked about it */
    size_t count;
    struct parcel *parcels[];
};

/* ---- the end of a parcel ---- */

static void finish_first(struct leat_producer *p, struct lane *lane, int code,
                         int64_t base_offset, const char *text)
{
    struct parcel *parcel = lane_take(&p->accumulator, lane);

    parcel->code = code;
    parcel->base_offset = base_offset <= INT64_MAX - parcel->count ? base_offset : -1;
    /* It may be the parcel's own: why it was last put back. */
    if (text != parcel->text)
        snprintf(parcel->text, sizeof parcel->text, "%s", text);
    producer_tell(p, parcel);
}

void producer_fail_first(struct leat_producer *p, struct lane *lane, int code,
                         const char *text)
{
    if (lane_first(lane)->maybe_sent)
        code = LEAT_E_MAYBE_PERSISTED;
    lane->renumber |= lane_first(lane)->numbered;
    finish_first(p, lane, code, -1, text);
}

int64_t producer_backoff_ms(const struct leat_producer *p, unsigned tries)
{
    int64_t most = conf_number(p->conf, CONF_RETRY_BACKOFF_MAX);
    int64_t pause = conf_number(p->conf, CONF_RETRY_BACKOFF);

    for (unsigned i = 1; i < tries && pause < most; i++)
        pause *= 2;
    return pause < most ? pause : most;
}

/* No request carries it any more. */
static void unload(struct parcel *parcel)
{
    parcel->aboard = false;
    parcel->lane->sending = false;
    lane_touch(parcel->lane);
}

/* Put it back: it stays first in its lane, and nothing overtakes it. */
static void put_back(struct leat_producer *p, struct parcel *parcel, int code,
                     const char *text)
{
    struct lane *lane = parcel->lane;

    parcel->tries++;
    snprintf(parcel->text, sizeof parcel->text, "%s",
             text[0] != '\0' ? text : status_text(code));
    unload(parcel);
    lane->retry_ms = engine_now_ms() + producer_backoff_ms(p, parcel->tries);
    lane->awaits_move = cluster_on_failure(&p->client->cluster, lane->sent_to, code);
}

/* The broker may have stored it; but not if it surely has not stored the one before. */
static void doubt(struct parcel *parcel)
{
    const struct parcel *before = TAILQ_PREV(parcel, parcels, link);

    if (before == NULL || before->maybe_sent)
        parcel->maybe_sent = true;
}

/* A negative code is the connection's: whatever happened to it, another one may do. */
static bool passing(int code)
{
    return code < 0 || status_is_retriable(code);
}

/* The broker expects another number. What it cannot have seen is numbered anew; what it
 * may have stored under its old number is not ours to send again. */
static void out_of_step(struct leat_producer *p, struct parcel *parcel, int code,
                        const char *text)
{
    struct lane *lane = parcel->lane;

    lane->renumber = true;
    if (parcel->maybe_sent || producer_has_transactions(p))
        producer_fail_first(p, lane, code, text);
    else
        put_back(p, parcel, code, text);
}

static void judge(struct leat_producer *p, struct parcel *parcel, int code,
                  int64_t base_offset, const char *text)
{
    struct lane *lane = parcel->lane;
    bool too_large =
        code == STATUS_MESSAGE_TOO_LARGE || code == STATUS_RECORD_LIST_TOO_LARGE;

    lane->is_unknown =
        code == STATUS_UNKNOWN_TOPIC_OR_PARTITION || code == STATUS_UNKNOWN_TOPIC_ID;
    if (producer_leaves_doubt(code))
        doubt(parcel);
    /* One before it stays, and so does this one: the broker has refused it, too, or
     * nobody knows. */
    if (lane_first(lane) != parcel)
        return;
    if (code == STATUS_OK)
        finish_first(p, lane, LEAT_OK, base_offset, "");
    else if (producer_is_out_of_step(code))
        out_of_step(p, parcel, code, text);
    else if (too_large && parcel->count > 1 && !lane_split(&p->accumulator, lane))
        lane->retry_ms = 0;
    else if (passing(code))
        put_back(p, parcel, code, text);
    else
        producer_fail_first(p, lane, code, text);
}

/* ---- answers ---- */

/* The result of the lane's `nth` parcel in the request. */
static const Leat__ProduceResult *find_result(const Leat__ProduceResponse *m,
                                              const struct lane *lane, size_t nth)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__ProduceTopicResult *t = m->topics[i];

        if (strcmp(t->name, lane->topic->name) != 0)
            continue;
        /* In the order of the request as a rule, so this ends early. */
        for (size_t j = 0; j < t->n_partitions; j++)
            if (t->partitions[j]->partition == lane->partition && nth-- == 0)
                return t->partitions[j];
    }
    return NULL;
}

static void judge_by_answer(struct leat_producer *p, struct parcel *parcel, size_t nth,
                            const struct answer *answer)
{
    const Leat__ProduceResult *r;

    if (answer->status) {
        if (answer->sent && (int)answer->status < 0)
            doubt(parcel);
        judge(p, parcel,
              answer->status == STATUS_FRAME_TOO_LARGE ? LEAT_E_MESSAGE_TOO_LARGE
                                                       : (int)answer->status,
              -1, answer->text);
        return;
    }
    if (answer->message == NULL) {
        judge(p, parcel, LEAT_OK, -1, "");
        return;
    }
    r = find_result((const void *)answer->message, parcel->lane, nth);
    if (r == NULL) {
        doubt(parcel);
        judge(p, parcel, LEAT_E_PROTOCOL, -1,
              "the broker's response does not mention the partition");
    } else {
        judge(p, parcel, r->error, r->error ? -1 : r->base_offset,
              r->error_message[0] != '\0' ? r->error_message : status_text(r->error));
    }
}

static void shipment_free(struct shipment *s)
{
    LIST_REMOVE(s, link);
    call_release(&s->call);
    free(s);
}

/* It was put together before the broker had told its limit: none of them is to blame. */
static void send_apart(struct shipment *s, const struct answer *answer)
{
    for (size_t i = 0; i < s->count; i++)
        put_back(s->producer, s->parcels[i], (int)answer->status, answer->text);
}

static void judge_all(struct shipment *s, const struct answer *answer)
{
    const struct lane *last = NULL;
    size_t nth = 0;

    for (size_t i = 0; i < s->count; i++) {
        const struct lane *lane = s->parcels[i]->lane;

        nth = lane == last ? nth + 1 : 0;
        last = lane;
        judge_by_answer(s->producer, s->parcels[i], nth, answer);
    }
}

static void on_shipped(struct call *call, const struct answer *answer)
{
    struct shipment *s = container_of(call, struct shipment, call);
    struct leat_producer *p = s->producer;

    for (size_t i = 0; i < s->count; i++)
        unload(s->parcels[i]);
    if (answer->status == STATUS_FRAME_TOO_LARGE && !answer->sent && s->count > 1)
        send_apart(s, answer);
    else
        judge_all(s, answer);
    shipment_free(s);
    task_queue(&p->client->engine, &p->task);
}

static bool is_aboard(const struct shipment *s, const struct lane *lane)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->parcels[i]->lane == lane)
            return true;
    return false;
}

bool producer_recall(struct leat_producer *p, const struct lane *lane)
{
    struct shipment *s;

    LIST_FOREACH (s, &p->shipments, link)
        if (is_aboard(s, lane))
            break;
    if (s == NULL || s->call.request == NULL || request_is_begun(s->call.request))
        return false;
    for (size_t i = 0; i < s->count; i++) {
        unload(s->parcels[i]);
        snprintf(s->parcels[i]->text, PARCEL_TEXT, "%.*s", PARCEL_TEXT - 1,
                 s->call.asked->last_text);
    }
    shipment_free(s);
    task_queue(&p->client->engine, &p->task);
    return true;
}

/* ---- brokers that fall silent ---- */

static bool has_moved(struct leat_producer *p, const struct shipment *s)
{
    for (size_t i = 0; i < s->count; i++) {
        const struct lane *lane = s->parcels[i]->lane;
        int32_t leader =
            cluster_leader(&p->client->cluster, lane->topic->name, lane->partition);

        if (leader >= 0 && leader != s->node)
            return true;
    }
    return false;
}

static void lane_follow_leader(struct lane *lane, struct cluster *cluster)
{
    const int32_t leader = cluster_leader(cluster, lane->topic->name, lane->partition);

    if (leader < 0 || leader == lane->sent_to) {
        cluster_refresh(cluster);
        return;
    }
    lane->retry_ms = 0;
    lane_touch(lane);
}

/* Somebody else leads: whether the silent one has stored it nobody knows, but numbered
 * batches may be sent again. */
void producer_leave_former_leaders(struct leat_producer *p)
{
    const int64_t now_ms = engine_now_ms();
    struct answer lost = {.status = STATUS_UNREACHABLE,
                          .text = "the partition has another leader now"};
    struct shipment *s, *next;
    struct lane *lane;

    for (s = LIST_FIRST(&p->shipments); s != NULL; s = next) {
        next = LIST_NEXT(s, link);
        lost.sent = s->call.request != NULL && request_is_begun(s->call.request);
        if ((lost.sent && !p->idempotent) || !has_moved(p, s))
            continue;
        call_cancel(&s->call);
        on_shipped(&s->call, &lost);
    }
    TAILQ_FOREACH (lane, &p->accumulator.active, link)
        if (lane->awaits_move && lane->retry_ms > now_ms)
            lane_follow_leader(lane, &p->client->cluster);
}

/* When the next shipment will have waited for long; asks about those that have. */
static int64_t watch_shipments(struct leat_producer *p, int64_t now)
{
    int64_t at = INT64_MAX;
    struct shipment *s;

    LIST_FOREACH (s, &p->shipments, link) {
        const int64_t wait_ms =
            cluster_node(&p->client->cluster, s->node)->state == CONNECTION_READY
                ? STALLED_MS
                : producer_backoff_ms(p, 1);

        if (now >= s->looked_ms + wait_ms) {
            s->looked_ms = now;
            cluster_refresh(&p->client->cluster);
        }
        if (s->looked_ms + wait_ms < at)
            at = s->looked_ms + wait_ms;
    }
    return at;
}

/* ---- the request ---- */

static Leat__ProducePartition *add_partition(struct arena *a, const struct parcel *parcel)
{
    Leat__ProducePartition *m = arena_alloc(a, sizeof *m);

    if (m == NULL)
        return NULL;
    *m = (Leat__ProducePartition)LEAT__PRODUCE_PARTITION__INIT;
    m->partition = parcel->lane->partition;
    m->batch_bytes = (uint32_t)parcel->batch.len;
    return m;
}

static Leat__ProduceTopic *add_topic(struct arena *a, const struct leat_producer *p,
                                     const struct lanes *lanes, size_t partitions_max)
{
    const struct topic *topic =
        map_get(&p->client->cluster.topics, bytes_of(lanes->name));
    Leat__ProduceTopic *m = arena_alloc(a, sizeof *m);

    if (m == NULL)
        return NULL;
    *m = (Leat__ProduceTopic)LEAT__PRODUCE_TOPIC__INIT;
    m->name = lanes->name;
    if (topic != NULL && !uuid_is_zero(topic->id))
        m->topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)topic->id.id};
    m->partitions = arena_alloc(a, partitions_max * sizeof m->partitions[0]);
    return m->partitions != NULL ? m : NULL;
}

static int by_topic(const void *a, const void *b)
{
    const struct lane *x = (*(struct parcel *const *)a)->lane;
    const struct lane *y = (*(struct parcel *const *)b)->lane;
    size_t first = (*(struct parcel *const *)a)->place;
    size_t second = (*(struct parcel *const *)b)->place;
    int order = strcmp(x->topic->name, y->topic->name);

    if (order == 0)
        order = (x->partition > y->partition) - (x->partition < y->partition);
    return order != 0 ? order : (first > second) - (first < second);
}

/* Parcels are sorted by topic, and the payload follows the header's order. */
static bool fill_request(struct shipment *s, struct arena *a, Leat__ProduceRequest *m)
{
    const struct lanes *last = NULL;

    m->topics = arena_alloc(a, s->count * sizeof m->topics[0]);
    if (m->topics == NULL)
        return false;
    for (size_t i = 0; i < s->count; i++) {
        const struct lanes *lanes = s->parcels[i]->lane->topic;
        Leat__ProduceTopic *t;

        if (lanes != last) {
            t = add_topic(a, s->producer, lanes, s->count - i);
            if (t == NULL)
                return false;
            m->topics[m->n_topics++] = t;
            last = lanes;
        }
        t = m->topics[m->n_topics - 1];
        t->partitions[t->n_partitions] = add_partition(a, s->parcels[i]);
        if (t->partitions[t->n_partitions++] == NULL)
            return false;
    }
    return true;
}

/* As soon as the first parcel's time is over, all are judged anew. */
static int64_t shipment_deadline(const struct shipment *s)
{
    int64_t deadline = INT64_MAX;

    for (size_t i = 0; i < s->count; i++)
        if (s->parcels[i]->opened_ms + s->producer->delivery_ms < deadline)
            deadline = s->parcels[i]->opened_ms + s->producer->delivery_ms;
    return deadline;
}

static enum status start_call(struct shipment *s)
{
    Leat__ProduceRequest m = LEAT__PRODUCE_REQUEST__INIT;
    struct slice *payload = calloc(s->count, sizeof payload[0]);
    struct arena a;
    enum status st = STATUS_NO_MEMORY;

    arena_init(&a, 0);
    m.acks = s->producer->acks;
    m.transactional_id = s->producer->transaction.producer.transactional_id;
    m.timeout_ms = (int32_t)conf_number(s->producer->conf, CONF_REQUEST_TIMEOUT);
    if (payload != NULL && fill_request(s, &a, &m)) {
        for (size_t i = 0; i < s->count; i++)
            payload[i] = (struct slice){&s->parcels[i]->buf, s->parcels[i]->batch.data,
                                        s->parcels[i]->batch.len};
        s->call.target = CALL_NODE;
        s->call.node = s->node;
        s->call.once = true;
        s->call.flags = m.acks == 0 ? FRAME_ONE_WAY : 0;
        s->call.payload = payload;
        s->call.payload_count = s->count;
        st = call_start(&s->call, RPC_PRODUCE, &m.base, shipment_deadline(s));
    }
    arena_release(&a);
    free(payload);
    return st;
}

/* ---- choosing ---- */

static bool has_room(const struct leat_producer *p, int32_t node)
{
    const struct shipment *s;
    size_t n = 0;

    LIST_FOREACH (s, &p->shipments, link)
        n += s->node == node;
    return n < p->in_flight_max;
}

static size_t parcel_bytes(const struct parcel *parcel)
{
    return PARCEL_HEAD + build_size(&parcel->build);
}

/* What one request to this node may have: what fits the link, twice that if the link is
 * idle until the answer is here; and the broker's limit. */
static size_t fitting(const struct leat_producer *p, int32_t node, bool alone)
{
    const struct connection *c = cluster_node(&p->client->cluster, node);
    size_t most = alone ? SHIPMENT_BYTES_ALONE : SHIPMENT_BYTES;
    size_t piece = alone ? 2 * c->send_piece : c->send_piece;

    if (piece < most)
        most = piece;
    if (c->frame_bytes_max > 0 && c->frame_bytes_max - PARCEL_HEAD < most)
        most = c->frame_bytes_max - PARCEL_HEAD;
    return most;
}

/* The lane's first parcel, and those behind it that are closed: the last one may still
 * grow. */
static size_t take_parcels(const struct leat_producer *p, struct lane *lane,
                           struct parcel **out, size_t room, size_t most, size_t *bytes)
{
    struct parcel *parcel = lane_first(lane);
    size_t n = 0;

    lane->link_max =
        most > p->accumulator.batch_bytes ? most : p->accumulator.batch_bytes;
    /* Of so many batches a broker knows whether it has them (KIP-98). */
    if (p->idempotent && room > NUMBERED_PARCELS)
        room = NUMBERED_PARCELS;
    do {
        parcel->place = n;
        parcel->aboard = true;
        out[n++] = parcel;
        *bytes += parcel_bytes(parcel);
        parcel = TAILQ_NEXT(parcel, link);
    } while (parcel != NULL && TAILQ_NEXT(parcel, link) != NULL && n < room &&
             *bytes + parcel_bytes(parcel) <= most);
    return n;
}

static size_t ship_take_ready_parcels(struct leat_producer *p, struct ready_queue *q,
                                      struct parcel **out)
{
    const bool alone = TAILQ_FIRST(&p->accumulator.active) ==
                       TAILQ_LAST(&p->accumulator.active, lane_row);
    const size_t most = fitting(p, q->node, alone);
    struct lane *lane;
    size_t bytes = 0, n = 0;

    while (n < SHIPMENT_PARCELS && (lane = ready_first(p, q)) != NULL &&
           (n == 0 || bytes + parcel_bytes(lane_first(lane)) <= most)) {
        lane_dequeue(lane);
        lane->sending = true;
        lane->sent_to = q->node;
        n += take_parcels(p, lane, out + n, SHIPMENT_PARCELS - n, most, &bytes);
    }
    return n;
}

/* Compress and checksum, without the lock. */
static enum status finish_parcels(struct leat_producer *p, struct parcel **parcels,
                                  size_t count)
{
    enum status st = STATUS_OK;

    engine_unlock(&p->client->engine);
    for (size_t i = 0; i < count && !st; i++)
        st = parcel_finish(parcels[i], p->codec);
    engine_lock(&p->client->engine);
    return st;
}

static enum status dispatch_parcels(struct leat_producer *p, struct parcel **parcels,
                                    size_t count, int32_t node)
{
    struct shipment *s;
    enum status st = finish_parcels(p, parcels, count);

    if (st)
        return st;
    s = calloc(1, sizeof *s + count * sizeof s->parcels[0]);
    if (s == NULL)
        return STATUS_NO_MEMORY;
    s->producer = p;
    s->node = node;
    s->looked_ms = engine_now_ms();
    s->count = count;
    memcpy(s->parcels, parcels, count * sizeof parcels[0]);
    st = call_init(&s->call, &p->client->cluster, on_shipped);
    if (st) {
        free(s);
        return st;
    }
    LIST_INSERT_HEAD(&p->shipments, s, link);
    st = start_call(s);
    if (st)
        shipment_free(s);
    return st;
}

static void ship_to(struct leat_producer *p, struct ready_queue *q)
{
    struct parcel *parcels[SHIPMENT_PARCELS];
    size_t n;
    enum status st;

    if (cluster_node(&p->client->cluster, q->node) == NULL) {
        ready_reset(p);
        return;
    }
    if ((n = ship_take_ready_parcels(p, q, parcels)) == 0)
        return;
    qsort(parcels, n, sizeof parcels[0], by_topic);
    st = dispatch_parcels(p, parcels, n, q->node);
    for (size_t i = 0; st && i < n; i++)
        put_back(p, parcels[i], (int)st, status_text((int)st));
}

/* A request for each broker that has room. It releases the lock. */
static bool ship_some(struct leat_producer *p)
{
    struct ready_queue *q;
    bool has_tried = false;

    SLIST_FOREACH (q, &p->ready.queues, link)
        if (!TAILQ_EMPTY(&q->lanes) && has_room(p, q->node)) {
            ship_to(p, q);
            has_tried = true;
        }
    return has_tried;
}

/* ---- time ---- */

static void expire(struct leat_producer *p, int64_t now)
{
    struct lanes *t;

    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;)
        producer_fail_staged(p, t, now - p->delivery_ms + 1, LEAT_E_TIMED_OUT);
}

/* When something becomes ready, or too old, by itself. */
static void schedule(struct leat_producer *p, int64_t now)
{
    int64_t at = watch_shipments(p, now);
    struct lanes *t;

    if (ready_deadline_ms(p) < at)
        at = ready_deadline_ms(p);
    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;)
        if (!TAILQ_EMPTY(&t->stage) &&
            TAILQ_FIRST(&t->stage)->staged_ms + p->delivery_ms < at)
            at = TAILQ_FIRST(&t->stage)->staged_ms + p->delivery_ms;
    if (p->idempotent && p->id < 0 && at < INT64_MAX && p->id_retry_ms > now &&
        p->id_retry_ms < at)
        at = p->id_retry_ms;
    if (at < INT64_MAX)
        timer_set_at(&p->client->engine, &p->timer, at);
    else
        timer_clear(&p->client->engine, &p->timer);
}

void producer_on_timer(struct engine_timer *t)
{
    struct leat_producer *p = container_of(t, struct leat_producer, timer);

    task_queue(&p->client->engine, &p->task);
}

static bool is_aborting(const struct leat_producer *p)
{
    return p->transaction.stage == TRANSACTION_MUST_ABORT ||
           p->transaction.stage == TRANSACTION_ABORT_BEGUN;
}

void producer_ship(struct engine_task *task)
{
    struct leat_producer *p = container_of(task, struct leat_producer, task);
    int64_t now = engine_now_ms();

    expire(p, now);
    /* ship_some releases the lock, and other lanes may become active meanwhile. */
    while (!is_aborting(p)) {
        ready_update(p, now);
        if (is_aborting(p) || !producer_has_id(p, now) || !ship_some(p))
            break;
    }
    if (is_aborting(p)) {
        producer_fail_all(p, LEAT_E_PURGED);
        engine_changed(&p->client->engine);
    }
    /* With a later time, a batch that became ready meanwhile would get no timer. */
    schedule(p, now);
}

/* ---- giving up ---- */

static size_t fail_stage(struct leat_producer *p, struct lanes *t, int code)
{
    struct staged *s;
    size_t n = 0;

    TAILQ_FOREACH (s, &t->stage, link)
        n++;
    producer_fail_staged(p, t, INT64_MAX, code);
    return n;
}

size_t producer_fail_all(struct leat_producer *p, int code)
{
    struct shipment *s;
    struct lane *lane;
    struct lanes *t;
    size_t n = 0;

    while ((s = LIST_FIRST(&p->shipments)) != NULL) {
        for (size_t i = 0; i < s->count; i++) {
            s->parcels[i]->maybe_sent = true;
            unload(s->parcels[i]);
        }
        shipment_free(s);
    }
    while ((lane = TAILQ_FIRST(&p->accumulator.active)) != NULL) {
        n += (size_t)lane_first(lane)->count;
        producer_fail_first(p, lane, code, lane_first(lane)->text);
    }
    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;)
        n += fail_stage(p, t, code);
    return n;
}

/* What is numbered can only go without a gap if nothing before or after it is in doubt.
 */
static bool is_in_doubt(const struct lane *lane)
{
    const struct parcel *parcel;

    TAILQ_FOREACH (parcel, &lane->parcels, link)
        if (parcel->maybe_sent)
            return true;
    return lane->sending;
}

static size_t purge_lane(struct leat_producer *p, struct lane *lane)
{
    struct parcel *parcel, *next;
    bool in_doubt;
    size_t n = 0;

    if (lane->sending)
        producer_recall(p, lane);
    in_doubt = is_in_doubt(lane);
    for (parcel = lane_first(lane); parcel != NULL; parcel = next) {
        next = TAILQ_NEXT(parcel, link);
        if (parcel->aboard || parcel->maybe_sent || (parcel->numbered && in_doubt))
            continue;
        lane->renumber |= parcel->numbered;
        lane_remove(&p->accumulator, lane, parcel);
        parcel->code = LEAT_E_PURGED;
        parcel->text[0] = '\0';
        n += (size_t)parcel->count;
        producer_tell(p, parcel);
    }
    return n;
}

size_t producer_purge(struct leat_producer *p, const char *topic)
{
    struct lanes *t;
    size_t n = 0;

    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;) {
        if (topic != NULL && strcmp(t->name, topic) != 0)
            continue;
        n += fail_stage(p, t, LEAT_E_PURGED);
        for (int32_t k = 0; k < t->count; k++)
            n += purge_lane(p, t->at[k]);
    }
    return n;
}
