/* SPDX-License-Identifier: Apache-2.0
 *
 * Transactional producers on four brokers with two shards each. Topic "t" has its
 * replicas on 2, 3 and 4, topic "u" on 3 and 4. Broker 1 coordinates unless a test moves
 * the coordinator. Requests return their answer as fake_wire_said does. */
#pragma once

#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

enum { SCENE_TIMEOUT_MS = 20000 };

struct scene_producer {
    Leat__TransactionProducer is;
    char id[16];
    int32_t sequences[2];     /* in "t" and "u" */
    int64_t offsets_sequence; /* of its next request with offsets */
};

extern struct fleet *scene;
extern struct scene_producer producer; /* initialized, with version 2 */

void scene_begin(void);
void scene_end(void);

void scene_check_text(const char *said, const char *text, bool is_wanted, int line);
#define EXPECT(said, text)    scene_check_text(said, text, true, __LINE__)
#define EXPECT_NO(said, text) scene_check_text(said, text, false, __LINE__)

/* Waits until the broker has answered all requests. */
const char *scene_await(int32_t node_id);
const char *scene_ask(enum rpc_api api, const ProtobufCMessage *request);
/* Makes a broker the only replica of the coordinator of all ids and of the group. */
void scene_move_coordinator(int32_t node_id);
const struct groups *scene_groups(void);

/* The `index`th transactional id, with a new epoch. */
const char *scene_init(struct scene_producer *p, int index);
const char *scene_renew(struct scene_producer *p);
const char *scene_add(struct scene_producer *p, const char *topic, const char *group);
/* One record, to the topic's leader. */
const char *scene_send(struct scene_producer *p, const char *topic);
/* Also lets the markers arrive, if they can. */
const char *scene_finish(struct scene_producer *p, bool commit);
const char *scene_describe(const struct scene_producer *p);
/* With read_committed. */
const char *scene_read(const char *topic, int64_t offset);

/* Of "t". Without a producer it is a plain commit. */
const char *scene_commit_offset(struct scene_producer *p, int64_t offset);
const char *scene_stable_offset(void);
