/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/thresholds.h"

#include "proto/base/check.h"
#include "proto/base/prng.h"
#include "proto/base/siphash.h"
#include "proto/base/threshold.h"

#include <string.h>

/* A test program may link no file that has a threshold. */
#pragma weak __start_leat_thresholds
#pragma weak __stop_leat_thresholds

typedef const struct threshold *const *threshold_row;

/* The path from the root of the tree, wherever the build directory is. */
static const char *threshold_file(const struct threshold *t)
{
    const char *core = strstr(t->file, "broker/core/");
    const char *storage = strstr(t->file, "storage/");

    CHECK(core != NULL || storage != NULL);
    return core != NULL ? core : storage;
}

static uint64_t threshold_hash(uint64_t seed, const char *text)
{
    return siphash(seed, 0, (struct bytes){(const uint8_t *)text, strlen(text)}).low;
}

/* The file's name and its module: "storage/log.c", "broker/core/group/idle.c". A move
 * between the folders of a module then changes no seed. */
static uint64_t threshold_hash_file(uint64_t seed, const char *file)
{
    const char *module = file[0] == 'b' ? file + strlen("broker/core/") : file;
    char name[128];

    snprintf(name, sizeof name, "%.*s%s", (int)(strchr(module, '/') - file), file,
             strrchr(file, '/'));
    return threshold_hash(seed, name);
}

static uint32_t threshold_draw(const struct threshold *t, uint64_t seed)
{
    static const unsigned percent_lowered[] = {10, 50, 90};
    unsigned halvings_max = 0;
    struct prng p;

    prng_init(&p, threshold_hash(threshold_hash_file(seed, threshold_file(t)), t->name));
    CHECK(t->least > 0 && t->least <= t->value);
    while ((t->value >> halvings_max) / 2 >= t->least)
        halvings_max++;
    if (seed == 0 || prng_below(&p, 100) >= percent_lowered[seed % 3])
        return t->value;
    /* Small loads cross only the smallest values, so these are drawn most often. */
    if (prng_below(&p, 2) == 0)
        return t->value >> halvings_max;
    return t->value >> prng_below(&p, halvings_max + 1);
}

void thresholds_draw(uint64_t seed)
{
    for (threshold_row row = __start_leat_thresholds; row < __stop_leat_thresholds; row++)
        *(*row)->current = threshold_draw(*row, seed);
}

static const struct threshold *threshold_find(const char *file, const char *name)
{
    const struct threshold *found = NULL;

    for (threshold_row row = __start_leat_thresholds; row < __stop_leat_thresholds; row++)
        if (strcmp((*row)->name, name) == 0 && strcmp(threshold_file(*row), file) == 0)
            found = *row;
    CHECK(found != NULL);
    return found;
}

uint32_t thresholds_get(const char *file, const char *name)
{
    return *threshold_find(file, name)->current;
}

void thresholds_set(const char *file, const char *name, uint32_t value)
{
    const struct threshold *found = threshold_find(file, name);

    CHECK(value >= found->least && value <= found->value);
    *found->current = value;
}

void thresholds_print(FILE *to)
{
    for (threshold_row row = __start_leat_thresholds; row < __stop_leat_thresholds; row++)
        if (*(*row)->current != (*row)->value)
            fprintf(to, "%s: %s = %u, not %u\n", threshold_file(*row), (*row)->name,
                    *(*row)->current, (*row)->value);
}
