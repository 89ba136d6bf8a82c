/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/disasters/scene.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"

#include <inttypes.h>
#include <string.h>

/* Time for a follower to hear of a commit and for two checkpoints. */
static const moment PROTECTION_DELAY = 15000000000;

struct survey {
    uint8_t on_disk[BROKERS_MAX][ENTRIES_MAX]; /* enum presence */
    uint8_t anywhere[ENTRIES_MAX];
};

static const struct survey *ledger_survey(const struct scene *s)
{
    static struct survey survey;

    memset(&survey, 0, sizeof survey);
    for (int b = 0; b < scene_brokers(s); b++) {
        volume_find_markers(s->cluster.brokers[b].disk, survey.on_disk[b]);
        for (size_t i = 0; i < s->entry_count; i++)
            survey.anywhere[i] |= survey.on_disk[b][i];
    }
    return &survey;
}

void ledger_note_damage(struct scene *s)
{
    const struct survey *survey = ledger_survey(s);

    for (size_t i = 0; i < s->entry_count; i++) {
        struct entry *e = &s->entries[i];

        if (!(survey->anywhere[i] & IN_LOG))
            e->acked = 0;
        e->is_protected = false;
        e->copies = 0;
        e->holders = 0;
        for (int b = 0; e->acked > 0 && b < scene_brokers(s); b++) {
            moment known = e->acked > s->up_since[b] ? e->acked : s->up_since[b];

            if (e->lane != METADATA_LANE && s->lanes[e->lane].assigned[b] > known)
                known = s->lanes[e->lane].assigned[b];
            e->copies += (survey->on_disk[b][i] & IN_LOG) != 0;
            if (survey->on_disk[b][i] & IN_LOG && !s->is_damaged[b])
                e->holders |= 1U << b;
            e->is_protected |= survey->on_disk[b][i] & IN_LOG &&
                               s->frozen_at[b] - known >= PROTECTION_DELAY;
        }
    }
}

static bool ledger_allows_quarantine(const struct scene *s, const struct entry *e)
{
    /* The old volume and the voter that had not stored the entry yet are a majority. */
    const bool is_outvoted = s->has_hidden_copy && e->copies == 1;
    const bool is_promised =
        e->lane == METADATA_LANE ? s->is_survivable && !is_outvoted : s->spares_records;

    return s->has_consented || (!e->is_protected && !is_promised);
}

/* A move can end just as all three of its targets are lost. Then every intact broker that
 * had the entry must have kept it as a moved replica. */
static bool ledger_is_kept_after_move(const struct scene *s, const struct survey *survey,
                                      size_t entry)
{
    int damaged = 0;

    for (int b = 0; b < scene_brokers(s); b++) {
        if (s->entries[entry].holders >> b & 1 && !(survey->on_disk[b][entry] & IN_MOVED))
            return false;
        damaged += s->is_damaged[b];
    }
    return damaged >= 3 && s->entries[entry].holders != 0;
}

static _Noreturn void ledger_fail(struct scene *s, const char *id, size_t entry,
                                  const char *what)
{
    scene_violation(s, id, "entry %zu of lane %d, acknowledged at %" PRId64 " ms, %s",
                    entry, s->entries[entry].lane, s->entries[entry].acked / MILLISECOND,
                    what);
}

static void ledger_check_survey(struct scene *s, const struct survey *survey)
{
    for (size_t i = 0; i < s->entry_count; i++) {
        if (s->entries[i].acked == 0 || survey->anywhere[i] & IN_LOG ||
            ledger_is_kept_after_move(s, survey, i))
            continue;
        if (!(survey->anywhere[i] & IN_QUARANTINE))
            ledger_fail(s, "D1", i, "is on no disk any more");
        if (!ledger_allows_quarantine(s, &s->entries[i]))
            ledger_fail(s, "D1", i, "went to the quarantine without a command");
    }
}

void ledger_check_kept(struct scene *s)
{
    ledger_check_survey(s, ledger_survey(s));
}

/* A broker keeps the groups' log after a drain has moved that replica away. */
static bool ledger_is_on_replica(const struct scene *s, const struct image *image,
                                 const struct survey *survey, size_t entry)
{
    const struct image_partition *p = lane_partition(image, GROUPS_LANE);

    for (size_t i = 0; i < p->replica_count; i++)
        if (survey->on_disk[sim_number(p->replicas[i])][entry] & IN_LOG)
            return true;
    return s->entries[entry].lane != GROUPS_LANE;
}

void ledger_note_recovery(struct scene *s, int source)
{
    const struct survey *survey = ledger_survey(s);

    for (size_t i = 0; i < s->entry_count; i++)
        if (s->entries[i].lane == METADATA_LANE && !(survey->on_disk[source][i] & IN_LOG))
            s->entries[i].acked = 0;
}

/* A trim leaves records in their segment, where the survey still finds them. */
static bool ledger_is_before_start(const struct scene *s, int32_t leader,
                                   const struct entry *e)
{
    const struct sim_broker *b = &s->cluster.brokers[sim_number(leader)];

    for (int64_t i = 0; e->lane < PARTITIONS && i < s->cluster.swarm.shards; i++) {
        const struct partition *p =
            lane_partition(node_image(b->shards[i].node), e->lane)->local;

        if (p != NULL && e->offset < log_start(p->log))
            return true;
    }
    return false;
}

void ledger_check_served(struct scene *s)
{
    const struct sim_broker *controller = operator_find_controller(s);
    const struct image *image = node_image(controller->shards[0].node);
    const struct survey *survey = ledger_survey(s);

    ledger_check_survey(s, survey);
    for (size_t i = 0; i < s->entry_count; i++) {
        struct entry *e = &s->entries[i];
        const int32_t leader = e->lane == METADATA_LANE
                                   ? sim_id(controller->number)
                                   : lane_partition(image, e->lane)->leader;

        if (e->acked == 0)
            continue;
        if (survey->on_disk[sim_number(leader)][i] & IN_LOG) {
            if (ledger_is_before_start(s, leader, e))
                ledger_fail(s, "D1", i, "was deleted by an earlier trim");
            continue;
        }
        if (!(survey->anywhere[i] & IN_QUARANTINE) && !s->has_consented &&
            !ledger_is_kept_after_move(s, survey, i) &&
            ledger_is_on_replica(s, image, survey, i))
            ledger_fail(s, "D2", i, "is intact, but a healthy cluster's leader lacks it");
        e->acked = 0;
    }
}
