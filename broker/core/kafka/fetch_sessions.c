/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/kafka/fetch_sessions.h"

#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

enum {
    UNKNOWN_SESSION = 70,
    INVALID_EPOCH = 71,
    OTHER_NAMES = 106,         /* ids where names were used, or the other way */
    ENTRY_BYTES = 64,          /* of the map, for each partition */
    RESTED_MS = 2 * 60 * 1000, /* then it may make room for others */
    KEY_HEAD = sizeof(int32_t) + UUID_BYTES,
};

THRESHOLD(SESSIONS_MAX, 1000, 1);     /* of a shard */
THRESHOLD(BYTES_MAX, 32 << 20, 1024); /* of all of them */

struct fetch_sessions {
    TAILQ_HEAD(, fetch_session) list; /* the longest rested first */
    struct map by_id;
    size_t bytes;
    uint64_t bytes_max; /* by the memory budget */
};

static struct bytes id_key(const int32_t *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

/* ---- a session's partitions ----------------------------------------------------------
 */

/* The keys of a topic's partitions, one after the other: they differ in their number. */
struct keys {
    size_t length;
    uint8_t key[];
};

static struct keys *keys_of(struct kafka_call *c, const char *name,
                            const struct uuid *topic_id)
{
    const size_t name_bytes = strlen(name) + 1;
    struct keys *k = kafka_alloc(c, sizeof *k + KEY_HEAD + name_bytes);

    k->length = KEY_HEAD + name_bytes;
    memcpy(k->key + sizeof(int32_t), topic_id->id, UUID_BYTES);
    memcpy(k->key + KEY_HEAD, name, name_bytes);
    return k;
}

static struct bytes key_for(struct keys *k, int32_t partition)
{
    memcpy(k->key, &partition, sizeof partition);
    return (struct bytes){k->key, k->length};
}

static struct fetch_asked *asked_new(struct bytes key)
{
    struct fetch_asked *a = must_zalloc(sizeof *a + key.len);

    a->key_length = key.len;
    memcpy(a->key, key.data, key.len);
    memcpy(a->topic_id.id, a->key + sizeof(int32_t), UUID_BYTES);
    a->high_watermark = -1;
    return a;
}

static struct bytes key_of(const struct fetch_asked *a)
{
    return (struct bytes){(const uint8_t *)a->key, a->key_length};
}

static const char *name_of(const struct fetch_asked *a)
{
    return a->key + KEY_HEAD;
}

static size_t bytes_of_asked(const struct fetch_asked *a)
{
    return sizeof *a + a->key_length + ENTRY_BYTES;
}

/* The partition, new or known. */
static struct fetch_asked *ask_for(struct fetch_sessions *all, struct fetch_session *s,
                                   struct keys *keys,
                                   const struct kafka_fetch_partition *q)
{
    const struct bytes key = key_for(keys, q->partition);
    struct fetch_asked *a = map_get(&s->asked, key);

    if (a == NULL) {
        a = asked_new(key);
        CHECK(map_put(&s->asked, key_of(a), a));
        s->bytes += bytes_of_asked(a);
        all->bytes += bytes_of_asked(a);
    }
    a->question = *q;
    return a;
}

static void forget(struct fetch_sessions *all, struct fetch_session *s, struct bytes key)
{
    struct fetch_asked *a = map_remove(&s->asked, key);

    if (a == NULL)
        return;
    s->bytes -= bytes_of_asked(a);
    all->bytes -= bytes_of_asked(a);
    free(a);
}

/* ---- sessions ------------------------------------------------------------------------
 */

static void session_free(struct fetch_sessions *all, struct fetch_session *s)
{
    struct fetch_asked *a;

    for (size_t i = 0; (a = map_next(&s->asked, &i));)
        free(a);
    map_release(&s->asked);
    all->bytes -= s->bytes;
    free(s);
}

/* Nobody finds it any more. */
static void drop(struct fetch_sessions *all, struct fetch_session *s)
{
    map_remove(&all->by_id, id_key(&s->id));
    TAILQ_REMOVE(&all->list, s, link);
    if (s->is_away)
        s->is_over = true;
    else
        session_free(all, s);
}

static void sessions_free(struct fetch_sessions *all)
{
    struct fetch_session *s;

    while ((s = TAILQ_FIRST(&all->list)) != NULL)
        drop(all, s);
    map_release(&all->by_id);
    free(all);
}

struct fetch_sessions *fetch_sessions_of(struct node *n)
{
    if (n->fetch_sessions == NULL) {
        n->fetch_sessions = must_zalloc(sizeof *n->fetch_sessions);
        TAILQ_INIT(&n->fetch_sessions->list);
        map_init(&n->fetch_sessions->by_id);
        n->fetch_sessions->bytes_max = memory_account_plan(n->o.memory)->cache;
        n->free_fetch_sessions = sessions_free;
    }
    return n->fetch_sessions;
}

/* Those that rested for long go until there is room. */
static bool make_room(struct fetch_sessions *all, size_t bytes, int64_t now_ms)
{
    while (all->by_id.count >= SESSIONS_MAX || all->bytes + bytes > BYTES_MAX ||
           all->bytes + bytes > all->bytes_max) {
        struct fetch_session *s = TAILQ_FIRST(&all->list);

        if (s == NULL || s->is_away || now_ms - s->used_ms < RESTED_MS)
            return false;
        drop(all, s);
    }
    return true;
}

struct fetch_session *fetch_session_take(struct node *n, int32_t id)
{
    struct fetch_sessions *all = fetch_sessions_of(n);
    struct fetch_session *s = map_get(&all->by_id, id_key(&id));

    if (s == NULL || s->is_away)
        return NULL;
    map_remove(&all->by_id, id_key(&id));
    TAILQ_REMOVE(&all->list, s, link);
    all->bytes -= s->bytes;
    return s;
}

void fetch_session_put(struct node *n, struct fetch_session *s)
{
    struct fetch_sessions *all = fetch_sessions_of(n);
    const bool fits = map_get(&all->by_id, id_key(&s->id)) == NULL &&
                      make_room(all, s->bytes, n->now.mono_ms);

    all->bytes += s->bytes;
    if (!fits) {
        session_free(all, s);
        return;
    }
    CHECK(map_put(&all->by_id, id_key(&s->id), s));
    TAILQ_INSERT_TAIL(&all->list, s, link);
}

static size_t bytes_asked(const struct kafka_fetch_request *q)
{
    size_t bytes = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        bytes += q->topics[i].n_partitions * (sizeof(struct fetch_asked) + ENTRY_BYTES +
                                              KEY_HEAD + strlen(q->topics[i].name) + 1);
    return bytes;
}

static int32_t new_id(const struct fetch_sessions *all, struct node *n)
{
    int32_t id;

    do
        id = (int32_t)prng_below(&n->random, INT32_MAX - 1) + 1;
    while (map_get(&all->by_id, id_key(&id)) != NULL);
    return id;
}

struct fetch_session *fetch_session_begin(struct fetch_sessions *all,
                                          struct kafka_call *c,
                                          const struct kafka_fetch_response *told)
{
    const struct kafka_fetch_request *q = KAFKA_BODY(fetch_request, c);
    const size_t bytes = bytes_asked(q);
    struct fetch_session *s;

    if (bytes == 0 || !make_room(all, bytes, c->node->now.mono_ms))
        return NULL;
    s = must_zalloc(sizeof *s);
    s->id = new_id(all, c->node);
    s->epoch = 1;
    s->by_id = c->version >= KAFKA_FETCH_BY_ID;
    s->used_ms = c->node->now.mono_ms;
    map_init(&s->asked);
    for (size_t t = 0; t < q->n_topics; t++) {
        struct keys *keys = keys_of(c, q->topics[t].name, &q->topics[t].topic_id);

        for (size_t i = 0; i < q->topics[t].n_partitions; i++)
            fetch_asked_tell(ask_for(all, s, keys, &q->topics[t].partitions[i]),
                             &told->topics[t].partitions[i]);
    }
    CHECK(map_put(&all->by_id, id_key(&s->id), s));
    TAILQ_INSERT_TAIL(&all->list, s, link);
    return s;
}

static void change(struct fetch_sessions *all, struct fetch_session *s,
                   struct kafka_call *c)
{
    const struct kafka_fetch_request *q = KAFKA_BODY(fetch_request, c);

    for (size_t t = 0; t < q->n_forgotten_topics; t++) {
        const struct kafka_fetch_forgotten_topic *topic = &q->forgotten_topics[t];
        struct keys *keys = keys_of(c, topic->name, &topic->topic_id);

        for (size_t i = 0; i < topic->n_partitions; i++)
            forget(all, s, key_for(keys, topic->partitions[i]));
    }
    for (size_t t = 0; t < q->n_topics; t++) {
        struct keys *keys = keys_of(c, q->topics[t].name, &q->topics[t].topic_id);

        for (size_t i = 0; i < q->topics[t].n_partitions; i++)
            ask_for(all, s, keys, &q->topics[t].partitions[i]);
    }
}

int16_t fetch_session_continue(struct fetch_sessions *all, struct kafka_call *c,
                               struct fetch_session **out)
{
    const struct kafka_fetch_request *q = KAFKA_BODY(fetch_request, c);
    struct fetch_session *s = map_get(&all->by_id, id_key(&q->session_id));

    *out = NULL;
    if (s == NULL)
        return UNKNOWN_SESSION;
    if (s->epoch != q->session_epoch || s->is_away)
        return INVALID_EPOCH;
    if (s->by_id != (c->version >= KAFKA_FETCH_BY_ID))
        return OTHER_NAMES;
    change(all, s, c);
    if (s->asked.count == 0 || all->bytes > BYTES_MAX) {
        const bool is_empty = s->asked.count == 0;

        drop(all, s);
        return is_empty ? 0 : UNKNOWN_SESSION; /* it may ask for all of them anew */
    }
    TAILQ_REMOVE(&all->list, s, link);
    TAILQ_INSERT_TAIL(&all->list, s, link);
    s->used_ms = c->node->now.mono_ms;
    s->epoch = s->epoch < INT32_MAX ? s->epoch + 1 : 1;
    s->is_away = true;
    *out = s;
    return 0;
}

void fetch_session_rest(struct fetch_sessions *all, struct fetch_session *s)
{
    s->is_away = false;
    if (s->is_over)
        session_free(all, s);
}

void fetch_session_end(struct fetch_sessions *all, int32_t id)
{
    struct fetch_session *s = map_get(&all->by_id, id_key(&id));

    if (s != NULL)
        drop(all, s);
}

/* ---- question and answer -------------------------------------------------------------
 */

static bool is_same_topic(const struct fetch_asked *a, const struct fetch_asked *b)
{
    return uuid_equal(a->topic_id, b->topic_id) && strcmp(name_of(a), name_of(b)) == 0;
}

const struct kafka_fetch_request *fetch_session_question(const struct fetch_session *s,
                                                         struct kafka_call *c,
                                                         struct fetch_asked ***asked)
{
    struct kafka_fetch_request *q = kafka_alloc(c, sizeof *q);
    struct kafka_fetch_partition *parts = kafka_alloc(c, s->asked.count * sizeof *parts);
    struct fetch_asked **list =
        kafka_alloc(c, s->asked.count * sizeof(struct fetch_asked *));
    struct fetch_asked *a;
    size_t count = 0, topics = 0;

    for (size_t i = 0; (a = map_next(&s->asked, &i)); count++) {
        topics += count == 0 || !is_same_topic(list[count - 1], a);
        list[count] = a;
        parts[count] = a->question;
    }
    *q = *KAFKA_BODY(fetch_request, c);
    q->topics = kafka_alloc(c, topics * sizeof *q->topics);
    q->n_topics = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !is_same_topic(list[i - 1], list[i]))
            q->topics[q->n_topics++] = (struct kafka_fetch_topic){
                .name = kafka_format(c, "%s", name_of(list[i])),
                .topic_id = list[i]->topic_id,
                .partitions = &parts[i]};
        q->topics[q->n_topics - 1].n_partitions++;
    }
    *asked = list;
    return q;
}

bool fetch_asked_tell(struct fetch_asked *a, const struct kafka_fetch_partition_result *r)
{
    const bool is_news = r->error != 0 || r->records.slice_count > 0 ||
                         r->diverging_epoch != NULL || r->preferred_read_replica >= 0 ||
                         r->high_watermark != a->high_watermark ||
                         r->last_stable_offset != a->last_stable_offset ||
                         r->log_start_offset != a->log_start;

    /* What is told after an error counts as new. */
    a->high_watermark = r->error != 0 ? -1 : r->high_watermark;
    a->last_stable_offset = r->last_stable_offset;
    a->log_start = r->log_start_offset;
    return is_news;
}
