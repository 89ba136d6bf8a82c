/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes each change that a client requests to the audit log, whatever `acl` is: a line
 * `change_requested` for each item before anything is changed, and `change_finished` with
 * the result. The broker that the client is connected to writes them. */
#pragma once

#include "broker/core/shard/request.h"

/* For a request that was authorized, on the shard where it arrived. Does nothing for
 * brokers' requests, dry runs, and requests that neither change anything nor read
 * stored keys. */
void change_audit_begin(struct request *r);
