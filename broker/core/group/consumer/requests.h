/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of groups whose partitions the broker assigns, and their timeouts. */
#pragma once

#include "broker/core/group/operation/operation.h"

void request_join(struct coordinator *c, struct request *r);
void request_heartbeat(struct coordinator *c, struct request *r);
void request_leave(struct coordinator *c, struct request *r);

void operation_expire_session(struct operation *op);
void operation_expire_release(struct operation *op);

/* False: the request has been refused. */
bool join_admit_assignor(struct request *r, const char *name, bool consumer_protocol);
/* Converts the operation's classic group, and starts the operation again; or refuses it.
 */
void convert_group(struct operation *op);
