/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/http_client.h"

#include "broker/core/rest/json_scan.h"
#include "broker/core/settings/levels.h"
#include "proto/base/base64.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/sim/front_end.h"
#include "tests/sim/oracle_records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { LINES_MAX = 4, HTTP_TIMEOUT_MS = 5000 };

struct http_request {
    struct ask ask;
    struct event timer;
    int status;           /* of the last response; 0: there was none */
    struct uuid topic_id; /* what the name last meant to all brokers; or zero */
};

struct http_client {
    struct client client; /* its metadata only tells the oracle which topic is meant */
    struct acl_client who;
    int topic;

    struct http_request post;
    unsigned posts;
    int32_t partition;
    char key[2], lines[LINES_MAX][32];
    int64_t line_count; /* 0: all are acknowledged */
    int64_t timestamp_ms;

    struct http_request get;
    bool read_committed;
    bool may_skip; /* it has read a topic with unclean elections before level 4 */
    char cursor[2048];
    struct record_view views[PARTITIONS_MAX];
};

/* ---- requests ---- */

static void http_wait(struct http_client *h, struct http_request *r)
{
    struct world *w = h->client.town->world;

    world_set(w, &r->timer,
              w->now + chance_log(&h->client.random, 10, 400) * MILLISECOND);
}

static bool http_is_checked(const struct http_client *h, const struct http_request *r)
{
    return !uuid_equal(r->topic_id, (struct uuid){0}) &&
           !oracle_id_is_deleted(h->client.town->oracle, h->topic, r->topic_id);
}

/* True if the checks begin with this request, or resume with a recreated topic. */
static bool http_begin_checks(struct http_client *h, struct http_request *r)
{
    const struct uuid id = h->client.topics[h->topic].id;

    if (http_is_checked(h, r))
        return false;
    if (!oracle_id_is_current(h->client.town->oracle, h->topic, id)) {
        client_refresh(&h->client);
        return false;
    }
    r->topic_id = id;
    return true;
}

/* If not, the request is tried later. */
static bool http_knows_topic(struct http_client *h, struct http_request *r)
{
    if (h->client.topics[h->topic].known)
        return true;
    client_refresh(&h->client);
    http_wait(h, r);
    return false;
}

/* The query comes next. */
static struct writer http_begin_frame(const struct http_client *h)
{
    struct writer frame = writer_growing();

    write_format(&frame, "/v1/topics/t%d/records%c", h->topic, 0);
    return frame;
}

static void http_send(struct http_client *h, struct http_request *r, struct writer *frame)
{
    struct client *c = &h->client;

    r->ask.front_end = front_end_http;
    r->ask.is_http = true;
    r->ask.who = &h->who;
    r->ask.timeout_ms = HTTP_TIMEOUT_MS;
    net_ask(c->town->net, c->party, client_any(c), r == &h->get ? 1 : 2, &r->ask, NULL,
            (struct bytes){frame->data, frame->len});
    writer_release(frame);
}

/* The body of a 200, which the caller releases; else NULL. A broker that is behind may
 * not know the topic yet. */
static json_t *http_take_response(struct http_client *h, struct http_request *r)
{
    const struct town *t = h->client.town;
    struct reader frame = reader_of(r->ask.payload.data, r->ask.payload.len);
    struct bytes body;
    json_t *json;

    http_wait(h, r);
    r->status = r->ask.status ? 0 : read_u16(&frame);
    note(t->world, h->client.party + 95, r->ask.name, r->status, r->ask.status, 0);
    if (r->status == 0)
        return NULL;
    body = read_bytes(&frame, reader_left(&frame));
    if (t->world->loud)
        printf("%30s%.*s", "", (int)body.len, (const char *)body.data);
    if (r->status == 503 || r->status == 429 || r->status == 404 ||
        (r->status == 409 && r == &h->get && h->may_skip) ||
        (r->status / 100 == 4 && oracle_was_deleted(t->oracle, h->topic)))
        return NULL;
    json = json_loadb((const char *)body.data, body.len, JSON_ALLOW_NUL, NULL);
    if (r->status != 200 || json == NULL)
        oracle_violation(t->oracle, "H3", "%s is answered with %d: %.*s", r->ask.name,
                         r->status, (int)body.len - 1, (const char *)body.data);
    return json;
}

static int64_t http_number(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    CHECK(json_is_integer(value));
    return json_integer_value(value);
}

