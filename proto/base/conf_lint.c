/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/conf_lint.h"

#include "proto/base/conf.h"
#include "proto/base/map.h"

#include <stdio.h>
#include <string.h>

enum { KEY_SHOWN = 64 };

struct lint {
    struct conf file;
    struct bytes section;
    struct map keys; /* of this section; a set, the values mean nothing */
    unsigned warnings;
    conf_lint_fn *warn;
    void *ctx;
};

static bool conf_lint_has_prefix(struct bytes value, size_t at, const char *prefix)
{
    const size_t len = strlen(prefix);

    return value.len - at >= len && memcmp(value.data + at, prefix, len) == 0;
}

/* Semicolons also separate principals: "User:a ; User:b". */
static bool conf_lint_has_comment(const struct conf *file)
{
    const struct bytes value = file->value;

    if (value.data != file->verbatim.data) /* quoted */
        return false;
    for (size_t at = 0; at < value.len; at++) {
        if (at > 0 && value.data[at - 1] != ' ' && value.data[at - 1] != '\t')
            continue;
        if (at > 0 && conf_lint_has_prefix(value, at, "//"))
            return true;
        if (value.data[at] == ';' && !conf_lint_has_prefix(value, at, ";User:") &&
            !conf_lint_has_prefix(value, at, "; User:"))
            return true;
    }
    return false;
}

static void conf_lint_warn(struct lint *l, const char *problem)
{
    const struct bytes key = l->file.name;
    char text[256];

    if (l->warnings == CONF_LINT_WARNINGS_MAX)
        return;
    l->warnings++;
    snprintf(text, sizeof text, "line %u: %.*s %s", l->file.line,
             (int)(key.len < KEY_SHOWN ? key.len : KEY_SHOWN), (const char *)key.data,
             problem);
    l->warn(l->ctx, l->section, text);
}

static void conf_lint_setting(struct lint *l)
{
    if (map_get(&l->keys, l->file.name) != NULL)
        conf_lint_warn(l, "is set more than once, and only one value counts: remove the "
                          "other lines");
    else
        map_put(&l->keys, l->file.name, l);
    if (conf_lint_has_comment(&l->file))
        conf_lint_warn(l, "has ';' or '//' and all that follows in its value: begin a "
                          "comment with '#', or put the value in quotes");
}

void conf_lint(struct bytes file, conf_lint_fn *warn, void *ctx)
{
    struct lint l = {
        .file = conf_of(file), .section = bytes_of(""), .warn = warn, .ctx = ctx};
    enum conf_kind kind;

    map_init(&l.keys);
    while ((kind = conf_next(&l.file)) == CONF_SECTION || kind == CONF_SETTING) {
        if (kind == CONF_SETTING) {
            conf_lint_setting(&l);
            continue;
        }
        l.section = l.file.name;
        map_release(&l.keys);
        map_init(&l.keys);
    }
    map_release(&l.keys);
}
