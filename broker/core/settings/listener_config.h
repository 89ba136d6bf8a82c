/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings that hold for one listener alone:
 *
 *     tls = required
 *     listener.internal.tls = off
 *
 * Which ones can be set so is said in listener_keys.def; none is a text. They come from
 * the same places as all settings, by way of config_set, and do not change while the
 * broker runs. Who serves a connection asks by the name of its listener. */
#pragma once

#include "broker/core/settings/config.h"
#include "broker/core/settings/listeners.h"

enum { LISTENER_KEY_TEXT = 160 };

struct listener_value {
    char name[LISTENER_KEY_TEXT]; /* as it was set, "listener.internal.tls" */
    size_t listener_len;          /* the part behind "listener." */
    enum config_key key;
    int64_t number;
    enum config_origin origin;
};

/* The listener's own value, else what holds for all; `listener` may be "". */
int64_t listener_number(const struct config *c, const char *listener,
                        enum config_key key);
/* What any listener has, or all: every bit that is set somewhere. 0: it is off. */
int64_t listener_number_anywhere(const struct config *c, enum config_key key);

/* The listeners of http.listen and mqtt.listen have these names. */
#define LISTENER_HTTP "http"
#define LISTENER_MQTT "mqtt"
/* For these two: its own value, else the highest of all other listeners, or all their
 * mechanisms. */
int64_t listener_number_strictest(const struct config *c, const char *listener,
                                  enum config_key key);

/* INVALID_CONFIG with a sentence: a setting speaks of a listener that `listen` does not
 * have. Once all settings are read. */
STATUS_MUST_CHECK enum status listener_config_check(const struct config *c,
                                                    char why[static 160]);

/* ---- for those who read and show settings --------------------------------------------
 */

/* It begins as such a setting does, whether there is one of that name or not. */
bool listener_key_is(struct bytes name);
/* "listener.external.client.auth" for LEAT_LISTENER_EXTERNAL_CLIENT_AUTH; false if it is
 * none of these. */
bool listener_key_of_variable(struct bytes variable, char out[static LISTENER_KEY_TEXT]);
/* As config_set, which calls it. */
STATUS_MUST_CHECK enum status listener_config_set(struct config *c, struct bytes name,
                                                  const char *value,
                                                  enum config_origin origin,
                                                  char why[static 160]);
void listener_config_format(const struct listener_value *v, char *out, size_t size);
