/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/topic/settings.h"

#include "tools/leat/cli/command.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/words.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void settings_init(struct settings *s)
{
    s->count = 0;
}

void settings_release(struct settings *s)
{
    for (size_t n = 0; n < s->count; n++) {
        free((char *)s->list[n].key);
        free((char *)s->list[n].value);
    }
    s->count = 0;
}

static bool add(struct settings *s, const char *key, size_t len, const char *value)
{
    leat_setting *setting = &s->list[s->count];

    if (len == 0 || s->count == sizeof s->list / sizeof s->list[0])
        return false;
    setting->key = strndup(key, len);
    setting->value = value != NULL ? strdup(value) : NULL;
    s->count++;
    return setting->key != NULL && (value == NULL || setting->value != NULL);
}

bool settings_add(struct settings *s, const char *pair)
{
    const char *equals = strchr(pair, '=');

    return equals != NULL && add(s, pair, (size_t)(equals - pair), equals + 1);
}

bool settings_add_unset(struct settings *s, const char *key)
{
    return add(s, key, strlen(key), NULL);
}

void settings_print(const struct output *o, const leat_reply *reply, const char *glob,
                    bool changed)
{
    static const struct column columns[] = {
        {"key", COLUMN_TEXT},    {"value", COLUMN_TEXT}, {"default", COLUMN_TEXT},
        {"origin", COLUMN_TEXT}, {"text", COLUMN_TEXT},
    };
    struct table *t = table_new(o, columns, 5);
    const leat_config_row *row;

    for (size_t at = 0; (row = leat_reply_config(reply, at)) != NULL; at++) {
        if (glob != NULL && fnmatch(glob, row->key, 0) != 0)
            continue;
        if (changed && strcmp(row->origin, "default") == 0)
            continue;
        table_text(t, row->key);
        table_text(t, row->value);
        table_text(t, row->fallback);
        table_text(t, row->origin);
        table_text(t, row->text);
    }
    table_print(t, changed ? "everything is at its default" : "no setting matches");
}

bool settings_has(const leat_reply *reply, const char *key)
{
    const leat_config_row *row;

    for (size_t at = 0; (row = leat_reply_config(reply, at)) != NULL; at++)
        if (strcmp(row->key, key) == 0)
            return true;
    return false;
}

int settings_print_one(const struct output *o, const leat_reply *reply, const char *key)
{
    static const struct column columns[] = {
        {"key", COLUMN_TEXT},     {"value", COLUMN_TEXT}, {"default", COLUMN_TEXT},
        {"origin", COLUMN_TEXT},  {"type", COLUMN_TEXT},  {"range", COLUMN_TEXT},
        {"dynamic", COLUMN_BOOL}, {"text", COLUMN_TEXT},
    };
    const leat_config_row *row;
    const char *here;

    for (size_t at = 0; (row = leat_reply_config(reply, at)) != NULL; at++) {
        struct table *t;

        if (strcmp(row->key, key) != 0)
            continue;
        if (o->format == OUTPUT_TEXT) {
            print("%s = %s\n  %s\n  type %s%s%s, default %s, now from: %s\n  %s\n",
                  row->key, row->value, row->text, row->type, row->range[0] ? ", " : "",
                  row->range, row->fallback[0] ? row->fallback : "empty", row->origin,
                  row->dynamic ? "can change while running" : "a change needs a restart");
            return EXIT_DONE;
        }
        t = table_new(o, columns, 8);
        table_text(t, row->key);
        table_text(t, row->value);
        table_text(t, row->fallback);
        table_text(t, row->origin);
        table_text(t, row->type);
        table_text(t, row->range);
        table_number(t, row->dynamic);
        table_text(t, row->text);
        table_print(t, NULL);
        return EXIT_DONE;
    }
    here = word_here(WORD_SETTING, key, strlen(key));
    return fail(o, EXIT_NOT_FOUND, "there is no setting '%s'%s%s", key,
                here ? "; here: " : "", here ? here : "");
}

int64_t settings_retention_ms(struct invocation *i, const char *topic)
{
    const leat_config_row *row;
    bool deletes = true;
    int64_t ms = -1;
    leat_reply *reply;
    leat_error error;

    if (leat_config_describe(session_client(i->session), LEAT_TOPIC, topic, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return -1;
    for (size_t at = 0; (row = leat_reply_config(reply, at)) != NULL; at++) {
        if (strcmp(row->key, "cleanup.policy") == 0)
            deletes = strstr(row->value, "delete") != NULL;
        else if (strcmp(row->key, "retention.ms") == 0 &&
                 !parse_duration(row->value, &ms))
            ms = -1;
    }
    leat_reply_free(reply);
    return deletes && ms > 0 ? ms : -1;
}
