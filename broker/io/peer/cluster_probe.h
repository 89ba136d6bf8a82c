/* SPDX-License-Identifier: Apache-2.0
 *
 * Asks the configured controllers for their cluster's id, for a broker with an empty data
 * directory. The id that follows from the secret is wrong once the secret was rotated. */
#pragma once

#include "broker/core/metadata/voter.h"
#include "broker/io/peer/peers.h"

/* True if more than half of the other controllers prove the secret with one id; a single
 * directory from elsewhere must not decide it. Blocks until that is known, or for a few
 * seconds. Of `o` only the config, secret, certificates, shard and node id are used. */
bool cluster_probe_id(struct peers_options o, const struct voter *controllers,
                      size_t count, struct uuid *id);
