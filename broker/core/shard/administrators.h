/* SPDX-License-Identifier: Apache-2.0
 *
 * Administrators are the principals that may change ACLs while they are enforced: those
 * in super.users, and those with a rule that allows `alter` on the cluster. */
#pragma once

#include "proto/base/bytes.h"

struct node;

/* Users to count as removed. */
struct removed_users {
    bool (*has)(const void *ctx, struct bytes user);
    const void *ctx;
};

/* Whether some administrator can connect: as a user with a password, or in any way whose
 * users the cluster does not keep (certificate, token, no login). Deny rules are not
 * considered. `removed` may be NULL. Costs a pass over the rules if no super user counts.
 */
bool administrators_exist(const struct node *n, const struct removed_users *removed);

/* The first entry of super.users that cannot match a principal; empty if there is none.
 */
struct bytes administrators_find_invalid(const char *super_users);
