/* SPDX-License-Identifier: Apache-2.0
 *
 * The keeper of leat verify: makes the topic, sets the groups to its beginning, looks
 * from outside at what they have committed and at who leads, and takes all of it away
 * again. */
#include "tools/leat/output/output.h"
#include "tools/leat/output/progress.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/verify/verify_crew.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { LOOK_MS = 500, PATIENCE_MS = 3000, TURN_MS = 20, RETRY_MS = 300 };

struct keeper {
    const struct crew_child *c;
    leat_client *client;
    leat_conf *conf;
    int timeout_ms;
    int32_t partitions;
    int32_t epochs[PARTITIONS_MAX]; /* of the leaders; -1: not known yet */
};

static void nap(long ms)
{
    nanosleep(&(struct timespec){.tv_nsec = ms * 1000000L}, NULL);
}

/* ---- the beginning -------------------------------------------------------------------
 */

/* The default of max.message.bytes, less what a batch may hold beside a large record. */
enum { VALUE_BYTES_ACCEPTED = 500 * 1000, BATCH_BYTES_SPARE = 1 << 20 };

/* A later setting replaces an earlier one with its key. Returns the new count. */
static size_t keeper_put_setting(leat_setting *settings, size_t count, leat_setting s)
{
    size_t at = 0;

    while (at < count && strcmp(settings[at].key, s.key) != 0)
        at++;
    settings[at] = s;
    return at < count ? count : count + 1;
}

