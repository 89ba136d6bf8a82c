/* SPDX-License-Identifier: Apache-2.0
 *
 * Who wants which change of users, rules and quotas: a line in the log for each. It is
 * written where the request comes in, since the controller does not know who asked; so it
 * does not say whether the change was made. It never has a key. */
#pragma once

#include "broker/core/shard/request.h"

/* Of a request that is permitted; most have nothing to tell. */
void wishes_tell(struct request *r);
