/* SPDX-License-Identifier: Apache-2.0
 *
 * ACLs: list, add and remove, and whether they allow an operation. */
#include "broker/core/rest/document.h"

#include <string.h>

enum { ACL_CHANGES_MAX = 1000 };

static const char *acl_text_of_resource(int number)
{
    return acl_resource_name((enum acl_resource)number);
}

static const char *acl_text_of_operation(int number)
{
    return acl_operation_name((enum acl_operation)number);
}

static const char *acl_text_of_pattern(int number)
{
    return number == ACL_PREFIXED ? "prefixed" : "literal";
}

static const char *acl_text_of_permission(int number)
{
    return number == ACL_DENY ? "deny" : "allow";
}

/* A part of an ACL that is a word in JSON and a number in the protocol. The numbers leave
 * out those that only filters have. */
struct acl_word {
    const char *name;
    int first, last;
    const char *(*text_of)(int number);
};

static const struct acl_word resource_word = {
    "resource", ACL_TOPIC, ACL_RESOURCE_COUNT - 1, acl_text_of_resource};
static const struct acl_word operation_word = {
    "operation", ACL_ALL, ACL_OPERATION_COUNT - 1, acl_text_of_operation};
static const struct acl_word pattern_word = {"pattern", ACL_LITERAL, ACL_PREFIXED,
                                             acl_text_of_pattern};
static const struct acl_word permission_word = {"permission", ACL_DENY, ACL_ALLOW,
                                                acl_text_of_permission};

static bool acl_read_word(struct rest_call *c, const struct acl_word *word,
                          const char *text, int32_t *out)
{
    const char *known = "";

    for (*out = word->first; *out <= word->last; (*out)++)
        if (strcmp(text, word->text_of(*out)) == 0)
            return true;
    for (int number = word->first; number <= word->last; number++)
        known = gateway_format(&c->gateway, "%s %s", known, word->text_of(number));
    rest_fail_invalid(c, "'%s' must be one of:%s", word->name, known);
    return false;
}

/* ---- list ---- */

static void acls_on_listed(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeAclsResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeAclsResponse, s);
    struct rest_call *c = rest_of(g);
    struct writer *out = &c->out;

    if (rest_step_failed(c, s))
        return;
    json_put_open(out, NULL, '{');
    json_put_text(out, "mode", answer->mode);
    json_put_open(out, "acls", '[');
    for (size_t i = 0; i < answer->n_acls; i++) {
        const Leat__Acl *acl = answer->acls[i];

        json_put_open(out, NULL, '{');
        json_put_text(out, "principal", acl->principal);
        json_put_text(out, "permission", acl_text_of_permission(acl->permission));
        json_put_text(out, "operation", acl_text_of_operation(acl->operation));
        json_put_text(out, "resource", acl_text_of_resource(acl->resource));
        json_put_text(out, "pattern", acl_text_of_pattern(acl->pattern));
        json_put_text(out, "name", acl->name);
        json_put_text(out, "host", acl->host);
        json_put_close(out, '}');
    }
    write_text(out, "]}");
    rest_respond(c, 200);
}

void rest_list_acls(struct rest_call *c)
{
    const Leat__DescribeAclsRequest header = LEAT__DESCRIBE_ACLS_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_DESCRIBE_ACLS, &header.base, acls_on_listed);
}

/* ---- add and remove ---- */

