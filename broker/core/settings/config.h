/* SPDX-License-Identifier: Apache-2.0
 *
 * The broker's settings, from one table (config.def: name, type, unit, range, default,
 * dynamic?, sentence): the parser of the file, of the environment and of the flags, the
 * describe-config request, --print-config, the reference page and the example file are
 * all read from that table. Precedence: flag, environment (LEAT_ + upper case, '.' as
 * '_'), file, default; what was altered while running beats all of them, first on this
 * broker (kept in the data directory), then for the whole cluster (kept in the metadata).
 * Parsing is pure: reading files and the environment is the shell's business. */
#pragma once

#include "broker/core/settings/choices.h"
#include "broker/core/settings/topic_config.h"

enum config_key {
#define CONFIG(id, name, type, min, max, fallback, dynamic, text) CONFIG_##id,
#include "broker/core/settings/config.def"
#undef CONFIG
    CONFIG_COUNT
};

enum config_origin {
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_FILE,
    CONFIG_FROM_ENVIRONMENT,
    CONFIG_FROM_FLAG,
    CONFIG_FROM_CLUSTER, /* the same for all brokers, kept in the metadata */
    CONFIG_FROM_DYNAMIC,
};

#define CONFIG_HIDDEN "(hidden)"

struct config_value {
    int64_t number;   /* bytes, milliseconds, counts, booleans, index of a choice */
    const char *text; /* strings and lists; lives as long as the settings */
    enum config_origin origin;
};

/* What topics follow on which a key is not set, and who says so. */
struct topic_layer {
    struct topic_config config;
    enum config_origin origins[TOPIC_KEY_COUNT];
};

/* Every shard reads it; dynamic keys may change under the reader (shard 0 alone writes
 * them). What config_text gave stays as it is: a new text lies elsewhere. */
struct config {
    struct config_value values[CONFIG_COUNT];  /* in force */
    struct config_value base[CONFIG_COUNT];    /* without this broker's own changes */
    struct config_value started[CONFIG_COUNT]; /* and without the cluster's */
    /* The same three for what unset topic keys follow. */
    struct topic_config topic_defaults;
    enum config_origin topic_origins[TOPIC_KEY_COUNT];
    struct topic_layer topics_base, topics_started;
    struct listener_value *own; /* of single listeners (listener_config.h) */
    size_t own_count;
    char **texts; /* all that there were, each once */
    size_t text_count;
};

void config_init(struct config *c); /* all defaults */
void config_release(struct config *c);
void config_copy(struct config *to, const struct config *from); /* both initialised */

/* INVALID_CONFIG with a sentence in `why`: unknown key (with the nearest one), a value
 * that does not parse, the range it must be in. A lower origin never replaces a higher
 * one. */
STATUS_MUST_CHECK enum status config_set(struct config *c, struct bytes key,
                                         const char *value, enum config_origin origin,
                                         char why[static 160]);
/* Back to what it was without the dynamic change. INVALID_CONFIG if the key is unknown or
 * not dynamic. */
STATUS_MUST_CHECK enum status config_unset_dynamic(struct config *c, struct bytes key,
                                                   char why[static 160]);
/* The cluster says this for all of its brokers, and nothing else any more. What makes no
 * sense here (another version may have written it) does not count. */
void config_follow_cluster(struct config *c, const struct setting *settings,
                           size_t count);
/* Parse a whole file of `key = value` lines (proto/base/conf.h): stops at the first error
 * and names its line in `why`. */
STATUS_MUST_CHECK enum status config_parse(struct config *c, struct bytes text,
                                           enum config_origin origin,
                                           char why[static 160]);

int64_t config_number(const struct config *c, enum config_key key);
const char *config_text(const struct config *c, enum config_key key);
/* The value without changes of this origin, CLUSTER or DYNAMIC, and of higher ones. */
int64_t config_fallback_number(const struct config *c, enum config_key key,
                               enum config_origin origin);
/* The setting turns ACLs on or off, so it changes only when a request names it. */
bool config_governs_acls(const char *name);

struct config_row {
    const char *name;
    struct quantity quantity; /* type, range, alternatives */
    const char *fallback;     /* as a user would write it */
    const char *text;
    bool dynamic;
};

const struct config_row *config_row(enum config_key key);
/* Whether this value of a text setting must not be shown: the setting is a SECRET, or a
 * private key was pasted into one for certificates. */
bool config_is_secret(enum config_key key, const char *text);
/* For people: of a secret that is set, CONFIG_HIDDEN. */
void config_format(const struct config *c, enum config_key key, char *out, size_t size);
const char *config_origin_name(enum config_origin origin);
bool config_find(struct bytes name, enum config_key *out);
/* The nearest key to a mistyped one, topic keys included, or our name for one of Kafka's;
 * NULL if none is near. `hint` belongs behind it: who has 168 hours there and changes the
 * name alone would keep records for 168 ms. */
const char *config_nearest(struct bytes key, const char **hint);

/* From which level on a broker may keep a change of this setting in its data directory:
 * releases that do not know the setting would not start with it. */
int level_of_setting(enum config_key key);
