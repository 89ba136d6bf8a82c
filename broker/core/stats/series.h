/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a collection in Prometheus' text format, in slices. series.def lists the
 * metrics.
 *
 * The series of topics and groups are limited. Groups may take half of the limit, and
 * topics what is left. The oldest come first, and a topic, or a group's offsets in one
 * topic, is written whole or not at all. */
#pragma once

#include "broker/core/stats/stats.h"

enum series_page { SERIES_PAGE_BROKER, SERIES_PAGE_KAFKA };

/* The members that do not belong to the current scope are NULL. */
struct series_place {
    bool has_begun;
    const struct stats_broker *broker;
    struct stats_topic *topic;
    struct stats_group *group;
    struct stats_group_topic *group_topic;
    const struct stats_offset *offset; /* the first at or after `partition` */
    int32_t partition;
};

/* The caller sets the first members and zeroes the rest. */
struct series_writer {
    const struct stats *stats; /* collected; its `is_omitted` members are written */
    enum series_page page;
    bool has_names;      /* else only the metrics without labels */
    bool has_partitions; /* else no series per partition */
    int64_t series_max;
    int64_t time_ms;

    size_t unnamed_bytes; /* where the first metric with labels begins in the text */
    struct stats_lag lag; /* of all groups */

    /* private */
    enum series_stage { SERIES_NEW, SERIES_GROUPS, SERIES_TOPICS, SERIES_TEXT } stage;
    size_t row;
    struct series_place at;
    int64_t used, omitted;
};

/* Appends the next slice, which may be empty. False: that was the last one. */
bool series_write_slice(struct series_writer *w, struct writer *out);

/* `before`, then NAME="VALUE" with the value escaped. */
void series_write_label(struct writer *out, char before, const char *name,
                        const char *value);