/* Only a valid ACL passes. As a filter it then matches itself alone. */
static bool acl_read(struct rest_call *c, json_t *value, Leat__Acl *acl)
{
    const char *permission = "allow", *pattern = "literal", *operation, *resource;
    char why[160];

    acl->host = answer_constant("*");
    if (!document_unpack(c, value, "{s:s, s?s, s:s, s:s, s?s, s?s, s?s}", "principal",
                         &acl->principal, "permission", &permission, "operation",
                         &operation, "resource", &resource, "pattern", &pattern, "name",
                         &acl->name, "host", &acl->host) ||
        !acl_read_word(c, &permission_word, permission, &acl->permission) ||
        !acl_read_word(c, &operation_word, operation, &acl->operation) ||
        !acl_read_word(c, &resource_word, resource, &acl->resource) ||
        !acl_read_word(c, &pattern_word, pattern, &acl->pattern))
        return false;
    if (acl->resource == ACL_CLUSTER && acl->name[0] == '\0')
        acl->name = answer_constant(ACL_CLUSTER_NAME);
    if (!acl_judge(&(struct acl){(enum acl_resource)acl->resource,
                                 (enum acl_pattern)acl->pattern, acl->name,
                                 acl->principal, acl->host,
                                 (enum acl_operation)acl->operation,
                                 (enum acl_permission)acl->permission},
                   why))
        return true;
    rest_fail_invalid(c, "%s", why);
    return false;
}

/* The ACLs borrow from `list`, which may be NULL. */
static bool acl_read_list(struct rest_call *c, json_t *list, Leat__Acl ***acls,
                          size_t *count)
{
    *count = json_array_size(list);
    if ((list != NULL && !json_is_array(list)) || *count > ACL_CHANGES_MAX) {
        rest_fail_invalid(c, "'add' and 'remove' must be arrays of at most %d ACLs",
                          ACL_CHANGES_MAX);
        return false;
    }
    *acls = gateway_messages(&c->gateway.carrier->arena, &leat__acl__descriptor, *count);
    for (size_t i = 0; i < *count; i++)
        if (!acl_read(c, json_array_get(list, i), (*acls)[i]))
            return false;
    return true;
}

static void acls_on_altered(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__AlterAclsResponse *answer = GATEWAY_ANSWER(Leat__AlterAclsResponse, s);

    if (!rest_step_failed(rest_of(g), s))
        rest_respond_by_outcomes(rest_of(g), answer->outcomes, answer->n_outcomes, 204);
}

void rest_alter_acls(struct rest_call *c)
{
    Leat__AlterAclsRequest header = LEAT__ALTER_ACLS_REQUEST__INIT;
    json_t *document = document_load(c), *add = NULL, *remove = NULL;

    if (document != NULL &&
        document_unpack(c, document, "{s?o, s?o}", "add", &add, "remove", &remove) &&
        acl_read_list(c, add, &header.add, &header.n_add) &&
        acl_read_list(c, remove, &header.remove, &header.n_remove))
        gateway_request(&c->gateway, RPC_ALTER_ACLS, &header.base, acls_on_altered);
    json_decref(document);
}

/* ---- check ---- */

static void acl_on_checked(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__CheckAclResponse *answer = GATEWAY_ANSWER(Leat__CheckAclResponse, s);
    struct rest_call *c = rest_of(g);

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_bool(&c->out, "allowed", answer->allowed);
    json_put_text(&c->out, "reason", answer->reason);
    json_put_close(&c->out, '}');
    rest_respond(c, 200);
}

/* Empty if the query does not have it. */
static bool acl_read_parameter(struct rest_call *c, const char *name, char **out)
{
    const struct bytes value = rest_parameter(c, name);

    *out = gateway_text(&c->gateway, value);
    if (bytes_are_text(value))
        return true;
    rest_fail_invalid(c, "'%s' is not UTF-8", name);
    return false;
}

void rest_check_acl(struct rest_call *c)
{
    Leat__CheckAclRequest header = LEAT__CHECK_ACL_REQUEST__INIT;
    char *operation, *resource;

    if (acl_read_parameter(c, "principal", &header.principal) &&
        acl_read_parameter(c, "name", &header.name) &&
        acl_read_parameter(c, "host", &header.host) &&
        acl_read_parameter(c, "operation", &operation) &&
        acl_read_parameter(c, "resource", &resource) &&
        acl_read_word(c, &operation_word, operation, &header.operation) &&
        acl_read_word(c, &resource_word, resource, &header.resource))
        gateway_request(&c->gateway, RPC_CHECK_ACL, &header.base, acl_on_checked);
}
