/* SPDX-License-Identifier: Apache-2.0
 *
 * A member of a group of leat verify: says what it was given, what it has finished, and
 * what it has committed, each before anybody else can go on from there. */
#include "tools/leat/output/progress.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/verify/verify_crew.h"
#include "tools/leat/verify/verify_stamp.h"
#include "tools/leat/verify/verify_value.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { POLL_MS = 100, COMMIT_MS = 10000, CLOSE_MS = 10000, TURN_MS = 20 };

struct reading {
    const struct crew_child *c;
    const struct cast_member *kind;
    leat_client *client;
    leat_consumer *consumer;
    struct crew_word *word;            /* of finished records */
    int64_t positions[PARTITIONS_MAX]; /* that were told last */
    int64_t rested_ms;                 /* when it last worked long */
    uint64_t heartbeats;               /* that had been accepted */
    int64_t counted_ms;                /* at this time */
};

/* Somebody may have given the topic more than it had. */
static bool is_ours(const struct reading *r, int32_t partition)
{
    return partition >= 0 && partition < r->c->plan->partitions;
}

/* ---- what it is given ----------------------------------------------------------------
 */

static void rebalanced(leat_consumer *consumer, enum leat_rebalance what,
                       const leat_offset *partitions, size_t count, void *arg)
{
    static const enum says says[] = {[LEAT_ASSIGNED] = SAYS_TAKES,
                                     [LEAT_REVOKED] = SAYS_LETS_GO,
                                     [LEAT_LOST] = SAYS_LOSES};
    struct reading *r = arg;

    (void)consumer;
    for (size_t n = 0; n < count; n++) {
        struct crew_word word = {.says = says[what],
                                 .partition = partitions[n].partition};

        if (!is_ours(r, word.partition))
            continue;
        r->positions[word.partition] = -1;
        crew_say(r->c, &word);
    }
}

/* Its way to the coordinator may hang while that of all others is free. */
static void tell_heard(struct reading *r)
{
    struct crew_word word = {.says = SAYS_HEARD, .asked_ms = r->counted_ms};
    leat_stats stats = {.size = sizeof stats};

    r->counted_ms = monotonic_ms();
    if (leat_client_stats(r->client, &stats) != LEAT_OK ||
        stats.heartbeats == r->heartbeats)
        return;
    r->heartbeats = stats.heartbeats;
    crew_say(r->c, &word);
}

/* ---- work ----------------------------------------------------------------------------
 */

static void finish(struct reading *r, int32_t partition, int64_t next)
{
    r->word->says = SAYS_FINISHED;
    r->word->partition = partition;
    r->word->number = next;
    crew_say(r->c, r->word);
    r->word->count = 0;
    r->positions[partition] = next;
}

static struct ledger_find look_at(const struct reading *r, const leat_record *record)
{
    const struct crew_plan *plan = r->c->plan;
    const leat_bytes value = record->value;
    struct ledger_find f = {.offset = record->offset, .writer = LEDGER_NOBODY};
    struct value_id id;
    unsigned writer;

    if (plan->largest == 0) {
        if (stamp_read(plan->run, value.data, value.len, &writer, &f.number))
            f.writer = writer;
    } else if (value_read(plan->run, value.data, value.len, &id) &&
               value.len == value_length(id, plan->largest)) {
        f.writer = id.writer;
        f.number = id.number;
    }
    return f;
}

/* A nap ends when everybody is to come to an end. */
static void work_long(struct reading *r)
{
    struct crew_word word = {.says = SAYS_LONG_WORK};
    int64_t end = monotonic_ms() + r->c->plan->slow_ms;

    crew_say(r->c, &word);
    while (monotonic_ms() < end && crew_phase(r->c) == PHASE_WRITE) {
        nanosleep(&(struct timespec){.tv_nsec = TURN_MS * 1000000L}, NULL);
        tell_heard(r);
    }
    r->rested_ms = monotonic_ms();
}

/* A commit under way. */
struct asked {
    const struct crew_child *c;
    int64_t ms;
};

static void committed(const leat_offset *offsets, size_t count, int code, void *arg)
{
    struct asked *asked = arg;
    struct crew_word word = {.says = SAYS_COMMITTED, .asked_ms = asked->ms};

    for (size_t n = 0; code == LEAT_OK && n < count; n++) {
        word.partition = offsets[n].partition;
        word.number = offsets[n].offset;
        crew_say(asked->c, &word);
    }
    free(asked);
}

