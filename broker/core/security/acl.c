/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/security/acl.h"

#include "broker/core/security/origin.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <string.h>

STATIC_CHECK(ACL_OPERATION_COUNT <= 32); /* they are bits */

static const char *const resources[ACL_RESOURCE_COUNT] = {
#define ACL_RESOURCE(name, number, text, error) [number] = (text),
#define ACL_OPERATION(name, number, text)
#include "proto/rpc/acl.def"
#undef ACL_RESOURCE
#undef ACL_OPERATION
};

static const char *const operations[ACL_OPERATION_COUNT] = {
#define ACL_RESOURCE(name, number, text, error)
#define ACL_OPERATION(name, number, text) [number] = (text),
#include "proto/rpc/acl.def"
#undef ACL_RESOURCE
#undef ACL_OPERATION
};

static const int refusals[ACL_RESOURCE_COUNT] = {
#define ACL_RESOURCE(name, number, text, error) [number] = (error),
#define ACL_OPERATION(name, number, text)
#include "proto/rpc/acl.def"
#undef ACL_RESOURCE
#undef ACL_OPERATION
};

int acl_refusal(enum acl_resource resource)
{
    return refusals[resource];
}

const char *acl_resource_name(enum acl_resource resource)
{
    return resources[resource];
}

const char *acl_operation_name(enum acl_operation operation)
{
    return operations[operation];
}

uint32_t acl_implied(enum acl_operation operation)
{
    const uint32_t itself = 1u << operation;

    CHECK(operation > ACL_ANY_OPERATION && operation < ACL_OPERATION_COUNT);
    switch (operation) {
    case ACL_ALL: return UINT32_MAX;
    case ACL_READ:
    case ACL_WRITE:
    case ACL_DELETE:
    case ACL_ALTER: return itself | 1u << ACL_DESCRIBE;
    case ACL_ALTER_CONFIGS: return itself | 1u << ACL_DESCRIBE_CONFIGS;
    case ACL_CREATE:
    case ACL_DESCRIBE:
    case ACL_CLUSTER_ACTION:
    case ACL_DESCRIBE_CONFIGS:
    case ACL_IDEMPOTENT_WRITE:
    case ACL_CREATE_TOKENS:
    case ACL_DESCRIBE_TOKENS:
    case ACL_TWO_PHASE_COMMIT: return itself;
    case ACL_ANY_OPERATION:
    case ACL_OPERATION_COUNT: break;
    }
    return 0;
}

uint32_t acl_possible(enum acl_resource resource)
{
    static const uint32_t configs = 1u << ACL_DESCRIBE_CONFIGS | 1u << ACL_ALTER_CONFIGS;

    CHECK(resource > ACL_ANY_RESOURCE && resource < ACL_RESOURCE_COUNT);
    switch (resource) {
    case ACL_TOPIC:
        return 1u << ACL_READ | 1u << ACL_WRITE | 1u << ACL_CREATE | 1u << ACL_DESCRIBE |
               1u << ACL_DELETE | 1u << ACL_ALTER | configs;
    case ACL_GROUP:
        return 1u << ACL_READ | 1u << ACL_DESCRIBE | 1u << ACL_DELETE | configs;
    case ACL_CLUSTER:
        return 1u << ACL_CREATE | 1u << ACL_CLUSTER_ACTION | 1u << ACL_IDEMPOTENT_WRITE |
               1u << ACL_ALTER | 1u << ACL_DESCRIBE | configs;
    case ACL_TRANSACTIONAL_ID:
        return 1u << ACL_DESCRIBE | 1u << ACL_WRITE | 1u << ACL_TWO_PHASE_COMMIT;
    case ACL_DELEGATION_TOKEN: return 1u << ACL_DESCRIBE;
    case ACL_USER: return 1u << ACL_CREATE_TOKENS | 1u << ACL_DESCRIBE_TOKENS;
    case ACL_ANY_RESOURCE:
    case ACL_RESOURCE_COUNT: break;
    }
    return 0;
}

/* The first that is wrong counts. */
static void refuse(char why[static 160], bool is_wrong, const char *sentence)
{
    if (is_wrong && why[0] == '\0')
        snprintf(why, 160, "%s", sentence);
}

static bool is_between(int value, int least, int most)
{
    return value >= least && value <= most;
}

/* "User:alice": a type and a name. */
static bool is_principal(const char *text)
{
    const char *colon = strchr(text, ':');

    return colon != NULL && colon > text && colon[1] != '\0';
}

