/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/simdisk_content.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct content_page {
    uint64_t refs;
    uint8_t data[CONTENT_PAGE];
};

static const uint8_t zeros[CONTENT_PAGE];

static struct content_page *content_page_at(const struct content *c, uint64_t position)
{
    const uint64_t number = position / CONTENT_PAGE;

    return number >= c->first && number - c->first < c->count
               ? c->pages[number - c->first]
               : NULL;
}

static const uint8_t *content_bytes_at(const struct content *c, uint64_t position)
{
    const struct content_page *page = content_page_at(c, position);

    return (page != NULL ? page->data : zeros) + position % CONTENT_PAGE;
}

/* How many of `len` bytes lie in the page that holds `position`. */
static uint64_t content_step(uint64_t position, uint64_t len)
{
    const uint64_t room = CONTENT_PAGE - position % CONTENT_PAGE;

    return len < room ? len : room;
}

static void content_set_page(struct content *c, uint64_t position,
                             struct content_page *page)
{
    const uint64_t index = position / CONTENT_PAGE - c->first;
    struct content_page *old = content_page_at(c, position);

    CHECK(position / CONTENT_PAGE >= c->first);
    if (page == old)
        return;
    if (index >= c->count) {
        const uint64_t count = 2 * index + 1;

        c->pages = (struct content_page **)must_realloc((void *)c->pages,
                                                        count * sizeof *c->pages);
        while (c->count < count)
            c->pages[c->count++] = NULL;
    }
    if (page != NULL)
        page->refs++;
    if (old != NULL && --old->refs == 0)
        free(old);
    c->pages[index] = page;
}

static void content_write_in_page(struct content *c, uint64_t position,
                                  const uint8_t *from, uint64_t len)
{
    struct content_page *page = content_page_at(c, position);

    if (memcmp(content_bytes_at(c, position), from, len) == 0)
        return;
    if (page == NULL || page->refs > 1) {
        const uint8_t *old = page != NULL ? page->data : zeros;

        page = must_alloc(sizeof *page);
        page->refs = 0;
        if (len < CONTENT_PAGE)
            memcpy(page->data, old, CONTENT_PAGE);
        content_set_page(c, position, page);
    }
    memcpy(page->data + position % CONTENT_PAGE, from, len);
}

void content_resize(struct content *c, uint64_t len)
{
    const uint64_t end = (c->first + c->count) * CONTENT_PAGE;
    uint64_t at = len > c->first * CONTENT_PAGE ? len : c->first * CONTENT_PAGE;

    for (; at < c->len && at < end; at += content_step(at, CONTENT_PAGE))
        if (at % CONTENT_PAGE == 0)
            content_set_page(c, at, NULL);
        else
            content_write_in_page(c, at, zeros, content_step(at, CONTENT_PAGE));
    c->len = len;
}

void content_release(struct content *c)
{
    content_resize(c, 0);
    free((void *)c->pages);
    *c = (struct content){0};
}

void content_read(const struct content *c, uint64_t position, void *to, uint64_t len)
{
    for (uint64_t done = 0, n; done < len; done += n) {
        n = content_step(position + done, len - done);
        memcpy((uint8_t *)to + done, content_bytes_at(c, position + done), n);
    }
}

bool content_equals(const struct content *c, uint64_t position, const void *bytes,
                    uint64_t len)
{
    for (uint64_t done = 0, n; done < len; done += n) {
        n = content_step(position + done, len - done);
        if (memcmp((const uint8_t *)bytes + done, content_bytes_at(c, position + done),
                   n) != 0)
            return false;
    }
    return true;
}

void content_write(struct content *c, uint64_t position, const void *from, uint64_t len)
{
    for (uint64_t done = 0, n; done < len; done += n) {
        n = content_step(position + done, len - done);
        content_write_in_page(c, position + done, (const uint8_t *)from + done, n);
    }
    if (position + len > c->len)
        c->len = position + len;
}

void content_copy(struct content *c, const struct content *from, uint64_t position,
                  uint64_t len)
{
    for (uint64_t at = position, n; at < position + len; at += n) {
        n = content_step(at, position + len - at);
        if (n == CONTENT_PAGE)
            content_set_page(c, at, content_page_at(from, at));
        else
            content_write_in_page(c, at, content_bytes_at(from, at), n);
    }
    if (position + len > c->len)
        c->len = position + len;
}
