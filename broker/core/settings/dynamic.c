/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/dynamic.h"

#include "broker/core/settings/replace_file.h"
#include "proto/base/check.h"
#include "proto/base/conf.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum { FILE_MAX = 1024 * 1024 }; /* the releases read no more */

static const char path[] = "dynamic.conf";
static const char path_new[] = "dynamic.conf.tmp";

struct dynamic {
    struct disk *disk;
    struct config *config;
    TAILQ_HEAD(dynamic_changes, dynamic_change)
    waiting; /* the first one is being written */
    bool writing;
    struct replace_file replace;
    struct writer text;
};

static void dynamic_on_written(struct replace_file *r, enum status status)
{
    struct dynamic *d = container_of(r, struct dynamic, replace);
    struct dynamic_change *c = TAILQ_FIRST(&d->waiting);

    TAILQ_REMOVE(&d->waiting, c, link);
    d->writing = false;
    writer_release(&d->text);
    if (!status)
        CHECK(!c->apply(c, d->config)); /* its copy took the same change */
    c->done(c, status);
}

static void add(struct writer *out, const char *name, const char *value)
{
    write_text(out, name);
    write_text(out, " = ");
    CHECK(conf_write_value(out, bytes_of(value))); /* whoever set it has seen to that */
    write_text(out, "\n");
}

static const char *value_of(const struct config *config, enum config_key key,
                            char out[static 160])
{
    if (unit_is_text(config_row(key)->quantity.unit))
        return config_text(config, key);
    config_format(config, key, out, 160);
    return out;
}

static void describe(const struct config *config, struct writer *out)
{
    write_text(out,
               "# Written by the broker: settings that were changed while it ran.\n");
    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        char value[160];

        if (config->values[i].origin != CONFIG_FROM_DYNAMIC)
            continue;
        add(out, config_row((enum config_key)i)->name,
            value_of(config, (enum config_key)i, value));
    }
    for (unsigned i = 0; i < TOPIC_KEY_COUNT; i++) {
        char value[160];

        if (config->topic_origins[i] != CONFIG_FROM_DYNAMIC)
            continue;
        topic_config_format((enum topic_key)i, config->topic_defaults.value[i], value,
                            sizeof value);
        add(out, topic_key_row((enum topic_key)i)->name, value);
    }
}

void dynamic_turn(struct dynamic *d)
{
    struct dynamic_change *c;

    while (!d->writing && (c = TAILQ_FIRST(&d->waiting)) != NULL) {
        struct config copy;
        enum status st;

        config_init(&copy);
        config_copy(&copy, d->config);
        d->text = writer_growing();
        st = c->apply(c, &copy);
        if (!st) {
            describe(&copy, &d->text);
            st = d->text.len > FILE_MAX ? STATUS_TOO_MANY : writer_status(&d->text);
        }
        if (st) {
            writer_release(&d->text);
            TAILQ_REMOVE(&d->waiting, c, link);
            c->done(c, st);
        } else {
            d->writing = true;
            d->replace.content = (struct bytes){d->text.data, d->text.len};
            replace_file_start(&d->replace);
        }
        config_release(&copy);
    }
}

void dynamic_submit(struct dynamic *d, struct dynamic_change *c)
{
    TAILQ_INSERT_TAIL(&d->waiting, c, link);
}

enum status dynamic_open(struct dynamic **out, struct disk *disk, struct config *config,
                         char why[static 256])
{
    struct dynamic *d;
    uint8_t *data;
    size_t len;
    char reason[160];
    enum status st = disk_read_all(disk, path, SIZE_MAX, &data, &len);

    if (!st) {
        st = config_parse(config, (struct bytes){data, len}, CONFIG_FROM_DYNAMIC, reason);
        free(data);
        if (st) {
            snprintf(why, 256, "%s: %s", path, reason);
            return st;
        }
    } else if (st != STATUS_NOT_FOUND) {
        snprintf(why, 256, "%s cannot be read: %s", path, status_text(st));
        return st;
    }
    d = must_zalloc(sizeof *d);
    d->disk = disk;
    d->config = config;
    d->replace = (struct replace_file){.disk = disk,
                                       .path = path,
                                       .temporary_path = path_new,
                                       .done = dynamic_on_written};
    TAILQ_INIT(&d->waiting);
    *out = d;
    return STATUS_OK;
}

void dynamic_stop(struct dynamic *d)
{
    struct dynamic_change *first = d->writing ? TAILQ_FIRST(&d->waiting) : NULL;
    struct dynamic_change *c;

    while ((c = TAILQ_LAST(&d->waiting, dynamic_changes)) != first) {
        TAILQ_REMOVE(&d->waiting, c, link);
        c->done(c, STATUS_SHUTTING_DOWN);
    }
}

void dynamic_close(struct dynamic *d)
{
    while (d->writing)
        disk_poll(d->disk, true);
    free(d);
}
