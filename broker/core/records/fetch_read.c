/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/fetch.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

/* Bytes of a read for each aborted transaction that may end in it. */
THRESHOLD(BYTES_PER_ABORT, 1024, 1);
THRESHOLD(SHARE_MIN, 1088 * 1024, 256); /* a batch of the default max.message.bytes */
THRESHOLD(LENT_ENOUGH, 1024 * 1024, 64);

/* The log was trimmed, truncated or closed during the read. The answer is what a fetch
 * that arrived now would be told, without records. */
static void fetch_on_log_changed(struct fetch_group *g, struct fetch_part *part)
{
    struct node *n = g->node;

    if (n->stopping)
        part->status = STATUS_NOT_LEADER;
    else
        fetch_look(n, g, part, node_partition(n, part->topic_id, part->partition));
    g->failed |= part->diverges || part->preferred_replica != 0;
}

static void count_result(struct fetch_group *g, struct fetch_part *part)
{
    g->found += part->read.bytes;
    part->need = part->read.oversized_bytes;
    g->cut |= part->read.upto < part->upto; /* by the list of aborted transactions */
    send_throttle_charge(g->node, part);
    if (part->read.status == STATUS_NOT_FOUND)
        fetch_on_log_changed(g, part);
    else if (part->read.status < STATUS_UNKNOWN) /* the disk's own words stay inside */
        part->status = STATUS_STORAGE_FAILED;
    else if (part->read.status)
        part->status = part->read.status;
    g->failed |= part->status != STATUS_OK;
}

static void on_cold(struct log_read *read)
{
    struct fetch_part *part = container_of(read, struct fetch_part, read);
    struct fetch_group *g = part->group;

    /* Compaction may have removed more while the read waited. */
    if (read->bytes > 0) {
        part->sparse_end = log_sparse_end(read->log);
        part->buried_end = log_buried_end(read->log);
    }
    count_result(g, part);
    CHECK(g->reading > 0);
    if (--g->reading == 0)
        g->done(g);
}

static bool is_behind(const struct fetch_part *part)
{
    return !part->status && !part->diverges && part->preferred_replica == 0 &&
           !part->is_throttled && part->offset < part->upto;
}

/* First a look at all, but not twice at those that nothing has happened to: how many have
 * something for us? */
static size_t look_at_all(struct fetch_group *g)
{
    const struct topic *topic = NULL;
    size_t behind = 0;

    for (size_t i = 0; i < g->count; i++) {
        struct fetch_part *part = g->parts[i];

        if (!part->is_same)
            fetch_look(
                g->node, g, part,
                node_next_partition(g->node, &topic, part->topic_id, part->partition));
        part->is_same = false;
        if (g->fetch->lead != NULL)
            send_throttle_charge(g->node, part);
        else if (g->fetch->replica)
            send_throttle_admit(g->node, g->fetch->node_id, part);
        g->failed |= (part->status && !part->is_unsettled) || part->diverges ||
                     part->preferred_replica != 0;
        behind += is_behind(part);
    }
    return behind;
}

/* What a cold read should bring: an equal share, but enough for a batch, or the disk is
 * asked in vain. `behind` counts this part and those after it. */
static size_t cold_share(const struct fetch_part *part, const struct log *log,
                         size_t behind, size_t left)
{
    const struct fetch *f = part->group->fetch;
    const size_t most =
        amount_min(part->bytes_max, part == f->lead ? left : f->allowance.bytes);
    const size_t share = amount_min(amount_max(left / behind, SHARE_MIN), most);

    return amount_max(log_bytes_from(log, part->offset, share),
                      part == f->lead ? f->need : BATCH_HEADER);
}

/* Read from the files. What the system's cache has is there at once; of the rest no more
 * is waited for than makes an answer worth while. */
static void read_cold(struct fetch_group *g, struct fetch_part *part, struct log *log)
{
    const struct fetch *f = g->fetch;
    struct log_read *read = &part->read;
    size_t enough = read->max_bytes / 2 < LENT_ENOUGH ? read->max_bytes / 2 : LENT_ENOUGH;

    read->lends = f->allowance.request != NULL && g->node->o.wire->sends_files;
    read->enough_bytes = enough > f->bytes_min ? enough : f->bytes_min;
    if (read->lends && log_read_cached(log, read)) {
        count_result(g, part);
        return;
    }
    g->reading++;
    log_read_cold(log, read);
}

/* What a part leaves goes to the next. A cold one gets its share or waits for another
 * round, which begins with others. */
static void read_part(struct fetch_group *g, struct fetch_part *part, size_t behind,
                      size_t *left)
{
    struct partition *p = node_partition(g->node, part->topic_id, part->partition);
    const struct fetch *f = g->fetch;
    const size_t room = *left;
    size_t limit =
        amount_min(amount_max(part->bytes_max, part == f->lead ? f->need : 0), room);

    if ((limit == 0 && part != g->lead) || (f->lead != NULL && limit < part->need)) {
        g->cut = true;
        return;
    }
    /* A broker that repairs its copy needs the batches without records, too. */
    part->read = (struct log_read){.from = part->offset,
                                   .upto = part->upto,
                                   .max_bytes = limit,
                                   .wants_records = !g->fetch->replica &&
                                                    !fetch_is_for_repair(g->fetch),
                                   .stops_at_damage = fetch_is_for_repair(g->fetch),
                                   .done = on_cold};
    if (g->fetch->read_committed)
        part->read.aborts_max = limit / BYTES_PER_ABORT + 1;
    if (log_read_hot(p->log, &part->read)) {
        count_result(g, part);
        limit = part->read.bytes;
    } else {
        limit = cold_share(part, p->log, behind, room);
        if (limit > room) {
            part->need = limit;
            g->cut = true;
            return;
        }
        part->read.max_bytes = limit;
        read_cold(g, part, p->log);
    }
    g->cut |= room < part->bytes_max &&
              limit < log_bytes_from(p->log, part->offset, part->bytes_max);
    *left -= limit;
}

/* An upper bound of what the parts could give if there were room for all of it. */
static size_t fetch_pending_bytes(struct fetch_group *g)
{
    size_t bytes = 0;

    for (size_t i = 0; i < g->count; i++) {
        const struct fetch_part *part = g->parts[i];

        if (is_behind(part))
            bytes += log_bytes_from(
                node_partition(g->node, part->topic_id, part->partition)->log,
                part->offset, g->fetch->bytes_min);
    }
    return bytes;
}

bool fetch_read(struct node *n, struct fetch_group *g)
{
    size_t left, behind;

    g->node = n;
    g->lead = NULL;
    g->found = 0;
    g->cut = false;
    g->failed = false;
    g->reading = 0;
    behind = look_at_all(g);
    if (fetch_is_over_quota(g->fetch))
        return true;
    g->pending = g->fetch->bytes_min > 1 ? fetch_pending_bytes(g) : 0;
    left = g->found < g->budget ? g->budget - g->found : 0;
    for (size_t i = g->first; behind > 0; i++) {
        struct fetch_part *part = g->parts[i % g->count];

        if (!is_behind(part))
            continue;
        if (g->lead == NULL) {
            g->lead = part;
            g->first = i % g->count;
        }
        read_part(g, part, behind--, &left);
    }
    return g->reading == 0;
}

void fetch_read_release(struct fetch_group *g)
{
    for (size_t i = 0; i < g->count; i++) {
        struct log_read *read = &g->parts[i]->read;

        if (read->slices == NULL && !read->has_listed_aborted) /* all but a few */
            continue;
        log_read_release(read);
        *read = (struct log_read){0};
    }
}
