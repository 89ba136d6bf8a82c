/* SPDX-License-Identifier: Apache-2.0
 *
 * What a topic demands of each record: a time that is not too far from the broker's
 * clock, unless it goes by that, a key if it is compacted, and no more bytes than it may
 * unpack to. Whether all keep to it is known from what the batch says as a whole; only if
 * not, each is looked at once more, and those to blame are named (KIP-467). */
#include "broker/core/records/produce.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/topic_config.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

/* So many are named, and so much is looked at once more to find them, in one go: in all
 * parts of a group together, of which there may be thousands. */
THRESHOLD(BLAMES_MAX, 10000, 1);
THRESHOLD(BLAME_BYTES, 8 * 1024 * 1024, 256);

struct rules {
    bool wants_keys;
    int64_t len_max;
    int64_t earliest, latest;
};

static struct rules rules_of(const struct produce_part *part, const struct topic *topic,
                             const struct topic_config *defaults, int64_t wall_ms)
{
    struct rules rules = {
        .len_max = INT64_MAX, .earliest = INT64_MIN, .latest = INT64_MAX};
    int64_t before, after;

    rules.wants_keys =
        topic_value(topic, defaults, TOPIC_KEY_CLEANUP_POLICY) & CLEANUP_COMPACT;
    if ((part->head.attributes & BATCH_CODEC_MASK) != CODEC_NONE)
        rules.len_max = topic_value(topic, defaults, TOPIC_KEY_MAX_UNPACKED_BYTES);
    if (topic_value(topic, defaults, TOPIC_KEY_MESSAGE_TIMESTAMP_TYPE) ==
        TIMESTAMP_LOG_APPEND_TIME)
        return rules;
    before = topic_value(topic, defaults, TOPIC_KEY_TIMESTAMP_BEFORE_MAX);
    after = topic_value(topic, defaults, TOPIC_KEY_TIMESTAMP_AFTER_MAX);
    rules.earliest = wall_ms - before;
    if (after < INT64_MAX - wall_ms)
        rules.latest = wall_ms + after;
    return rules;
}

/* A record without a time has the timestamp -1. */
static bool is_timely(const struct rules *rules, int64_t timestamp)
{
    return timestamp == -1 ||
           (timestamp >= rules->earliest && timestamp <= rules->latest);
}

static enum status judge(const struct rules *rules, const struct skimmed *r)
{
    if (rules->wants_keys && r->key.data == NULL)
        return STATUS_INVALID_RECORD;
    if (r->len > rules->len_max)
        return STATUS_MESSAGE_TOO_LARGE;
    return is_timely(rules, r->timestamp) ? STATUS_OK : STATUS_INVALID_TIMESTAMP;
}

static void blame(struct produce_part *part, const struct skim *s,
                  const struct skimmed *r, enum status status)
{
    const size_t count = part->blame_count;

    if ((count & (count - 1)) == 0) /* full at every power of two */
        part->blames = must_realloc(part->blames,
                                    (count > 0 ? 2 * count : 1) * sizeof *part->blames);
    part->blames[part->blame_count++] = (struct produce_blame){
        .record = s->done - 1, .status = status, .timestamp = r->timestamp};
    part->group->blamed++;
}

static void blame_all(struct produce_part *part, const struct rules *rules)
{
    const struct bytes data = {part->batch, part->batch_bytes};
    struct produce_group *g = part->group;
    int64_t bytes = BLAME_BYTES - g->blame_bytes;
    struct skimmed r;
    struct skim s;

    if (skim_begin(&s, data, (size_t)INT32_MAX))
        return;
    s.passes_keys = true;
    while (g->blamed < BLAMES_MAX && skim_next(&s, &r, &bytes) == SKIM_RECORD) {
        const enum status st = judge(rules, &r);

        if (st)
            blame(part, &s, &r, st);
    }
    g->blame_bytes = BLAME_BYTES - bytes;
    skim_end(&s);
}

enum status produce_apply_rules(struct produce_part *part, const struct topic *topic,
                                const struct topic_config *defaults, int64_t wall_ms)
{
    const struct rules rules = rules_of(part, topic, defaults, wall_ms);
    const struct batch_records *r = &part->records;
    const bool timely = r->earliest > r->latest ||
                        (is_timely(&rules, r->earliest) && is_timely(&rules, r->latest));

    if (timely && (r->keyless == 0 || !rules.wants_keys) && r->longest <= rules.len_max)
        return STATUS_OK;
    blame_all(part, &rules);
    return timely ? STATUS_INVALID_RECORD : STATUS_INVALID_TIMESTAMP;
}
