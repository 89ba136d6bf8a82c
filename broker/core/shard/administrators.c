/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/administrators.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/listener_config.h"
#include "broker/core/shard/node_state.h"
#include "proto/auth/login.h"

#include <string.h>

static const char user_prefix[] = "User:";

/* The next entry of super.users; empty at the end. */
static struct bytes administrators_next_entry(const char **rest)
{
    const char *at = *rest + strspn(*rest, "; ");
    size_t len = strcspn(at, ";");

    *rest = at + len;
    while (len > 0 && at[len - 1] == ' ')
        len--;
    return (struct bytes){(const uint8_t *)at, len};
}

static bool administrators_has_prefix(struct bytes principal, size_t at)
{
    return principal.len - at >= strlen(user_prefix) &&
           memcmp(principal.data + at, user_prefix, strlen(user_prefix)) == 0;
}

static bool administrators_is_valid(struct bytes principal)
{
    for (size_t at = 1; at < principal.len; at++)
        if (administrators_has_prefix(principal, at))
            return false;
    return administrators_has_prefix(principal, 0);
}

struct bytes administrators_find_invalid(const char *super_users)
{
    struct bytes entry;

    do
        entry = administrators_next_entry(&super_users);
    while (entry.len > 0 && administrators_is_valid(entry));
    return entry;
}

static bool administrators_can_connect(const struct node *n, struct bytes principal,
                                       const struct removed_users *removed)
{
    const struct config *config = n->o.config;
    struct bytes user;

    if (!administrators_is_valid(principal))
        return false;
    user = (struct bytes){principal.data + strlen(user_prefix),
                          principal.len - strlen(user_prefix)};
    if (image_user(&n->image->security, user) != NULL)
        return removed == NULL || !removed->has(removed->ctx, user);
    return bytes_equal(user, bytes_of("ANONYMOUS")) || bytes_equal(user, bytes_of("*")) ||
           listener_number_anywhere(config, CONFIG_CLIENT_AUTH) != 0 ||
           (listener_number_anywhere(config, CONFIG_LOGIN) >> MECHANISM_OAUTHBEARER & 1);
}

bool administrators_exist(const struct node *n, const struct removed_users *removed)
{
    const struct acl filter = {.resource = ACL_CLUSTER,
                               .pattern = ACL_ANY_PATTERN,
                               .operation = ACL_ANY_OPERATION,
                               .permission = ACL_ALLOW};
    const char *rest = config_text(n->o.config, CONFIG_SUPER_USERS);
    const struct acl *rule = NULL;
    struct bytes entry;

    while ((entry = administrators_next_entry(&rest)).len > 0)
        if (administrators_can_connect(n, entry, removed))
            return true;
    while ((rule = acl_table_next(&n->image->security.acls, &filter, rule)) != NULL)
        if ((rule->operation == ACL_ALTER || rule->operation == ACL_ALL) &&
            administrators_can_connect(n, bytes_of(rule->principal), removed))
            return true;
    return false;
}
