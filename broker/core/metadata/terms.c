/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/terms.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(TERMS_MAX, 256, 8);

void terms_release(struct terms *t)
{
    free(t->list);
    *t = (struct terms){0};
}

void terms_copy(struct terms *to, const struct terms *from)
{
    terms_release(to);
    for (size_t i = 0; i < from->count; i++)
        terms_append(to, from->list[i]);
    to->founding_token = from->founding_token;
}

void terms_append(struct terms *t, struct term term)
{
    while (t->count > 0 && t->list[t->count - 1].epoch >= term.epoch)
        t->count--;
    if (t->count >= TERMS_MAX)
        memmove(t->list, t->list + 1, --t->count * sizeof *t->list);
    t->list = must_realloc(t->list, (t->count + 1) * sizeof *t->list);
    t->list[t->count++] = term;
    if (term.offset == 0)
        t->founding_token = term.token;
}

void terms_truncate(struct terms *t, int64_t offset)
{
    CHECK(offset >= 0);
    while (t->count > 0 && t->list[t->count - 1].offset >= offset)
        t->count--;
    if (offset == 0)
        t->founding_token = 0;
}

const struct term *terms_at(const struct terms *t, int64_t offset)
{
    for (size_t i = t->count; i-- > 0;)
        if (t->list[i].offset <= offset)
            return &t->list[i];
    return NULL;
}

const struct term *terms_find(const struct terms *t, int32_t epoch)
{
    for (size_t i = t->count; i-- > 0;)
        if (t->list[i].epoch == epoch)
            return &t->list[i];
    return NULL;
}

bool terms_lack(const struct terms *t, int64_t log_end, int32_t epoch, uint64_t token,
                int64_t end)
{
    const struct term *term = terms_find(t, epoch);
    int64_t term_end;

    if (term == NULL)
        return t->count > 0 && (t->list[0].epoch < epoch || t->list[0].offset == 0);
    term_end = term == &t->list[t->count - 1] ? log_end : term[1].offset;
    return tokens_differ(term->token, token) || (term_end >= 0 && end > term_end);
}
