/* SPDX-License-Identifier: Apache-2.0
 *
 * The replicas of one broker that should not lead: their logs do not open, or they are
 * doubtful. The broker tells the controller with each heartbeat, all of them each time;
 * the controller lets others lead, and remembers them for as long as it hears the broker.
 *
 * Doubtful is who may lack what was acknowledged last. The newest write of a journal has
 * no witness (storage/FORMAT.md): when it is not whole after a crash, it was torn on its
 * way, or it had arrived and was damaged. And no process can tell whether it was started
 * on an older copy of its volume. */
#pragma once

#include "proto/base/uuid.h"

struct log_fault {
    struct uuid topic_id;
    int32_t partition;
    bool damaged; /* what it had is not there any more; else it may open later */
    bool doubtful;
    bool is_restart;        /* doubtful only because its volume may be an older copy */
    int32_t conflict_epoch; /* > 0: that epoch's leader lacks what is committed here */
    int32_t last_epoch;     /* doubtful: of its newest record, */
    int64_t end;            /* and where it ends */
    /* Only in a report of a log's end (node/tails.c); see ReplicaFault in leat.proto. */
    int32_t leader_epoch, previous_epoch;
    int64_t previous_end, committed;
};

struct log_faults {
    struct log_fault *list; /* by topic and partition */
    size_t count, capacity;
    bool omits_doubts; /* about partitions that have a leader */
};

void log_faults_release(struct log_faults *f);
/* In any order; a partition that is there already stays as it is. */
void log_faults_add(struct log_faults *f, struct log_fault fault);
/* For many distinct partitions: append them all, then sort once. */
void log_faults_append(struct log_faults *f, struct log_fault fault);
void log_faults_sort(struct log_faults *f);
/* All of them sort before this partition. */
bool log_faults_end_before(const struct log_faults *f, struct uuid topic_id,
                           int32_t partition);
/* The index of the first that sorts after `last`; 0 if none does. */
size_t log_faults_next_page(const struct log_faults *f, const struct log_fault *last);
bool log_faults_equal(const struct log_faults *a, const struct log_faults *b);
const struct log_fault *log_faults_find(const struct log_faults *f, struct uuid topic_id,
                                        int32_t partition);
