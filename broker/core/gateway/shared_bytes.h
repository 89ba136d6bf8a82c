/* SPDX-License-Identifier: Apache-2.0
 *
 * Output that several clients of a shard are sent. Its memory is counted once for the
 * shard, instead of for each connection. */
#pragma once

#include "broker/core/shard/memory_account.h"
#include "proto/base/buf.h"
#include "proto/base/map.h"

/* Takes the writer's memory over, and leaves the writer empty. It is charged as
 * MEMORY_OUTPUT until the slice's last reference goes, which must happen on this thread.
 * With NULL it is an ordinary slice. The writer has grown by itself, and has not failed.
 */
struct slice shared_bytes_take(struct writer *from, struct memory_shard *memory);
/* Maps `key`, which lies in such a buffer, to it until it is freed or replaced. */
void shared_bytes_index(struct buf *b, struct map *index, struct bytes key);
/* Whether the slice is counted so. */
bool shared_bytes_has(const struct slice *s);
