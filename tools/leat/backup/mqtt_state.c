/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/mqtt_state.h"

#include <string.h>

void mqtt_state_release(struct mqtt_state *s)
{
    spool_release(&s->sessions);
    spool_release(&s->retained);
}

int mqtt_state_check(const struct mqtt_state *s, const struct output *o)
{
    const int error = s->sessions.error != 0 ? s->sessions.error : s->retained.error;

    return error == 0 ? EXIT_DONE
                      : fail(o, EXIT_REFUSED,
                             "MQTT state cannot be kept in a file in $TMPDIR: %s",
                             strerror(error));
}

/* A coordinator of 0.18 answers with this text if another broker forwards the request. */
#define UNKNOWN_RELAYED "a relayed request needs a known type"

bool mqtt_call_is_unsupported(const struct backup_call *call)
{
    return call->status == STATUS_UNKNOWN_API ||
           call->status == STATUS_UNSUPPORTED_VERSION ||
           (call->status == STATUS_INVALID_REQUEST &&
            strstr(call->text, UNKNOWN_RELAYED) != NULL);
}

const char *mqtt_counts_text(struct mqtt_counts counts, char out[static MQTT_STATE_TEXT])
{
    (void)snprintf(out, MQTT_STATE_TEXT, "%zu MQTT %s and %zu retained %s",
                   counts.sessions, plural(counts.sessions, "session", "sessions"),
                   counts.retained, plural(counts.retained, "message", "messages"));
    return out;
}