enum status acl_judge(const struct acl *acl, char why[static 160])
{
    struct network from;

    why[0] = '\0';
    refuse(why, !is_between((int)acl->resource, ACL_ANY + 1, ACL_RESOURCE_COUNT - 1),
           "the resource type of an ACL must be one that Kafka knows, and not ANY");
    refuse(why, !is_between((int)acl->pattern, ACL_LITERAL, ACL_PREFIXED),
           "the pattern of an ACL must be LITERAL or PREFIXED");
    refuse(why, !is_between((int)acl->operation, ACL_ANY + 1, ACL_OPERATION_COUNT - 1),
           "the operation of an ACL must be one that Kafka knows, and not ANY");
    refuse(why, !is_between((int)acl->permission, ACL_DENY, ACL_ALLOW),
           "an ACL must either ALLOW or DENY");
    refuse(why, acl->name == NULL || acl->name[0] == '\0', "the resource name is empty");
    refuse(why, acl->principal == NULL || !is_principal(acl->principal),
           "the principal must be a type and a name, such as User:alice");
    refuse(why, acl->host == NULL || !network_parse(acl->host, &from),
           "the host must be *, an address, or a network such as 10.0.0.0/8");
    if (why[0] == '\0' && acl->resource == ACL_CLUSTER)
        refuse(why, strcmp(acl->name, ACL_CLUSTER_NAME) != 0,
               "the only name of a CLUSTER resource is " ACL_CLUSTER_NAME);
    return why[0] == '\0' ? STATUS_OK : STATUS_INVALID_REQUEST;
}

enum status acl_judge_filter(const struct acl *filter, char why[static 160])
{
    why[0] = '\0';
    refuse(why, !is_between((int)filter->resource, ACL_ANY, ACL_RESOURCE_COUNT - 1),
           "the filter's resource type is unknown");
    refuse(why, !is_between((int)filter->pattern, ACL_ANY, ACL_PREFIXED),
           "the filter's pattern type is unknown");
    refuse(why, !is_between((int)filter->operation, ACL_ANY, ACL_OPERATION_COUNT - 1),
           "the filter's operation is unknown");
    refuse(why, !is_between((int)filter->permission, ACL_ANY, ACL_ALLOW),
           "the filter's permission is unknown");
    return why[0] == '\0' ? STATUS_OK : STATUS_INVALID_REQUEST;
}

static bool is_number_meant(int filter, int value)
{
    return filter == ACL_ANY || filter == value;
}

static bool is_name_meant(const struct acl *filter, const struct acl *acl)
{
    if (filter->name == NULL || strcmp(filter->name, acl->name) == 0)
        return true;
    if (filter->pattern != ACL_MATCH)
        return false;
    return acl->pattern == ACL_PREFIXED
               ? strncmp(filter->name, acl->name, strlen(acl->name)) == 0
               : strcmp(acl->name, ACL_EVERY_NAME) == 0;
}

/* However they are written: "::1" is "0:0:0:0:0:0:0:1". */
static bool is_host_meant(const char *filter, const char *host)
{
    struct network a, b;

    return filter == NULL || strcmp(filter, host) == 0 ||
           (network_parse(filter, &a) && network_parse(host, &b) &&
            network_equal(&a, &b));
}

bool acl_matches(const struct acl *filter, const struct acl *acl)
{
    return is_number_meant((int)filter->resource, (int)acl->resource) &&
           (filter->pattern == ACL_MATCH ||
            is_number_meant((int)filter->pattern, (int)acl->pattern)) &&
           is_number_meant((int)filter->operation, (int)acl->operation) &&
           is_number_meant((int)filter->permission, (int)acl->permission) &&
           is_name_meant(filter, acl) &&
           (filter->principal == NULL ||
            strcmp(filter->principal, acl->principal) == 0) &&
           is_host_meant(filter->host, acl->host);
}

void acl_format(const struct acl *acl, char *out, size_t size)
{
    const bool is_everywhere = strcmp(acl->host, "*") == 0;

    snprintf(out, size, "%s %s %s on %s %s%s%s%s",
             acl->permission == ACL_DENY ? "deny" : "allow", acl->principal,
             operations[acl->operation], resources[acl->resource],
             acl->pattern == ACL_PREFIXED ? "prefix " : "", acl->name,
             is_everywhere ? "" : " from ", is_everywhere ? "" : acl->host);
}
