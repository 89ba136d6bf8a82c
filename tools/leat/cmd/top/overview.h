/* SPDX-License-Identifier: Apache-2.0
 *
 * One reading of a cluster, for `leat top` and `leat cluster report`: its health, and a
 * row for each broker, topic and group. Each part can be missing by itself, with its
 * reason. Rates and trends come from comparing a reading with the one before it. A
 * reading does not change once it is made, so threads may share it. */
#pragma once

#include "tools/leat/cmd/cluster/survey.h"

enum overview_part { PART_BROKERS, PART_TOPICS, PART_GROUPS, PART_COUNT };

/* Brokers, topics and groups have the same type of row, and fill the fields that apply.
 * A broker's figures are sums over the partitions that it leads. */
enum overview_field {
    FIELD_NAME,
    FIELD_STATE,
    FIELD_DETAIL, /* a broker's address; a group's topics */
    FIELD_ROLE,
    FIELD_TREND,
    FIELD_TEXT_COUNT,
    FIELD_PARTITIONS = FIELD_TEXT_COUNT,
    FIELD_REPLICAS,
    FIELD_MEMBERS,
    FIELD_RECORDS,
    FIELD_BYTES, /* of one replica of each partition */
    FIELD_RECORDS_PER_S,
    FIELD_BYTES_PER_S,
    FIELD_LAG, /* of a topic: that of the group that is furthest behind */
    FIELD_LAG_PER_S,
    FIELD_COUNT,
};

#define OVERVIEW_UNKNOWN INT64_MIN

struct overview_row {
    const char *text[FIELD_TEXT_COUNT]; /* NULL: none */
    int64_t number[FIELD_COUNT];        /* from FIELD_TEXT_COUNT on */
};

struct overview_rows {
    struct overview_row *rows; /* topics and groups: in strcmp order */
    size_t count;
    leat_error error; /* why the part is missing */
};

struct overview_broker;
struct overview_group;

struct overview {
    struct survey survey;    /* empty if there is a health_error */
    leat_error health_error; /* brokers are then listed from the metadata */
    struct overview_rows parts[PART_COUNT];
    struct overview_row total;             /* of all topics; the lag of all groups */
    const leat_partition_row **partitions; /* by topic and number */
    size_t partition_count;
    size_t silent_partitions; /* no leader has said what they hold */
    size_t unread_groups;     /* their offsets could not be read; `offsets_error`: why */
    leat_error offsets_error;

    /* Private. */
    int64_t topics_ms;       /* monotonic */
    int64_t denials_from_ms; /* since then, what ACLs refuse was not requested again */
    leat_reply *metadata, *topics, *group_list;
    struct overview_broker *brokers;
    struct overview_group *groups;
};

/* Blocks for up to four steps of `timeout_ms` each; prints nothing; never NULL. `before`
 * (may be NULL) is the previous reading, and is only borrowed. No other thread may
 * dispatch the client's callbacks meanwhile. */
struct overview *overview_read(leat_client *client, const struct overview *before,
                               int timeout_ms);
void overview_free(struct overview *o);

/* No part could be read; `health_error` says why. */
bool overview_is_empty(const struct overview *o);

enum { OVERVIEW_GAPS_MAX = 5, OVERVIEW_GAP_MAX = 400 };

/* A sentence for each thing that the reading lacks. Returns how many. */
size_t overview_gaps(const struct overview *o,
                     char out[static OVERVIEW_GAPS_MAX][OVERVIEW_GAP_MAX]);

/* ---- between overview.c and overview_groups.c ---- */

void overview_row_init(struct overview_row *row, const char *name);
/* An unknown `amount` is skipped; an unknown sum starts at 0. */
void overview_row_add(struct overview_row *row, enum overview_field field,
                      int64_t amount);
/* Orders rows by name, for qsort. */
int overview_row_compare(const void *left, const void *right);
struct overview_row *overview_find_row(const struct overview_rows *part,
                                       const char *name);
/* The index in `partitions` of this one, or of the next that exists. */
size_t overview_seek_partition(const struct overview *o, const char *topic,
                               int32_t partition);
/* After the topics. */
void overview_read_groups(struct overview *o, leat_client *client,
                          const struct overview *before, int timeout_ms);
