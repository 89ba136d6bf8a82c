/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/shard_recover.h"

#include "broker/io/datadir/spare.h"
#include "broker/io/sys/log_sink.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static void shard_on_cleanup(void *ctx, const struct cleanup *c)
{
    char text[CLEANUP_TEXT];

    cleanup_format(c, text);
    if (cleanup_warns(c))
        SAY(WARN, "recovery.cut", text, TEXT("path", c->path), NUM("bytes", c->bytes));
    else
        SAY(INFO, "recovery.cleanup", text, TEXT("path", c->path),
            NUM("bytes", c->bytes));
}

/* Even a disk that others have filled to its last byte lets a broker start. */
enum status shard_recover(struct shard *s)
{
    bool spared = spare_use(s->data);
    enum status st = store_recover_observed(
        s->loop.disk, (struct cleanup_observer){shard_on_cleanup, NULL}, &s->recovery,
        s->why);
    size_t len = strlen(s->why);

    if (spared)
        SAY(WARN, "disk.spare_used",
            "the disk is full, and this start has used up the space reserved for it: "
            "free some before the next start",
            TEXT("data", s->data));
    if (st == STATUS_NO_SPACE)
        snprintf(s->why + len, sizeof s->why - len,
                 "; free at least %" PRIu64 " MiB there", (s->recovery.bytes >> 20) + 1);
    return st;
}
