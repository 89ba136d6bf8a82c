/* SPDX-License-Identifier: Apache-2.0
 *
 * Output that several clients of a shard are sent. Its memory is counted once for the
 * shard, instead of for each connection. */
#pragma once

#include "proto/base/buf.h"

/* Takes the writer's memory over, and leaves the writer empty. The memory counts in
 * `*total` until the slice's last reference goes, which must happen on this thread. With
 * NULL it is an ordinary slice. The writer has grown by itself, and has not failed. */
struct slice shared_bytes_take(struct writer *from, size_t *total);
/* Whether the slice is counted so. */
bool shared_bytes_has(const struct slice *s);
