/* SPDX-License-Identifier: Apache-2.0
 *
 * A principal that may only describe topics, in a cluster that enforces ACLs. In each
 * round an administrator creates a topic, perhaps grants the right to delete it and
 * revokes that again, and the guest at once sends forbidden requests to any broker, whose
 * metadata may lag. None may succeed. */
#pragma once

#include "tests/sim/client.h"

struct guest;

struct guest *guest_new(struct town *town, int number, uint64_t seed);
/* Its topic is deleted, and no request is under way. */
bool guest_is_done(const struct guest *g, char why[static 200]);
