/* SPDX-License-Identifier: Apache-2.0
 *
 * The log line for each deletion of stored records (storage/segment/deletion.h). */
#include "broker/core/node/inner.h"

#include "broker/core/shard/metrics.h"
#include "storage/segment/paths.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { DELETION_LINE = 1024 };

/* A log without a topic is named by its directory: the metadata log, or that of a topic
 * that is gone. */
static void deletion_name_log(const struct topic *topic, const struct log_id *id,
                              char place[static PROBLEM_PLACE])
{
    if (topic != NULL)
        node_name_partition(place, topic, id->partition);
    else
        path_log(place, id);
}

void node_log_deletion(struct node *n, const struct topic *topic,
                       const struct deletion_report *d)
{
    /* Every move leaves a surplus copy, so it is neither counted nor warned of. */
    const bool is_surplus = d->reason == DELETION_SURPLUS;
    const char *period = is_surplus ? "an hour at most" : "quarantine.retention.ms";
    char place[PROBLEM_PLACE], line[DELETION_LINE];
    enum log_level level = LOG_LEVEL_INFO;
    const char *event = "quarantine_removed";

    deletion_name_log(topic, &d->id, place);
    if (d->reason != DELETION_NONE && deletion_row(d->reason)->warns)
        level = LOG_LEVEL_WARN;
    switch (d->event) {
    case DELETION_RECORDS:
        event = "records_deleted";
        snprintf(line, sizeof line,
                 "%s: offsets %" PRId64 " to %" PRId64 " are deleted: %s", place, d->from,
                 d->next - 1, deletion_row(d->reason)->sentence);
        break;
    case DELETION_QUARANTINED:
        if (d->status != STATUS_OK) {
            if (is_surplus)
                return;
            event = "quarantine_failed";
            level = LOG_LEVEL_WARN;
            snprintf(line, sizeof line,
                     "%s: records that are being deleted could not be put into the "
                     "quarantine: %s",
                     place, disk_why(n->o.disk, d->status));
            break;
        }
        event = "records_quarantined";
        if (d->reason == DELETION_DIVERGED) /* they may have been acknowledged */
            level = LOG_LEVEL_WARN;
        metric_add(n->o.metrics, METRIC_QUARANTINED, !is_surplus);
        snprintf(line, sizeof line,
                 "%s: the deleted records%s are kept in %s for %s; "
                 "'leat log dump' reads them",
                 place, d->is_partial ? ", except some that could not be read," : "",
                 d->path, period);
        break;
    case DELETION_QUARANTINE_EXPIRED:
        snprintf(line, sizeof line, "%s is removed: %s", d->path,
                 is_surplus ? "a surplus copy is kept briefly, and only in spare space"
                            : "quarantine.retention.ms has passed");
        break;
    case DELETION_QUARANTINE_EVICTED:
        level = LOG_LEVEL_WARN;
        snprintf(line, sizeof line,
                 "%s is removed early: free space is close to disk.reserve", d->path);
        break;
    }
    if (n->o.on_log != NULL)
        n->o.on_log(n->o.ctx, (int)level, event, line);
}

void node_on_deletion(void *node, const struct deletion_report *d)
{
    struct node *n = node;
    struct uuid topic_id;

    memcpy(topic_id.id, d->id.topic, sizeof topic_id.id);
    node_log_deletion(n, image_topic_by_id(n->image, topic_id), d);
}
