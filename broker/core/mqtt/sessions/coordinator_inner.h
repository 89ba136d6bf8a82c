/* SPDX-License-Identifier: Apache-2.0
 *
 * What the coordinator's files share. The operations on the sessions of one client id run
 * one at a time, and `member_id` is the key of an operation's session. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/sessions/coordinator.h"
#include "broker/core/mqtt/job.h"

/* coordinator.c */

/* Sets the replica's time, as every entry from a timer or a job must. */
void mqtt_coordinator_wake(struct mqtt_coordinator *mc);
/* Its timer runs while it has any state. */
void mqtt_coordinator_arm(struct mqtt_coordinator *mc);
void mqtt_append(struct operation *op, const Leat__MqttRecord *r, operation_step *then);
/* Whether MQTT state may grow, and still leave room for groups and topics. What
 * `is_stored` in its topic already may use half of that margin. */
bool mqtt_state_has_room(const struct mqtt_coordinator *mc, size_t bytes, bool is_stored);
/* If not, the next one that is enqueued starts at once. */
bool mqtt_has_operation(const struct mqtt_coordinator *mc, const char *client_id);
/* An operation without a request. */
void mqtt_enqueue_for_session(struct mqtt_coordinator *mc, const struct mqtt_session *s,
                              operation_step *start);
const char *mqtt_client_id_of(const struct operation *op);

/* ownership.c */

void mqtt_start_connect(struct operation *op);
void mqtt_start_update(struct operation *op);
void mqtt_start_delete(struct operation *op);
/* Makes the operation one on the user's session. NULL if there is none yet. */
struct mqtt_session *mqtt_select_session(struct operation *op, const char *principal);
/* Stores `next` as the selected session, which is absent or vacant, and gives it its key
 * and its producer. Refuses the operation at the limits, where it evicts nothing. */
void mqtt_create_offline_session(struct operation *op, Leat__MqttSession *next);
/* Takes the next step of a session that is due. */
void mqtt_start_due(struct operation *op);
void mqtt_schedule(struct mqtt_coordinator *mc, struct mqtt_session *s);
bool mqtt_owner_is_gone(const struct mqtt_coordinator *mc, const Leat__MqttOwner *owner);
/* It is kept only for its will or its producer epoch. */
bool mqtt_session_is_over(const struct mqtt_coordinator *mc,
                          const struct mqtt_session *s);

/* settle.c: each starts the session's job. When that ends, the session is due, and has a
 * result in `settled` unless the job is to be repeated. */

void mqtt_settle_intent(struct mqtt_coordinator *mc, struct mqtt_session *s,
                        Leat__MqttIntent *intent);
void mqtt_settle_will(struct mqtt_coordinator *mc, struct mqtt_session *s);

/* What follows a connection's producer epoch: */
enum { EPOCH_OF_SEAL = 1, EPOCH_OF_WILL, EPOCH_OF_NEXT_CONNECTION };

/* retained.c */

void mqtt_retained_request(struct mqtt_coordinator *mc, struct request *r);
void mqtt_retained_start(struct mqtt_coordinator *mc);
void mqtt_retained_tick(struct mqtt_coordinator *mc);
void mqtt_retained_stop(struct mqtt_coordinator *mc);

/* restore.c */

void mqtt_start_restore(struct operation *op);

/* retained_backup.c: MQTT_RETAINED_EXPORT and MQTT_RETAINED_IMPORT. */

void mqtt_retained_backup_request(struct mqtt_coordinator *mc, struct request *r);

/* listing.c. Without a request it sets mc->backlog. */
void mqtt_list_sessions(struct mqtt_coordinator *mc, struct request *r);
