/* SPDX-License-Identifier: Apache-2.0
 *
 * The result of the last successful lookup of each broker's name, for the time in which
 * the name servers fail. One per process, so that a new link of any shard finds what
 * another one has resolved. Callable from any thread. */
#pragma once

#include "broker/core/settings/endpoint.h"
#include "broker/io/net/resolver.h"

/* `found` is not empty. A full cache replaces its oldest name. */
void address_cache_put(const struct endpoint *name, const struct addresses *found);
/* Empty if the name is not in the cache. */
struct addresses address_cache_get(const struct endpoint *name);
