/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/schema_walk.h"

#include "proto/base/check.h"
#include "proto/json/json_out.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

bool walk_fail(struct schema_walk *w, const char *format, ...)
{
    size_t len = 0;
    va_list args;

    if (w->has_failed)
        return false;
    w->has_failed = true;
    if (w->field.len > 0)
        len =
            (size_t)snprintf(w->why, SCHEMA_WHY, "field '%.*s': ", WALK_SHOWN(w->field));
    va_start(args, format);
    (void)vsnprintf(w->why + len, SCHEMA_WHY - len, format, args);
    va_end(args);
    return false;
}

bool walk_fail_expecting(struct schema_walk *w, const char *what, struct bytes value)
{
    return walk_fail(w, "expected %s, found %.*s", what, WALK_SHOWN(value));
}

bool walk_enter(struct schema_walk *w)
{
    if (w->depth == SCHEMA_DEPTH_MAX) {
        w->is_exhausted = true;
        return walk_fail(w, "it is nested deeper than %d levels", SCHEMA_DEPTH_MAX);
    }
    w->depth++;
    return true;
}

bool walk_has_room(struct schema_walk *w, size_t bytes)
{
    if (w->out->len <= w->out_end && bytes <= w->out_end - w->out->len && !w->out->failed)
        return true;
    w->is_exhausted = true;
    return walk_fail(w, "the result is larger than %zu bytes", w->out_max);
}

bool walk_spend(struct schema_walk *w, size_t work)
{
    if (work < w->work_left) {
        w->work_left -= work + 1;
        return true;
    }
    w->is_exhausted = true;
    w->has_failed = false; /* a branch's failure is not the cause */
    return walk_fail(w, "it takes too many steps, as with unions of similar records");
}

bool walk_push_zeros(struct schema_walk *w, size_t bytes)
{
    uint8_t *room =
        w->stack.len + bytes <= w->out_max ? write_reserve(&w->stack, bytes) : NULL;

    if (room != NULL) {
        memset(room, 0, bytes);
        return true;
    }
    w->is_exhausted = true;
    return walk_fail(w, "it has too many fields");
}

static bool walk_may_alloc(struct schema_walk *w, const struct schema *s, size_t size)
{
    return s->arena.used + size <= SCHEMA_MEMORY_MAX ||
           walk_fail(w, "the schema takes more than %d MiB", SCHEMA_MEMORY_MAX >> 20);
}

void *walk_alloc(struct schema_walk *w, struct schema *s, size_t size)
{
    void *memory;

    walk_may_alloc(w, s, size);
    memory = arena_zalloc(&s->arena, size + 1);
    CHECK(memory != NULL);
    return memory;
}

void *walk_alloc_array(struct schema_walk *w, struct schema *s, size_t *count,
                       size_t size)
{
    if (!walk_may_alloc(w, s, *count * size))
        *count = 0;
    return walk_alloc(w, s, *count * size);
}

struct bytes walk_full_name(struct schema_walk *w, struct schema *s, struct bytes scope,
                            struct bytes name)
{
    const size_t len = scope.len + (scope.len > 0) + name.len;
    uint8_t *text;

    if (len > SCHEMA_NAME_MAX) {
        walk_fail(w, "a name is longer than %d bytes", SCHEMA_NAME_MAX);
        return bytes_of("");
    }
    text = walk_alloc(w, s, len);
    if (scope.len > 0) {
        memcpy(text, scope.data, scope.len);
        text[scope.len] = '.';
    }
    if (name.len > 0)
        memcpy(text + len - name.len, name.data, name.len);
    return (struct bytes){text, len};
}

struct bytes walk_label(struct schema_walk *w, struct schema *s, struct bytes name)
{
    struct writer label = writer_growing();
    struct bytes copy;

    json_put_bytes(&label, NULL, name.len > 0 ? name : bytes_of(""));
    write_u8(&label, ':');
    CHECK(!label.failed);
    copy = walk_full_name(w, s, (struct bytes){0}, (struct bytes){label.data, label.len});
    writer_release(&label);
    return copy;
}
