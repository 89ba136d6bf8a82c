/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists of topic names in ascending order, each name once. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct topic_names {
    char **items;
    size_t count;
};

/* Sorts in place and drops repetitions; returns how many remain. */
size_t topic_names_sort(char **names, size_t count);
bool topic_names_equal(struct topic_names a, struct topic_names b);
bool topic_names_have(struct topic_names list, const char *name);

/* A copy of the list and of its names, for topic_names_release. */
struct topic_names topic_names_copy(struct topic_names from);
void topic_names_release(struct topic_names *list);
