/* SPDX-License-Identifier: Apache-2.0
 *
 * A commit within a transaction needs a registration of the group's partition of __groups
 * (records/registration.h), as a batch does. Such a request's `work` belongs to this
 * file. */
#pragma once

#include "broker/core/group/operation/operation.h"

/* Refuses the request, or passes it to `resume`, perhaps inside the call. */
void transactional_commit_register(struct coordinator *c, struct request *r,
                                   void (*resume)(struct coordinator *c,
                                                  struct request *r, struct instant now));
/* False once the transaction for which it was registered has its marker. */
bool transactional_commit_is_registered(const struct request *r);

void transactional_commit_add(struct records *records, const struct request *r,
                              Leat__Group__Offset *offset, struct uuid topic);
