/* SPDX-License-Identifier: Apache-2.0
 *
 * Which session a client id stands for.
 *
 * 1. A session belongs to one user and one client id. Users with the same id have
 *    separate sessions.
 * 2. The first session of a user with a login reserves its id. A session that connects
 *    while another user has reserved the id is secondary: a rule of mqtt.acl with `%c`
 *    and without `%u` does not apply to it. Anonymous sessions reserve nothing, since
 *    anybody can take them over.
 *
 * A session's key is its client id if that key is free, and otherwise a generated id of
 * the same coordinator. So release 0.18 reads each session as an ordinary one. */
#pragma once

#include "broker/core/mqtt/sessions/coordinator.h"

enum { MQTT_GENERATED_KEY_BYTES = 32 };

/* It is over, and has no will left to publish. */
bool mqtt_session_is_vacant(const struct mqtt_coordinator *mc,
                            const struct mqtt_session *s);
/* The first one, or NULL; `next` leads to the others. */
struct mqtt_session *mqtt_sessions_with_id(const struct mqtt_coordinator *mc,
                                           const char *client_id);
/* The first one that is not over, or NULL. An empty `principal` matches every user. */
struct mqtt_session *mqtt_session_find(const struct mqtt_coordinator *mc,
                                       const char *client_id, const char *principal);
/* Whether a session of another user reserves the id. */
bool mqtt_client_id_is_reserved(const struct mqtt_coordinator *mc, const char *client_id,
                                const char *principal);
/* The key of the user's session, or for a new one. It points into the table, to
 * `client_id` or to `generated`. */
const char *mqtt_session_choose_key(struct mqtt_coordinator *mc, const char *client_id,
                                    const char *principal,
                                    char generated[static MQTT_GENERATED_KEY_BYTES]);
