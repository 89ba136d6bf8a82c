/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/restore.h"

#include "proto/base/check.h"
#include "tools/leat/cli/units.h"

#include <inttypes.h>
#include <string.h>

enum { SECOND_MS = 1000, DAY_MS = 24 * 3600 * 1000 };

/* Nothing deletes records during the restore, and a trim is allowed. */
static const struct backup_setting suspended[] = {
    {"cleanup.policy", "delete", true},
    {"retention.ms", "-1", true},
    {"retention.bytes", "-1", true},
};

enum { SUSPENDED_COUNT = sizeof suspended / sizeof suspended[0] };

static bool restore_setting_is_suspended(const char *key)
{
    for (size_t i = 0; i < SUSPENDED_COUNT; i++)
        if (strcmp(suspended[i].key, key) == 0)
            return true;
    return false;
}

static void restore_settings_set(struct restore_settings *s, const char *key,
                                 const char *value)
{
    Leat__ConfigEntry *e = &s->entries[s->set_count];

    CHECK(s->set_count < sizeof s->set / sizeof s->set[0]);
    leat__config_entry__init(e);
    e->key = (char *)key;
    e->value = (char *)value;
    s->set[s->set_count++] = e;
}

void restore_settings_initial(struct restore_settings *s, const struct target_topic *t,
                              const char *started_ms)
{
    s->set_count = s->unset_count = 0;
    snprintf(s->min_in_sync, sizeof s->min_in_sync, "%" PRId32, t->replication);
    for (size_t i = 0; i < t->source->setting_count; i++) {
        const struct backup_setting *from = &t->source->settings[i];
        int64_t count;

        if (!from->is_own || strcmp(from->key, RESTORE_MARKER) == 0 ||
            (started_ms != NULL && restore_setting_is_suspended(from->key)))
            continue;
        if (strcmp(from->key, "min.insync.replicas") == 0 &&
            parse_number(from->value, t->replication + INT64_C(1), INT64_MAX, &count))
            restore_settings_set(s, from->key, s->min_in_sync);
        else
            restore_settings_set(s, from->key, from->value);
    }
    if (started_ms == NULL)
        return;
    for (size_t i = 0; i < SUSPENDED_COUNT; i++)
        restore_settings_set(s, suspended[i].key, suspended[i].value);
    restore_settings_set(s, RESTORE_MARKER, started_ms);
}

static bool restore_setting_is_default(const Leat__DescribeConfigResponse *target,
                                       const struct backup_setting *s)
{
    for (size_t i = 0; i < target->n_entries; i++)
        if (strcmp(target->entries[i]->key, s->key) == 0)
            return strcmp(target->entries[i]->default_value, s->value) == 0;
    return false;
}

/* If retention.ms would delete restored records at once: the age of the oldest ones plus
 * a margin, which is retention.ms itself but a day at most. */
static void restore_raise_retention(struct restore_settings *s,
                                    const struct backup_topic *t, int64_t now_ms)
{
    const struct backup_setting *policy = backup_topic_setting(t, "cleanup.policy");
    const struct backup_setting *retention = backup_topic_setting(t, "retention.ms");
    int64_t ms;

    if (now_ms < 0 || t->oldest_ms < 0 || retention == NULL ||
        (policy != NULL && strstr(policy->value, "delete") == NULL) ||
        !parse_duration(retention->value, &ms) || ms < 0 || now_ms - t->oldest_ms <= ms)
        return;
    ms = now_ms - t->oldest_ms + (ms < DAY_MS ? ms : DAY_MS);
    if (ms >= 7 * (int64_t)DAY_MS)
        snprintf(s->retention, sizeof s->retention, "%" PRId64 "d", ms / DAY_MS + 1);
    else
        snprintf(s->retention, sizeof s->retention, "%" PRId64 "s", ms / SECOND_MS + 1);
}

/* The source's default applies as far as the replicas allow, and never lowers the
 * target's. */
static void restore_raise_min_in_sync(struct restore_settings *s,
                                      const struct target_topic *t,
                                      const Leat__DescribeConfigResponse *target,
                                      const struct backup_setting *from)
{
    int64_t wanted, now;

    if (!parse_number(from->value, 1, INT32_MAX, &wanted))
        return;
    if (wanted > t->replication)
        wanted = t->replication;
    for (size_t i = 0; i < target->n_entries; i++)
        if (strcmp(target->entries[i]->key, from->key) == 0 &&
            parse_number(target->entries[i]->value, 0, INT32_MAX, &now) && now >= wanted)
            return;
    snprintf(s->min_in_sync, sizeof s->min_in_sync, "%" PRId32, (int32_t)wanted);
    restore_settings_set(s, from->key, s->min_in_sync);
}

void restore_settings_final(struct restore_settings *s, const struct target_topic *t,
                            const Leat__DescribeConfigResponse *target, int64_t now_ms)
{
    s->set_count = s->unset_count = 0;
    s->retention[0] = '\0';
    restore_raise_retention(s, t->source, now_ms);
    for (size_t i = 0; i < t->source->setting_count; i++) {
        const struct backup_setting *from = &t->source->settings[i];

        if (s->retention[0] != '\0' && strcmp(from->key, "retention.ms") == 0)
            restore_settings_set(s, from->key, s->retention);
        else if (!from->is_own && strcmp(from->key, "min.insync.replicas") == 0)
            restore_raise_min_in_sync(s, t, target, from);
        else if (from->is_own ? restore_setting_is_suspended(from->key)
                              : !restore_setting_is_default(target, from))
            restore_settings_set(s, from->key, from->value);
    }
    for (size_t i = 0; i < SUSPENDED_COUNT; i++) {
        size_t at = 0;

        while (at < s->set_count && strcmp(s->set[at]->key, suspended[i].key) != 0)
            at++;
        if (at == s->set_count)
            s->unset[s->unset_count++] = (char *)suspended[i].key;
    }
    s->unset[s->unset_count++] = RESTORE_MARKER;
}
