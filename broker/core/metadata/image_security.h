/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of the image that says who may come in, do what, and how much of it: users
 * with what is kept of their passwords, rules of access control, quotas. Like all of the
 * image it changes by records of the metadata log alone, which begin with feature
 * level 2. */
#pragma once

#include "broker/core/security/acl_table.h"
#include "broker/core/security/quota.h"
#include "proto/auth/scram_shapes.h"

enum { USER_HASHES = 2 }; /* SCRAM_SHA_256 and SCRAM_SHA_512 */

struct image_user {
    char *name;
    int64_t created_at; /* offset of its first record; -1: it came with a snapshot */
    struct scram_keys
        keys[USER_HASHES]; /* that of a hash at hash - 1; iterations 0: none */
};

struct image_security {
    struct map users;                        /* struct image_user */
    struct scram_shapes shapes[USER_HASHES]; /* of their keys, indexed likewise */
    struct acl_table acls;
    struct quota_table quotas;
};

void image_security_init(struct image_security *s);
void image_security_release(struct image_security *s);

const struct image_user *image_user(const struct image_security *s, struct bytes name);
/* False if there are none. */
bool image_user_keys(const struct image_security *s, const char *name,
                     enum scram_hash hash, struct scram_keys *out);
