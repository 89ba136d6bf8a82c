/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/drain.h"

#include "broker/core/metadata/id_set.h"
#include "broker/core/metadata/placement.h"

static bool drain_is_marked(const struct image *image, int32_t id)
{
    const struct image_broker *b = image_broker(image, id);

    return b != NULL && b->draining;
}

static bool drain_has_begun(const struct image *image, const struct image_partition *p)
{
    for (size_t i = 0; i < p->removing_count; i++)
        if (drain_is_marked(image, p->removing[i]))
            return true;
    return false;
}

static bool drain_should_replace(const struct image *image, const struct topic *topic,
                                 const struct image_partition *p, int32_t id)
{
    const struct image_broker *b = image_broker(image, id);
    const bool is_moving = p->adding_count > 0 || p->removing_count > 0;

    if (b == NULL || (is_moving && image_has(p->in_sync, p->in_sync_count, id)))
        return false;
    return b->draining ||
           (b->state == BROKER_FENCED && image_has(p->adding, p->adding_count, id) &&
            (topic_is_internal(topic) || drain_has_begun(image, p)));
}

/* An original replica that the target lacks, and that could stay instead; -1 if there is
 * none. */
static int32_t drain_find_old(const struct image *image, const struct image_partition *p,
                              const int32_t *target, size_t count, bool must_be_free)
{
    for (size_t i = 0; i < p->replica_count; i++) {
        const int32_t id = p->replicas[i];

        if (!image_has(target, count, id) && !image_has(p->adding, p->adding_count, id) &&
            (!must_be_free ||
             (image_is_active(image, id) && !drain_is_marked(image, id))))
            return id;
    }
    return -1;
}

size_t drain_target(const struct image *image, const struct tally *more,
                    const struct topic *topic, const struct image_partition *p,
                    int32_t target[static PARTITION_REPLICAS_MAX])
{
    size_t count, total = p->replica_count; /* old and new replicas together */
    bool changed = false;

    if (p->leader < 0)
        return 0;
    count = reassign_target(p, target);
    for (size_t i = count; i-- > 0;) {
        const int32_t id = target[i];
        const bool is_new = image_has(p->adding, p->adding_count, id);
        int32_t home;

        if (!drain_should_replace(image, topic, p, id))
            continue;
        home = drain_find_old(image, p, target, count, true);
        if (home < 0 && (is_new || total < PARTITION_REPLICAS_MAX) &&
            placement_has_home(image, target, count)) {
            home = placement_replace(image, more, target, count, id);
            total += !is_new;
        }
        /* No broker can take the new replica, so this part of the move is undone. */
        if (home < 0 && is_new && drain_is_marked(image, id)) {
            home = drain_find_old(image, p, target, count, false);
            if (home < 0)
                set_remove(target, &count, id);
            changed = true;
        }
        if (home >= 0) {
            target[i] = home;
            changed = true;
        }
    }
    return changed ? count : 0;
}

bool drain_is_copying(const struct image *image, const struct image_partition *p)
{
    if (p->leader < 0 || !drain_has_begun(image, p))
        return false;
    for (size_t i = 0; i < p->adding_count; i++)
        if (image_is_active(image, p->adding[i]) &&
            !image_has(p->in_sync, p->in_sync_count, p->adding[i]))
            return true;
    return false;
}
