/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/problems.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/rpc/optional_id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const struct problem_row problem_rows[PROBLEM_KINDS] = {
#define PROBLEM(id, name, severity, sentence, advice) \
    [PROBLEM_##id] = {name, sentence, advice, SEVERITY_##severity},
#include "broker/core/shard/problems.def"
#undef PROBLEM
};

const char *problem_severity_name(enum problem_severity severity)
{
    static const char *const names[] = {
        [SEVERITY_WARNING] = "warning",
        [SEVERITY_DEGRADED] = "degraded",
        [SEVERITY_UNAVAILABLE] = "unavailable",
    };

    return names[severity];
}

const char *problem_expand(const char *text, int32_t node_id,
                           char out[static PROBLEM_TEXT])
{
    struct writer w = writer_fixed(out, PROBLEM_TEXT);
    const char *id;

    for (; node_id != 0 && (id = strstr(text, " ID")) != NULL; text = id + strlen(" ID"))
        write_format(&w, "%.*s %d", (int)(id - text), text, optional_id_decode(node_id));
    write_text(&w, text);
    write_u8(&w, 0);
    CHECK(!writer_status(&w)); /* rows have 200 characters at most (words.py) */
    return out;
}

void problems_release(struct problems *p)
{
    struct problem *problem;

    for (size_t kind = 0; kind < PROBLEM_KINDS; kind++) {
        for (size_t i = 0; (problem = map_next(&p->by_kind[kind], &i)) != NULL;)
            free(problem);
        map_release(&p->by_kind[kind]);
    }
}

struct problem *problems_find(const struct problems *p, enum problem_kind kind,
                              const char *place)
{
    return map_get(&p->by_kind[kind], bytes_of(place));
}

bool problems_add(struct problems *p, const struct problem *problem)
{
    struct problem *kept;

    if (problems_find(p, problem->kind, problem->place) != NULL)
        return false;
    kept = must_alloc(sizeof *kept);
    *kept = *problem;
    CHECK(map_put(&p->by_kind[kept->kind], bytes_of(kept->place), kept));
    return true;
}

bool problems_remove(struct problems *p, enum problem_kind kind, const char *place,
                     struct problem *was)
{
    struct problem *found = map_remove(&p->by_kind[kind], bytes_of(place));

    if (found == NULL)
        return false;
    *was = *found;
    free(found);
    return true;
}

/* The kinds take turns, so that thousands of one kind cannot displace another. */
struct problem_list problems_list(const struct problems *p)
{
    size_t all = 0, count, at[PROBLEM_KINDS] = {0};
    struct problem_list list;

    for (size_t kind = 0; kind < PROBLEM_KINDS; kind++)
        all += p->by_kind[kind].count;
    count = all < PROBLEMS_TOLD ? all : PROBLEMS_TOLD;
    list = (struct problem_list){.rows = must_alloc(count * sizeof *list.rows + 1),
                                 .unlisted = all - count};
    for (size_t kind = 0; list.count < count; kind = (kind + 1) % PROBLEM_KINDS) {
        const struct problem *next = map_next(&p->by_kind[kind], &at[kind]);

        if (next != NULL)
            list.rows[list.count++] = *next;
    }
    return list;
}

void problem_list_release(struct problem_list *list)
{
    free(list->rows);
    *list = (struct problem_list){0};
}
