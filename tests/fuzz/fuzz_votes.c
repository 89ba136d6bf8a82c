/* SPDX-License-Identifier: Apache-2.0
 *
 * The file that says whom this node gave its vote: any two slots, whole ones among them,
 * on a disk as it is found at the start. What was read can be written and read again. */
#include "broker/core/quorum/vote_file.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/simdisk.h"

#include <string.h>

enum { AT_BODY = 8, BODY = 32 };

static bool written;

static void on_written(struct vote_file *f, enum status status)
{
    (void)f;
    CHECK(!status);
    written = true;
}

static enum status open_file(struct vote_file *f, struct disk *d,
                             struct raft_state *state)
{
    return vote_file_open(f, d, state, true);
}

/* The input is the beginnings of both slots. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct simdisk_options options = {.seed = 1, .patience = 1};
    uint8_t slots[2 * VOTE_SLOT] = {0};
    struct simdisk *s = simdisk_new(&options);
    struct disk *d = simdisk_disk(s);
    struct raft_state state = {0}, again = {0};
    struct vote_file f = {0};

    for (size_t i = 0; i < 2; i++) {
        uint8_t *slot = slots + i * VOTE_SLOT;
        const size_t len = i ? size - size / 2 : size / 2;

        memcpy(slot, data + i * (size / 2), len < VOTE_SLOT ? len : VOTE_SLOT);
        store_u32(slot + 4, crc32c(0, slot + AT_BODY, BODY));
    }
    CHECK(!disk_replace(d, ".", "quorum-state", slots, sizeof slots));
    if (open_file(&f, d, &state) == STATUS_OK) {
        written = false;
        vote_file_write(&f, &state, on_written);
        while (!written)
            disk_poll(d, true);
        vote_file_close(&f);
        CHECK(!open_file(&f, d, &again));
        CHECK(again.epoch == state.epoch && again.voted.node_id == state.voted.node_id);
        vote_file_close(&f);
    }
    simdisk_free(s);
    return 0;
}

/* As the broker writes it, and with a first slot that nothing newer could follow. */
bool fuzz_seed(unsigned n, struct writer *out)
{
    const struct simdisk_options options = {.seed = 1, .patience = 1};
    struct simdisk *s;
    struct raft_state state = {.epoch = 7, .voted = {.node_id = 2, .directory = {{9}}}};
    struct vote_file f = {0};
    const uint8_t *file;
    uint64_t len;

    if (n > 1)
        return false;
    s = simdisk_new(&options);
    CHECK(!open_file(&f, simdisk_disk(s), &state));
    file = simdisk_peek(s, "quorum-state", &len);
    CHECK(len == 2 * VOTE_SLOT);
    write_bytes(out, file, AT_BODY + BODY);
    if (n == 1)
        memset(out->data + AT_BODY, 0xFF, sizeof(uint64_t));
    write_bytes(out, file + VOTE_SLOT, AT_BODY + BODY);
    vote_file_close(&f);
    simdisk_free(s);
    return true;
}
