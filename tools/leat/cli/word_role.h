/* SPDX-License-Identifier: Apache-2.0
 *
 * What one word of an unfinished command line stands for, according to the command
 * table. Pure; mistakes elsewhere on the line are ignored. */
#pragma once

#include "tools/leat/cli/command.h"

enum word_kind {
    ROLE_NOTHING,
    ROLE_NOUN,
    ROLE_VERB,   /* of `noun` */
    ROLE_FLAG,   /* of `command`, or a global one */
    ROLE_CHOICE, /* one of `choices` */
    ROLE_FILE,
    ROLE_TOPIC,
    ROLE_PARTITION, /* TOPIC/P */
    ROLE_GROUP,
    ROLE_USER,
    ROLE_TRANSACTION,
    ROLE_MQTT_CLIENT,
    ROLE_RESOURCE, /* of an ACL */
};

struct word_role {
    enum word_kind kind;
    const char *noun;              /* NULL: none was typed */
    const struct command *command; /* NULL: not known yet */
    char choices[64];              /* "text|json|tsv" */
    size_t flag_len;               /* the word begins with its flag: "--group=" or "-g" */
    bool allows_dash; /* a value that begins with '-' is not taken for a flag here */
};

/* The role of words[current]; `words` are without the program's name. The global flags
 * with values that the other words give are added to `line`, and point into `words`. */
struct word_role word_role_find(const struct grammar *g, char *const *words, size_t count,
                                size_t current, struct invocation *line);