int keeper_create_topic(const struct crew_plan *plan, leat_client *client)
{
    struct invocation *i = plan->i;
    /* So that a long run does not fill the disks. */
    leat_setting settings[FLAGS_MAX + 2] = {{"retention.ms", "1h"}};
    char batch_bytes[32];
    char keys[FLAGS_MAX][128];
    const char *pair;
    size_t count = 1;
    int64_t replicas;
    leat_error error;

    if (plan->compacts)
        settings[0] = (leat_setting){"cleanup.policy", "compact"};
    snprintf(batch_bytes, sizeof batch_bytes, "%zu", plan->largest + BATCH_BYTES_SPARE);
    if (plan->largest > VALUE_BYTES_ACCEPTED)
        settings[count++] = (leat_setting){"max.message.bytes", batch_bytes};
    for (unsigned n = 0; (pair = flag_nth(i, "config", n)) != NULL; n++) {
        const char *equals = strchr(pair, '=');

        if (equals == NULL || equals - pair >= (ptrdiff_t)sizeof keys[0])
            return fail(i->output, EXIT_USAGE, "-c %s: write key=value", pair);
        snprintf(keys[n], sizeof keys[n], "%.*s", (int)(equals - pair), pair);
        count = keeper_put_setting(settings, count, (leat_setting){keys[n], equals + 1});
    }
    if (!flag_number(i, "replication", 0, 1, INT16_MAX, &replicas))
        return EXIT_USAGE;
    /* Nobody else uses the name: if it is there, an answer was lost. */
    if (leat_topic_create(client, plan->topic, plan->partitions, (int32_t)replicas,
                          settings, count, false, session_timeout_ms(plan->i->session),
                          &error) != LEAT_OK &&
        error.code != LEAT_E_TOPIC_EXISTS)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

bool keeper_list_ends(const struct crew_plan *plan, leat_client *client,
                      int32_t partitions, int64_t *out, leat_error *error)
{
    leat_offset rows[PARTITIONS_MAX];

    for (int32_t p = 0; p < partitions; p++)
        rows[p] = (leat_offset){.topic = plan->topic, .partition = p};
    if (leat_offsets_list(client, LEAT_OFFSET_LATEST, rows, (size_t)partitions,
                          PATIENCE_MS, error) != LEAT_OK)
        return false;
    for (int32_t p = 0; p < partitions; p++) {
        if (rows[p].code != LEAT_OK) {
            *error = (leat_error){.code = rows[p].code};
            snprintf(error->where, sizeof error->where, "%s/%d", rows[p].topic, (int)p);
            snprintf(error->text, sizeof error->text, "%s", leat_code_text(rows[p].code));
            return false;
        }
        out[p] = rows[p].offset;
    }
    return true;
}

int keeper_count_partitions(const struct crew_plan *plan, leat_client *client,
                            int32_t *out)
{
    const char *topics[] = {plan->topic};
    const leat_partition_row *row;
    leat_reply *reply;
    leat_error error;
    int code = EXIT_DONE;

    if (leat_topics_describe(client, topics, 1, false, false, &reply,
                             session_timeout_ms(plan->i->session), &error) != LEAT_OK)
        return fail_error(plan->i->output, &error);
    row = leat_reply_partition(reply, 0);
    *out = (int32_t)leat_reply_len(reply);
    if (row == NULL || row->code != LEAT_OK)
        code = fail(plan->i->output, EXIT_NOT_FOUND, "topic %s: %s", topics[0],
                    leat_code_text(row ? row->code : LEAT_E_UNKNOWN_TOPIC_OR_PARTITION));
    else if (*out > PARTITIONS_MAX)
        code = fail(plan->i->output, EXIT_USAGE,
                    "topic %s has %d partitions: at most %d can be checked", topics[0],
                    (int)*out, PARTITIONS_MAX);
    leat_reply_free(reply);
    return code;
}

/* What was committed before anybody joined is where a group begins. */
static int begin_group(struct keeper *k, unsigned group, const struct crew_word *begins)
{
    leat_offset rows[PARTITIONS_MAX];
    leat_consumer *consumer = NULL;
    leat_error error;
    int code;

    for (uint32_t p = 0; p < begins->count; p++)
        rows[p] = (leat_offset){.topic = k->c->plan->topic,
                                .partition = (int32_t)p,
                                .offset = begins->offsets[p]};
    code = leat_conf_set(k->conf, "group.id", k->c->plan->groups[group], &error);
    if (code == LEAT_OK)
        consumer = leat_consumer_open(k->client, k->conf, &error);
    if (consumer == NULL)
        return fail_error(k->c->plan->i->output, &error);
    code = leat_consumer_commit(consumer, rows, begins->count, k->timeout_ms, &error);
    leat_consumer_close(consumer, k->timeout_ms);
    return code == LEAT_OK ? EXIT_DONE : fail_error(k->c->plan->i->output, &error);
}

static int settle(struct keeper *k)
{
    struct crew_word word = {.says = SAYS_READY};
    int64_t deadline = monotonic_ms() + k->timeout_ms;
    int code = keeper_count_partitions(k->c->plan, k->client, &k->partitions);
    leat_error error;

    if (code != EXIT_DONE)
        return code;
    while (
        !keeper_list_ends(k->c->plan, k->client, k->partitions, word.offsets, &error)) {
        if (monotonic_ms() > deadline)
            return fail_error(k->c->plan->i->output, &error);
        nap(TURN_MS);
    }
    word.count = (uint32_t)k->partitions;
    for (unsigned g = 0; g < GROUPS && code == EXIT_DONE; g++)
        code = begin_group(k, g, &word);
    if (code == EXIT_DONE)
        crew_say(k->c, &word);
    return code;
}

/* ---- looking -------------------------------------------------------------------------
 */

static void look_at_group(struct keeper *k, unsigned group)
{
    struct crew_word word = {.says = SAYS_LOOKED, .number = group};
    const char *topic = k->c->plan->topic;
    const leat_group_offset_row *row;
    leat_reply *reply;
    leat_error error;

    word.asked_ms = monotonic_ms();
    if (leat_group_offsets(k->client, k->c->plan->groups[group], &reply, PATIENCE_MS,
                           &error) != LEAT_OK)
        return;
    for (; word.count < (uint32_t)k->partitions; word.count++)
        word.offsets[word.count] = -1;
    for (size_t at = 0; (row = leat_reply_group_offset(reply, at)) != NULL; at++)
        if (row->partition >= 0 && row->partition < k->partitions &&
            strcmp(row->topic, topic) == 0)
            word.offsets[row->partition] = row->code == LEAT_OK ? row->offset : NOT_TOLD;
    leat_reply_free(reply);
    crew_say(k->c, &word);
}

static void look_at_leaders(struct keeper *k)
{
    const char *topics[] = {k->c->plan->topic};
    const leat_partition_row *row;
    leat_reply *reply;
    leat_error error;

    if (leat_topics_describe(k->client, topics, 1, false, false, &reply, PATIENCE_MS,
                             &error) != LEAT_OK)
        return;
    for (size_t at = 0; (row = leat_reply_partition(reply, at)) != NULL; at++) {
        struct crew_word word = {.says = SAYS_LED_ANEW, .partition = row->partition};
        int32_t *epoch;

        if (row->code != LEAT_OK || row->partition < 0 || row->partition >= k->partitions)
            continue;
        epoch = &k->epochs[row->partition];
        /* Whoever leads the only replica has all that was acknowledged. */
        if (*epoch >= 0 && *epoch != row->leader_epoch && row->replica_count > 1)
            crew_say(k->c, &word);
        *epoch = row->leader_epoch;
    }
    leat_reply_free(reply);
}

static void look(struct keeper *k)
{
    struct crew_word word = {.says = SAYS_ENDS, .count = (uint32_t)k->partitions};
    leat_error error;

    for (unsigned g = 0; g < GROUPS; g++)
        look_at_group(k, g);
    look_at_leaders(k);
    if (crew_phase(k->c) == PHASE_READ &&
        keeper_list_ends(k->c->plan, k->client, k->partitions, word.offsets, &error))
        crew_say(k->c, &word);
}

/* ---- the end -------------------------------------------------------------------------
 */

/* Members that were killed are members until their session is over. */
static int forget_group(struct keeper *k, const char *group)
{
    int64_t deadline = monotonic_ms() + k->c->plan->session_ms + k->timeout_ms;
    leat_error error;
    int code;

    while ((code = leat_group_delete(k->client, group, k->timeout_ms, &error)) ==
               LEAT_E_NON_EMPTY_GROUP &&
           monotonic_ms() < deadline)
        nap(RETRY_MS);
    if (code == LEAT_OK || code == LEAT_E_GROUP_NOT_FOUND)
        return EXIT_DONE;
    crew_say_text(k->c, "group %s was not deleted: %s", group, error.text);
    return EXIT_REFUSED;
}

static int clean(struct keeper *k)
{
    const struct crew_plan *plan = k->c->plan;
    leat_error error;
    int code = EXIT_DONE;

    if (plan->keep)
        return EXIT_DONE;
    for (unsigned g = 0; g < GROUPS; g++)
        if (forget_group(k, plan->groups[g]) != EXIT_DONE)
            code = EXIT_REFUSED;
    if (plan->made &&
        leat_topic_delete(k->client, plan->topic, k->timeout_ms, &error) != LEAT_OK) {
        crew_say_text(k->c, "topic %s was not deleted: %s", plan->topic, error.text);
        code = EXIT_REFUSED;
    }
    return code;
}

int verify_keep(const struct crew_child *c)
{
    struct keeper k = {.c = c, .timeout_ms = session_timeout_ms(c->plan->i->session)};
    int64_t looked = 0;
    int code;

    for (int32_t p = 0; p < PARTITIONS_MAX; p++)
        k.epochs[p] = -1;
    k.client = crew_client(c, &k.conf);
    if (k.client == NULL)
        return EXIT_USAGE;
    code = c->plan->made ? keeper_create_topic(c->plan, k.client) : EXIT_DONE;
    if (code == EXIT_DONE) {
        code = settle(&k);
        while (code == EXIT_DONE && crew_phase(c) < PHASE_CLEAN) {
            if (monotonic_ms() >= looked + LOOK_MS && crew_phase(c) < PHASE_LEAVE) {
                looked = monotonic_ms();
                look(&k);
            }
            nap(TURN_MS);
        }
        if (clean(&k) != EXIT_DONE && code == EXIT_DONE)
            code = EXIT_REFUSED;
    }
    leat_conf_free(k.conf);
    leat_client_close(k.client, 1000);
    return code;
}