static void commit(struct reading *r, int32_t partition, int64_t next)
{
    leat_offset done = {
        .topic = r->c->plan->topic, .partition = partition, .offset = next};
    struct asked *asked = malloc(sizeof *asked);
    leat_error error;

    if (asked == NULL)
        return; /* the next one says more */
    *asked = (struct asked){r->c, monotonic_ms()};
    if (r->kind->commits == COMMITS_BATCH)
        committed(&done, 1,
                  leat_consumer_commit(r->consumer, &done, 1, COMMIT_MS, &error), asked);
    else if (leat_consumer_commit_async(r->consumer, &done, 1, committed, asked) !=
             LEAT_OK)
        free(asked);
}

static void work(struct reading *r, const leat_batch *batch)
{
    const struct crew_plan *plan = r->c->plan;
    int32_t partition = leat_batch_at(batch, 0)->partition;
    int64_t next = 0;

    if (!is_ours(r, partition))
        return;
    if (r->kind->trouble == TROUBLE_SLOW && !plan->calm &&
        monotonic_ms() >= r->rested_ms + plan->every_ms)
        work_long(r);
    for (size_t n = 0; n < leat_batch_len(batch); n++) {
        const leat_record *record = leat_batch_at(batch, n);

        r->word->finds[r->word->count++] = look_at(r, record);
        next = record->offset + 1;
        if (r->word->count == ITEMS_MAX)
            finish(r, partition, next);
    }
    if (r->word->count > 0)
        finish(r, partition, next);
    if (r->kind->commits != COMMITS_ITSELF)
        commit(r, partition, next);
}

/* Where it stands although nothing came: offsets may be empty. */
static void tell_positions(struct reading *r)
{
    leat_offset rows[PARTITIONS_MAX];
    size_t count = leat_consumer_assignment(r->consumer, rows, PARTITIONS_MAX);

    for (size_t n = 0; n < count && n < PARTITIONS_MAX; n++)
        if (is_ours(r, rows[n].partition) && rows[n].offset >= 0 &&
            rows[n].offset != r->positions[rows[n].partition])
            finish(r, rows[n].partition, rows[n].offset);
}

/* ---- life ----------------------------------------------------------------------------
 */

static int open_consumer(struct reading *r, leat_conf *conf)
{
    const struct crew_plan *plan = r->c->plan;
    const char *const topics[] = {plan->topic};
    char name[64];
    const char *const settings[][2] = {
        {"group.id", plan->groups[r->kind->group]},
        {"client.id", name},
        {"group.instance.id", r->kind->keeps_place ? r->kind->name : ""},
        {"enable.auto.commit", r->kind->commits == COMMITS_ITSELF ? "true" : "false"},
    };
    int code = LEAT_OK;
    leat_error error;

    snprintf(name, sizeof name, "leat-verify-%s", r->kind->name);
    for (size_t n = 0; n < sizeof settings / sizeof settings[0] && code == LEAT_OK; n++)
        code = leat_conf_set(conf, settings[n][0], settings[n][1], &error);
    if (code == LEAT_OK)
        r->consumer = leat_consumer_open(r->client, conf, &error);
    if (r->consumer != NULL) {
        leat_consumer_on_rebalance(r->consumer, rebalanced, r);
        code = leat_consumer_subscribe(r->consumer, topics, 1, &error);
    }
    if (r->consumer != NULL && code == LEAT_OK)
        return EXIT_DONE;
    crew_say_text(r->c, "%s: %s", error.where, error.text);
    return EXIT_REFUSED;
}

static int read_on(struct reading *r)
{
    leat_batch *batch;
    leat_error error;

    while (crew_phase(r->c) < PHASE_LEAVE && !crew_is_dismissed(r->c)) {
        int n = leat_consumer_poll(r->consumer, &batch, POLL_MS, &error);

        tell_heard(r);
        if (n > 0) {
            work(r, batch);
            leat_batch_free(batch);
        } else if (n == 0) {
            tell_positions(r);
        } else {
            crew_say_text(r->c, "%s: %s", error.where, error.text);
            if (error.fatal)
                return EXIT_REFUSED;
        }
    }
    return EXIT_DONE;
}

int verify_read(const struct crew_child *c)
{
    struct reading r = {.c = c, .kind = &cast_members[c->who - FIRST_MEMBER]};
    leat_conf *conf;
    int code = EXIT_REFUSED;

    r.rested_ms = r.counted_ms = monotonic_ms();
    r.word = calloc(1, sizeof *r.word);
    for (int32_t p = 0; p < PARTITIONS_MAX; p++)
        r.positions[p] = -1;
    r.client = r.word != NULL ? crew_client(c, &conf) : NULL;
    if (r.client != NULL) {
        code = open_consumer(&r, conf);
        if (code == EXIT_DONE)
            code = read_on(&r);
        if (r.consumer != NULL)
            leat_consumer_close(r.consumer, CLOSE_MS);
        leat_conf_free(conf);
        leat_client_close(r.client, CLOSE_MS);
    }
    free(r.word);
    return code;
}
