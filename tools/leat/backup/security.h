/* SPDX-License-Identifier: Apache-2.0
 *
 * The users, ACLs and quotas of a backup, all held in memory. Functions that return an
 * exit code print their own error. */
#pragma once

#include "tools/leat/backup/calls.h"

/* The numbers are stored. */
enum security_type { SECURITY_USER = 1, SECURITY_ACL, SECURITY_QUOTA, SECURITY_TYPES };

enum { SECURITY_TEXT = 96 };

struct security_list {
    ProtobufCMessage **items; /* UserInfo, Acl or QuotaInfo */
    size_t count;
};

/* Zeroed, it is empty. */
struct security_items {
    struct security_list lists[SECURITY_TYPES];
    struct arena arena;
};

void security_release(struct security_items *s);
/* "2 users, 5 ACLs and 1 quota" */
const char *security_text(const struct security_items *s, char out[static SECURITY_TEXT]);

/* Adds all that the cluster has. */
int security_fetch(struct security_items *s, struct calls *c);
void security_write(const struct security_items *s, struct backup_writer *w);

/* Adds the content of a frame. False if that is not valid. */
bool security_add(struct security_items *s, uint8_t type, struct bytes message);
/* Whether this user may restore them. Changes nothing. */
int security_check_rights(struct calls *c);
/* Adds them to the cluster. Users, and entities with quotas, that it has stay unchanged.
 */
int security_restore(const struct security_items *s, struct calls *c);
