/* SPDX-License-Identifier: Apache-2.0
 *
 * Each seed lives in another world: the swarm draws how many brokers there are, what
 * clients do, and which faults happen how often. Leaving whole kinds of faults out finds
 * what a mixture of everything would hide (Groce et al., "Swarm testing", 2012). */
#pragma once

#include "proto/base/prng.h"

#include <stdbool.h>
#include <stddef.h>

enum { GUEST_ACL_IN_FILES = 1, GUEST_ACL_IN_CLUSTER = 2 };

struct swarm {
#define SWARM(name, min, max, text) int64_t name;
#include "tests/sim/swarm.def"
#undef SWARM
};

enum { TOPICS_MAX = 3, PARTITIONS_MAX = 24 };
enum { SIM_KEYS = 40 }; /* of a compacted topic's partition */

enum {
#define SWARM(name, min, max, text) SWARM_##name,
#include "tests/sim/swarm.def"
#undef SWARM
    SWARM_COUNT
};

void swarm_draw(struct swarm *s, uint64_t seed);
/* Draws thresholds, sizes and the disks' behaviour on top of swarm_draw's basic world. */
void swarm_vary(struct swarm *s, uint64_t seed);
int64_t swarm_records(const struct swarm *s);
/* No batch of a producer is larger. */
int64_t swarm_batch_bytes(const struct swarm *s);
int64_t swarm_transactional_members(const struct swarm *s);
/* Those of members come last. */
int64_t swarm_transactional_ids(const struct swarm *s);
/* Partitions of a topic that clients use; an operator may add some to the first ones. */
int32_t swarm_lanes(const struct swarm *s);
/* The topic t<n> that may be led uncleanly, -1: none. */
int swarm_unclean_topic(const struct swarm *s);
/* The topic t<n> that MQTT devices use too, -1: none. */
int swarm_mqtt_topic(const struct swarm *s);
bool swarm_compacts(const struct swarm *s, int topic);
bool swarm_expires(const struct swarm *s, int topic);
/* "name=value"; false if it is not a setting or not in its range. "faults=0" sets the
 * weights of all faults to 0. */
bool swarm_set(struct swarm *s, const char *text);
/* All settings as name=value words. */
void swarm_format(const struct swarm *s, char *out, size_t size);
void swarm_help(void);
/* By its place in swarm.def. */
const char *swarm_name(size_t row);
int64_t swarm_get(const struct swarm *s, size_t row);
