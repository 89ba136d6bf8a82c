/* SPDX-License-Identifier: Apache-2.0
 *
 * A producer of leat verify: sends numbered records as far as the board lets it, and
 * passes on what it hears of each. */
#include "tools/leat/cli/session.h"
#include "tools/leat/verify/verify_crew.h"
#include "tools/leat/verify/verify_stamp.h"
#include "tools/leat/verify/verify_value.h"

#include <stdlib.h>
#include <string.h>

enum { PIECE = 200, WAIT_MS = 10, SYNC_MS = 10000, CLOSE_MS = 2000 };

struct writing {
    const struct crew_child *c;
    unsigned writer;
    const struct cast_writer *kind;
    leat_client *client;
    leat_producer *producer;
    uint64_t next;             /* the number to be sent */
    uint64_t told;             /* the numbers below were announced */
    struct crew_word *answers; /* not passed on yet */
    char *value;               /* room for the largest */
};

static void pass_on(struct writing *w)
{
    if (w->answers->count == 0)
        return;
    w->answers->says = SAYS_ANSWERS;
    crew_say(w->c, w->answers);
    w->answers->count = 0;
}

/* Keys may go to partitions that somebody has added: these are not looked at. */
static enum fate fate_of(const struct writing *w, int code, int32_t partition)
{
    if (code == LEAT_E_MAYBE_PERSISTED || partition >= w->c->plan->partitions)
        return FATE_UNKNOWN;
    return code == LEAT_OK ? FATE_STORED : FATE_REFUSED;
}

static void note(struct writing *w, uint64_t number, int code, int32_t partition,
                 int64_t offset)
{
    w->answers->answers[w->answers->count++] = (struct crew_answer){
        .number = number,
        .offset = offset,
        .partition = partition,
        .fate = fate_of(w, code, partition),
    };
    if (w->answers->count == ITEMS_MAX)
        pass_on(w);
}

static void delivered(const leat_delivery *d, void *arg)
{
    note(arg, (uint64_t)(uintptr_t)d->arg, d->code, d->partition, d->offset);
}

static leat_bytes writer_next_value(const struct writing *w)
{
    const struct crew_plan *plan = w->c->plan;
    const struct value_id id = {plan->run, w->next, w->writer};
    size_t len;

    if (plan->largest == 0)
        return (leat_bytes){w->value,
                            stamp_write(w->value, plan->run, w->writer, w->next)};
    len = value_length(id, plan->largest);
    value_write(w->value, len, id);
    return (leat_bytes){w->value, len};
}

static int send_one(struct writing *w)
{
    int32_t partitions = w->c->plan->partitions, partition = 0;
    char key[16];
    leat_record record = {.size = sizeof record, .topic = w->c->plan->topic};
    int64_t offset = -1;
    leat_error error;
    int code;

    record.partition = cast_place(w->writer, w->next, partitions, key);
    record.value = writer_next_value(w);
    if (key[0] != '\0')
        record.key = (leat_bytes){key, strlen(key)};
    if (!w->kind->singly)
        return leat_producer_send(w->producer, &record, (void *)(uintptr_t)w->next,
                                  &error);
    code = leat_producer_send_sync(w->producer, &record, &partition, &offset, SYNC_MS,
                                   &error);
    if (code != LEAT_E_QUEUE_FULL)
        note(w, w->next, code, partition, offset);
    return code == LEAT_E_QUEUE_FULL ? code : LEAT_OK;
}

/* Nobody may find a record before it was announced. */
static void announce(struct writing *w, uint64_t limit)
{
    struct crew_word word = {.says = SAYS_WRITES};
    uint64_t piece = w->kind->singly ? 1 : PIECE;

    w->told = limit - w->next < piece ? limit : w->next + piece;
    word.number = (int64_t)w->told;
    crew_say(w->c, &word);
}

static void send_announced(struct writing *w)
{
    int code = LEAT_OK;

    while (w->next < w->told && (code = send_one(w)) != LEAT_E_QUEUE_FULL) {
        if (code != LEAT_OK)
            note(w, w->next, code, 0, -1);
        w->next++;
    }
    if (code == LEAT_E_QUEUE_FULL)
        leat_client_wait(w->client, WAIT_MS);
    else
        leat_client_dispatch(w->client, PIECE);
}

static void write_on(struct writing *w)
{
    while (crew_phase(w->c) == PHASE_WRITE ||
           (w->next < w->told && crew_phase(w->c) < PHASE_LEAVE)) {
        uint64_t limit = atomic_load(&w->c->board->limits[w->writer]);

        if (w->next < w->told)
            send_announced(w);
        else if (w->next < limit)
            announce(w, limit);
        else
            leat_client_wait(w->client, WAIT_MS);
        pass_on(w);
    }
    for (; w->next < w->told; w->next++)
        note(w, w->next, LEAT_E_CLOSED, 0, -1);
    while (crew_phase(w->c) < PHASE_LEAVE && leat_producer_flush(w->producer, 100) > 0)
        pass_on(w);
    leat_producer_close(w->producer, CLOSE_MS);
    pass_on(w);
}

static int open_producer(struct writing *w, leat_conf *conf)
{
    const char *const settings[][2] = {
        {"acks", w->kind->acks},
        {"enable.idempotence", w->kind->idempotence},
        {"compression.type", w->kind->compression},
    };
    int code = LEAT_OK;
    leat_error error;

    for (size_t n = 0; n < sizeof settings / sizeof settings[0] && code == LEAT_OK; n++)
        code = leat_conf_set(conf, settings[n][0], settings[n][1], &error);
    if (code == LEAT_OK)
        w->producer = leat_producer_open(w->client, conf, delivered, w, &error);
    if (w->producer == NULL)
        crew_say_text(w->c, "%s: %s", error.where, error.text);
    return w->producer != NULL ? EXIT_DONE : EXIT_REFUSED;
}

int verify_write(const struct crew_child *c)
{
    struct writing w = {.c = c, .writer = c->who - FIRST_WRITER};
    leat_conf *conf;
    int code = EXIT_REFUSED;

    w.kind = &cast_writers[w.writer];
    w.answers = calloc(1, sizeof *w.answers);
    w.value = malloc(c->plan->largest > 0 ? c->plan->largest : STAMP_MAX);
    w.client = w.answers != NULL && w.value != NULL ? crew_client(c, &conf) : NULL;
    if (w.client != NULL) {
        code = open_producer(&w, conf);
        if (code == EXIT_DONE)
            write_on(&w);
        leat_conf_free(conf);
        leat_client_close(w.client, CLOSE_MS);
    }
    free(w.value);
    free(w.answers);
    return code;
}
