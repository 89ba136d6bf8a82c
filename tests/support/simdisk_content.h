/* SPDX-License-Identifier: Apache-2.0
 *
 * The bytes of a simulated file, in pages that are shared until one owner changes them.
 * A file's current bytes, its durable bytes, its unsynced writes and its page cache are
 * each a content, and mostly share their pages. Pages of zeros take no memory. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { CONTENT_PAGE = 4096 };

struct content_page;

/* All zeros is an empty content. */
struct content {
    uint64_t len;
    uint64_t first; /* number of pages[0]; nothing before that page may be written */
    uint64_t count;
    struct content_page **pages; /* NULL, or beyond `count`: zeros */
};

void content_release(struct content *c);
/* Bytes that are added are zeros. */
void content_resize(struct content *c, uint64_t len);
/* Bytes beyond the end read as zeros. */
void content_read(const struct content *c, uint64_t position, void *to, uint64_t len);
bool content_equals(const struct content *c, uint64_t position, const void *bytes,
                    uint64_t len);
/* Both extend the content if the range ends beyond it. */
void content_write(struct content *c, uint64_t position, const void *from, uint64_t len);
void content_copy(struct content *c, const struct content *from, uint64_t position,
                  uint64_t len);