/* ---- publishing ---- */

static void http_check_published(struct http_client *h, const json_t *offsets)
{
    const struct client *c = &h->client;
    const json_t *range = json_array_get(offsets, 0);

    CHECK(http_number(range, "partition") == h->partition);
    CHECK(http_number(range, "count") == h->line_count);
    for (int64_t i = 0; i < h->line_count; i++)
        oracle_record_published(
            c->town->oracle, h->post.topic_id, h->partition,
            &(struct record){.offset = http_number(range, "offset") + i,
                             .key = bytes_of(h->key),
                             .value = bytes_of(h->lines[i])});
}

static void http_on_published(struct ask *a)
{
    struct http_client *h = container_of(a, struct http_client, post.ask);
    json_t *response = http_take_response(h, &h->post);

    if (response == NULL)
        return;
    if (http_is_checked(h, &h->post))
        http_check_published(h, json_object_get(response, "offsets"));
    h->line_count = 0;
    json_decref(response);
}

static void http_draw_records(struct http_client *h)
{
    struct client *c = &h->client;

    h->posts++;
    h->partition = (int32_t)chance_range(&c->random, 0, c->town->swarm->partitions - 1);
    h->key[0] = (char)chance_range(&c->random, 1, SIM_KEYS - 1);
    h->timestamp_ms = 1700000000000 + c->town->world->now / MILLISECOND;
    h->line_count = chance_range(&c->random, 1, LINES_MAX);
    for (int i = 0; i < h->line_count; i++)
        snprintf(h->lines[i], sizeof h->lines[i], "%u.%d", h->posts, i);
}

static void http_publish(struct event *e)
{
    struct http_client *h = container_of(e, struct http_client, post.timer);
    struct writer frame;

    if (!http_knows_topic(h, &h->post))
        return;
    if (h->line_count == 0 && h->client.town->resting) {
        http_wait(h, &h->post);
        return;
    }
    if (h->line_count == 0)
        http_draw_records(h);
    http_begin_checks(h, &h->post);
    frame = http_begin_frame(h);
    write_format(&frame, "lines=true&partition=%d&key=%%%02x&timestamp_ms=%" PRId64 "%c",
                 (int)h->partition, (unsigned)h->key[0], h->timestamp_ms, 0);
    write_format(&frame, "%u%c", h->posts, 0);
    for (int64_t i = 0; i < h->line_count; i++)
        write_format(&frame, "%s\n", h->lines[i]);
    http_send(h, &h->post, &frame);
}

/* ---- reading ---- */

static struct record_view *http_view(struct http_client *h, int64_t partition)
{
    CHECK(partition >= 0 && partition < PARTITIONS_MAX);
    h->views[partition].topic = h->get.topic_id;
    h->views[partition].partition = (int32_t)partition;
    h->views[partition].read_committed = h->read_committed;
    return &h->views[partition];
}

static void http_restart_reading(struct http_client *h)
{
    h->cursor[0] = '\0';
    for (size_t i = 0; i < PARTITIONS_MAX; i++)
        free(h->views[i].digests);
    memset(h->views, 0, sizeof h->views);
}

/* The simulator's keys are always text. */
static void http_check_record(struct http_client *h, const json_t *json)
{
    const struct bytes exact = json_bytes_of(json_object_get(json, "value_base64"));
    struct record r = {.offset = http_number(json, "offset"),
                       .key = json_bytes_of(json_object_get(json, "key")),
                       .value = json_bytes_of(json_object_get(json, "value"))};
    struct writer decoded = writer_growing();

    if (exact.data != NULL) {
        CHECK(base64_read(&decoded, BASE64_PADDED, exact));
        r.value = (struct bytes){decoded.data, decoded.len};
    }
    oracle_record_received(h->client.town->oracle,
                           http_view(h, http_number(json, "partition")), &r);
    writer_release(&decoded);
}

static void http_check_page(struct http_client *h, const json_t *page)
{
    const json_t *rewound = json_object_get(page, "rewound");
    const json_t *skipped = json_object_get(page, "skipped");
    const json_t *records = json_object_get(page, "records");
    const json_t *item;

    for (size_t i = 0; (item = json_array_get(rewound, i)) != NULL; i++)
        oracle_records_rewound(h->client.town->oracle,
                               http_view(h, http_number(item, "partition")),
                               http_number(item, "offset"));
    for (size_t i = 0; (item = json_array_get(skipped, i)) != NULL; i++)
        http_view(h, http_number(item, "partition"))->skipped_to =
            http_number(item, "offset") + http_number(item, "count");
    for (size_t i = 0; (item = json_array_get(records, i)) != NULL; i++)
        http_check_record(h, item);
}

