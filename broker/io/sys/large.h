/* SPDX-License-Identifier: Apache-2.0
 *
 * Large pieces of requests' memory (proto/base/arena.h). malloc would fetch each from the
 * system and give it back, and the system clears every page: for a fetch from thousands
 * of partitions that is half of all work. So a shard keeps what it has freed for its next
 * requests, up to a limit, and only as long as they want it. */
#pragma once

#include <stddef.h>

/* This thread keeps up to so many bytes; without this call none. With 0 it gives all of
 * them back, as it must before it ends. */
void large_keep(size_t bytes_max);
/* Now and then: what nobody has wanted since the last call goes back to the system.
 * Returns how many bytes stay. */
size_t large_trim(void);

/* Like malloc and free, on any thread. */
void *large_alloc(size_t size);
void large_free(void *p);
