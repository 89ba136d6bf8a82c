/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/sessions/client_ids.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static bool session_belongs_to(const struct mqtt_session *s, const char *principal)
{
    return strcmp(s->state->client->principal, principal) == 0;
}

bool mqtt_session_is_vacant(const struct mqtt_coordinator *mc,
                            const struct mqtt_session *s)
{
    return s->state->will == NULL && mqtt_session_is_over(mc, s);
}

struct mqtt_session *mqtt_sessions_with_id(const struct mqtt_coordinator *mc,
                                           const char *client_id)
{
    return map_get(&mc->table->client_ids, bytes_of(client_id));
}

struct mqtt_session *mqtt_session_find(const struct mqtt_coordinator *mc,
                                       const char *client_id, const char *principal)
{
    struct mqtt_session *s = mqtt_sessions_with_id(mc, client_id);

    while (s != NULL && (mqtt_session_is_over(mc, s) ||
                         (principal[0] != '\0' && !session_belongs_to(s, principal))))
        s = s->next;
    return s;
}

bool mqtt_client_id_is_reserved(const struct mqtt_coordinator *mc, const char *client_id,
                                const char *principal)
{
    for (const struct mqtt_session *s = mqtt_sessions_with_id(mc, client_id);
         s != NULL && mqtt_session_can_reserve(s->state); s = s->next)
        if (!session_belongs_to(s, principal) && !mqtt_session_is_vacant(mc, s))
            return true;
    return false;
}

/* A vacant session is replaced, so that its producer epoch fences its last connection. */
const char *mqtt_session_choose_key(struct mqtt_coordinator *mc, const char *client_id,
                                    const char *principal,
                                    char generated[static MQTT_GENERATED_KEY_BYTES])
{
    const struct mqtt_session *vacant = NULL;
    const char *key = client_id;

    for (const struct mqtt_session *s = mqtt_sessions_with_id(mc, client_id); s != NULL;
         s = s->next) {
        if (session_belongs_to(s, principal))
            return s->state->client_id;
        if (mqtt_session_is_vacant(mc, s))
            vacant = s;
    }
    if (vacant != NULL)
        return vacant->state->client_id;
    while (map_get(&mc->table->sessions, bytes_of(key)) != NULL ||
           internal_partition_after_split(key) !=
               internal_partition_after_split(client_id)) {
        (void)snprintf(generated, MQTT_GENERATED_KEY_BYTES, "leat-shared-%016" PRIx64,
                       prng_next(mc->random));
        key = generated;
    }
    return key;
}