static void http_on_page(struct ask *a)
{
    struct http_client *h = container_of(a, struct http_client, get.ask);
    const struct town *t = h->client.town;
    json_t *page = http_take_response(h, &h->get);
    const char *cursor = json_string_value(json_object_get(page, "cursor"));

    if (h->get.status == 409) /* the topic was created again, or see `may_skip` */
        http_restart_reading(h);
    if (page == NULL)
        return;
    if (http_is_checked(h, &h->get) && !h->may_skip)
        http_check_page(h, page);
    CHECK(cursor != NULL && strlen(cursor) < sizeof h->cursor);
    snprintf(h->cursor, sizeof h->cursor, "%s", cursor);
    /* With little memory a page has few records, and the run has a deadline. */
    if (t->resting && json_array_size(json_object_get(page, "records")) > 0)
        world_set(t->world, &h->get.timer, t->world->now + MILLISECOND);
    json_decref(page);
    /* During a pause, a new leader's log can grow beyond the cursor. */
    if (!t->resting && chance_one_in(&h->client.random, 20))
        world_set(t->world, &h->get.timer,
                  t->world->now + chance_range(&h->client.random, 1, 10) * SECOND);
}

static void http_read(struct event *e)
{
    struct http_client *h = container_of(e, struct http_client, get.timer);
    struct client *c = &h->client;
    struct writer frame;

    if (!http_knows_topic(h, &h->get))
        return;
    if (http_begin_checks(h, &h->get))
        http_restart_reading(h);
    h->may_skip |= h->topic == swarm_unclean_topic(c->town->swarm) &&
                   oracle_level(c->town->oracle) < LEVEL_OF_CURSOR_EPOCHS;
    frame = http_begin_frame(h);
    write_format(&frame, "limit=%" PRId64, chance_log(&c->random, 1, 10000));
    write_format(&frame, "&wait_ms=%" PRId64, chance_range(&c->random, 0, 500));
    if (h->read_committed)
        write_text(&frame, "&isolation=read_committed");
    if (h->cursor[0] != '\0')
        write_format(&frame, "&cursor=%s", h->cursor);
    write_u16(&frame, 0); /* ends the query, and an empty Idempotency-Key */
    http_send(h, &h->get, &frame);
}

struct http_client *http_client_new(struct town *town, int number, uint64_t seed)
{
    struct http_client *h = must_zalloc(sizeof *h);

    client_init(&h->client, town, number, seed);
    h->who = acl_client("User:ANONYMOUS", origin_of_host("10.0.0.9:9"), "User:ANONYMOUS");
    h->topic = swarm_unclean_topic(town->swarm);
    if (h->topic < 0) {
        h->topic = (int)chance_range(&h->client.random, 0, town->swarm->topics - 1);
        h->read_committed = chance_one_in(&h->client.random, 2);
    }
    h->post.ask =
        (struct ask){.api = RPC_PRODUCE, .name = "POST", .done = http_on_published};
    h->get.ask = (struct ask){.api = RPC_FETCH, .name = "GET", .done = http_on_page};
    h->post.timer.run = http_publish;
    h->get.timer.run = http_read;
    http_wait(h, &h->post);
    http_wait(h, &h->get);
    return h;
}

bool http_client_is_done(struct http_client *h, char why[static 200])
{
    if (h->line_count > 0 || h->get.status != 200)
        return snprintf(why, 200, "L4 over HTTP, POST gets %d and GET gets %d",
                        h->post.status, h->get.status) < 0;
    for (int32_t i = 0; http_is_checked(h, &h->get) && !h->may_skip &&
                        i < swarm_lanes(h->client.town->swarm);
         i++) {
        const int64_t offset =
            oracle_record_awaited(h->client.town->oracle, http_view(h, i));

        if (offset >= 0)
            return snprintf(why, 200,
                            "L4 the HTTP reader is at %" PRId64 " and lacks %" PRId64
                            " of t%d/%d",
                            http_view(h, i)->next, offset, h->topic, (int)i) < 0;
    }
    return true;
}
