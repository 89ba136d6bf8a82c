/* SPDX-License-Identifier: Apache-2.0
 *
 * Replays the journals of the data directory, and logs what that removes. */
#pragma once

#include "broker/io/shard.h"

/* On shard 0, once its loop is open. Sets `recovery`, and `why` if it fails. */
STATUS_MUST_CHECK enum status shard_recover(struct shard *s);
