/* SPDX-License-Identifier: Apache-2.0
 *
 * leat acl: rules as people say them: alice may write to orders. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { RULES_MAX = 256, TEXT_MAX = 512 };

/* What the command line says, as rules or as filters for them. */
struct rules {
    char principal[TEXT_MAX];
    leat_acl list[RULES_MAX];
    size_t count;
    char *texts[2 * RULES_MAX]; /* that the list points to */
    size_t texts_count;
};

static const char *keep(struct rules *r, const char *text, size_t len)
{
    char *copy = strndup(text, len);

    r->texts[r->texts_count++] = copy;
    return copy;
}

static void release(struct rules *r)
{
    for (size_t n = 0; n < r->texts_count; n++)
        free(r->texts[n]);
    free(r);
}

/* "alice" is User:alice, "*" everybody. */
static const char *principal_of(const char *user, char out[static TEXT_MAX])
{
    snprintf(out, TEXT_MAX, "%s%s", strncmp(user, "User:", 5) == 0 ? "" : "User:", user);
    return out;
}

/* User names may have colons, so what looks like another type of principal is taken as a
 * name. A new rule for "Group:ops" would never apply, and is refused. */
static int acl_check_user(const struct invocation *i, bool is_new_rule)
{
    const char *user = i->argument_count > 0 ? i->arguments[0] : "";
    const size_t type_len = strncmp(user, "User:", 5) == 0 ? 5 : 0;
    const bool is_group = strncasecmp(user, "Group:", 6) == 0;

    if (strlen(user) - type_len >= TEXT_MAX - 5)
        return fail(i->output, EXIT_USAGE, "the user name is longer than %d bytes",
                    TEXT_MAX - 6);
    if (is_group && is_new_rule)
        return fail(i->output, EXIT_USAGE,
                    "%s: Leat has no user groups: add the ACL for each user, or write "
                    "User:%s for a user of that name",
                    user, user);
    if (is_group || (type_len == 0 && strncasecmp(user, "User:", 5) == 0))
        print_error(
            "leat: %s is taken as a user name, User:%s; the only type of principal "
            "is 'User'",
            user, user);
    return EXIT_DONE;
}

/* "orders", "orders-*", "*", "group:billing", "cluster". No topic has a colon or an
 * asterisk in its name. */
static void read_thing(struct rules *r, const char *text, leat_acl *acl)
{
    const char *colon = strchr(text, ':');
    const char *name = colon != NULL ? colon + 1 : text;
    size_t len = strlen(name);
    const bool is_prefix = len > 1 && name[len - 1] == '*';

    if (strcmp(text, "cluster") == 0) {
        acl->resource = "cluster";
        return;
    }
    acl->resource = colon != NULL ? keep(r, text, (size_t)(colon - text)) : "topic";
    acl->pattern = is_prefix ? "prefixed" : "literal";
    acl->name = keep(r, name, len - is_prefix);
}

static bool has_room(const struct rules *r)
{
    return r->count < RULES_MAX && r->texts_count + 3 <= sizeof r->texts / sizeof(char *);
}

static void add(struct rules *r, const leat_acl *like, const char *operation,
                const char *thing)
{
    leat_acl *acl = &r->list[r->count++];

    *acl = *like;
    acl->operation = operation;
    read_thing(r, thing, acl);
}

/* What producers and consumers need, in short. */
static bool add_role(struct invocation *i, struct rules *r, const leat_acl *like,
                     const char *flag, const char *const *operations)
{
    const char *thing;
    bool fits = true;

    for (unsigned n = 0; (thing = flag_nth(i, flag, n)) != NULL; n++)
        for (const char *const *o = operations; *o != NULL && (fits = has_room(r)); o++)
            add(r, like, *o, thing);
    return fits;
}

static bool add_groups(struct invocation *i, struct rules *r, const leat_acl *like)
{
    const char *group;
    char thing[TEXT_MAX];
    bool fits = true;

    for (unsigned n = 0;
         (group = flag_nth(i, "group", n)) != NULL && (fits = has_room(r)); n++) {
        snprintf(thing, sizeof thing, "group:%s", group);
        add(r, like, "read", thing);
    }
    return fits;
}

/* USER OPERATION[,OPERATION...] RESOURCE... */
static bool add_spoken(struct invocation *i, struct rules *r, const leat_acl *like)
{
    for (unsigned n = 2; n < i->argument_count; n++)
        for (const char *o = i->arguments[1]; *o != '\0'; o += o[0] == ',') {
            size_t len = strcspn(o, ",");

            if (!has_room(r))
                return false;
            add(r, like, keep(r, o, len), i->arguments[n]);
            o += len;
        }
    return true;
}

/* In a filter an empty text matches everything, and it often is an unset variable. */
static bool acl_has_empty_part(const struct invocation *i, const struct rules *r)
{
    bool is_empty = flag_text(i, "host", "*")[0] == '\0';

    for (unsigned n = 0; n < i->argument_count; n++)
        is_empty |= i->arguments[n][0] == '\0';
    for (size_t n = 0; n < r->count; n++)
        is_empty |= r->list[n].name != NULL && r->list[n].name[0] == '\0';
    return is_empty;
}

/* NULL with a message printed if that says nothing. */
static struct rules *read_rules(struct invocation *i, const char *permission)
{
    static const char *const produce[] = {"write", "create", NULL};
    static const char *const consume[] = {"read", NULL};
    struct rules *r = calloc(1, sizeof *r);
    const leat_acl like = {
        .principal = r != NULL ? principal_of(i->arguments[0], r->principal) : NULL,
        .permission = permission,
        .host = flag_text(i, "host", NULL)};

    if (r == NULL) {
        fail(i->output, EXIT_REFUSED, "out of memory");
        return NULL;
    }
    if (i->argument_count == 2)
        fail(i->output, EXIT_USAGE,
             "%s needs a resource, as in: leat acl add %s %s orders", i->arguments[1],
             i->arguments[0], i->arguments[1]);
    else if (!add_spoken(i, r, &like) || !add_role(i, r, &like, "producer", produce) ||
             !add_role(i, r, &like, "consumer", consume) || !add_groups(i, r, &like))
        fail(i->output, EXIT_USAGE, "more than %d ACLs at a time", RULES_MAX / 2);
    else if (acl_has_empty_part(i, r))
        fail(i->output, EXIT_USAGE, "a user, an operation, a name or a host is empty");
    else
        return r;
    release(r);
    return NULL;
}

/* ---- rows ---- */

enum { ACL_COLUMNS = 7 };
static const struct column columns[ACL_COLUMNS] = {
    {"principal", COLUMN_TEXT}, {"permission", COLUMN_TEXT}, {"operation", COLUMN_TEXT},
    {"resource", COLUMN_TEXT},  {"pattern", COLUMN_TEXT},    {"name", COLUMN_TEXT},
    {"host", COLUMN_TEXT},
};

static void print_rule(struct table *t, const leat_acl *a)
{
    const char *const cells[ACL_COLUMNS] = {a->principal, a->permission, a->operation,
                                            a->resource,  a->pattern,    a->name,
                                            a->host};

    for (size_t c = 0; c < ACL_COLUMNS; c++)
        table_text(t, cells[c]);
}

static void warn_about(const struct output *o, const char *mode)
{
    if (strcmp(mode, "off") == 0)
        say(o, "leat: ACLs are not enforced: the broker has acl = off");
    else if (strcmp(mode, "log") == 0)
        say(o, "leat: ACLs are only logged, not enforced: the broker has acl = log");
}

int run_acl_list(struct invocation *i)
{
    leat_client *client = session_client(i->session);
    const char *thing = flag_text(i, "on", NULL), *mode;
    struct rules *r = calloc(1, sizeof *r);
    const leat_acl_row *row;
    leat_acl filter = {0};
    leat_reply *reply;
    leat_error error;
    struct table *t;
    int code;

    if (client == NULL || r == NULL || acl_check_user(i, false) != EXIT_DONE) {
        free(r);
        return EXIT_USAGE;
    }
    if (i->argument_count > 0)
        filter.principal = principal_of(i->arguments[0], r->principal);
    if (thing != NULL)
        read_thing(r, thing, &filter);
    if (filter.pattern != NULL && strcmp(filter.pattern, "literal") == 0)
        filter.pattern = "match"; /* whatever applies to it */
    code = leat_acls_describe(client, &filter, &reply, &mode,
                              session_timeout_ms(i->session), &error);
    release(r);
    if (code != LEAT_OK)
        return fail_error(i->output, &error);
    t = table_new(i->output, columns, ACL_COLUMNS);
    for (size_t at = 0; (row = leat_reply_acl(reply, at)) != NULL; at++)
        print_rule(t, &row->acl);
    table_print(t, "no ACLs (as in: leat acl add alice write orders)");
    warn_about(i->output, mode);
    leat_reply_free(reply);
    return EXIT_DONE;
}

/* What came of each rule; a table of those that changed, and the first failure's code. */
static int print_changes(struct invocation *i, const leat_reply *reply, const char *empty)
{
    struct table *t = table_new(i->output, columns, ACL_COLUMNS);
    const leat_acl_row *row;
    int code = EXIT_DONE;

    for (size_t at = 0; (row = leat_reply_acl(reply, at)) != NULL; at++)
        if (row->code == LEAT_OK)
            print_rule(t, &row->acl);
    table_print(t, empty);
    for (size_t at = 0; (row = leat_reply_acl(reply, at)) != NULL; at++)
        if (row->code != LEAT_OK)
            code = fail(i->output, exit_code_of(row->code), "%s %s %s %s: %s",
                        row->acl.principal, row->acl.operation, row->acl.resource,
                        row->acl.name,
                        row->text[0] != '\0' ? row->text : leat_code_text(row->code));
    return code;
}

int run_acl_add(struct invocation *i)
{
    struct rules *r = acl_check_user(i, true) == EXIT_DONE
                          ? read_rules(i, flag_given(i, "deny") ? "deny" : "allow")
                          : NULL;
    leat_client *client = r != NULL ? session_client(i->session) : NULL;
    const bool dry = change_is_dry_run(i);
    leat_reply *reply;
    leat_error error;
    int code = EXIT_USAGE;

    if (client != NULL && r->count == 0)
        fail(i->output, EXIT_USAGE,
             "an operation is missing, as in: leat acl add %s write orders, or "
             "--producer orders",
             i->arguments[0]);
    else if (client != NULL &&
             leat_acls_alter(client, r->list, r->count, NULL, 0, dry, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    else if (client != NULL) {
        code = print_changes(i, reply, NULL);
        leat_reply_free(reply);
    }
    if (r != NULL)
        release(r);
    return code;
}

/* Removing a deny rule can grant access, so -q does not hide this. */
static void acl_warn_of_removed_denials(const struct invocation *i,
                                        const leat_reply *reply)
{
    const leat_acl_row *row;
    size_t count = 0;

    for (size_t at = 0; (row = leat_reply_acl(reply, at)) != NULL; at++)
        count += row->code == LEAT_OK && strcmp(row->acl.permission, "deny") == 0;
    if (count > 0)
        print_error("leat: %s %zu deny %s, so %s may gain access; --allow removes only "
                    "allow ACLs",
                    change_is_dry_run(i) ? "would remove" : "removed", count,
                    plural(count, "ACL", "ACLs"), i->arguments[0]);
}

/* NULL: both kinds. */
static const char *acl_permission_filter(const struct invocation *i)
{
    if (flag_given(i, "deny") == flag_given(i, "allow"))
        return NULL;
    return flag_given(i, "deny") ? "deny" : "allow";
}

int run_acl_remove(struct invocation *i)
{
    const char *permission = acl_permission_filter(i);
    struct rules *r =
        acl_check_user(i, false) == EXIT_DONE ? read_rules(i, permission) : NULL;
    leat_client *client;
    leat_reply *reply;
    leat_error error;
    bool go = true;
    int code = EXIT_DONE;

    if (r == NULL)
        return EXIT_USAGE;
    if (r->count == 0) { /* all that there are */
        r->list[r->count++] = (leat_acl){.principal = r->principal,
                                         .permission = permission,
                                         .host = flag_text(i, "host", NULL)};
        if (!change_is_dry_run(i))
            code = change_confirm(i, &go, "remove all %s ACLs for %s",
                                  permission != NULL ? permission : "allow and deny",
                                  r->principal);
    }
    client = go ? session_client(i->session) : NULL;
    if (client != NULL &&
        leat_acls_alter(client, NULL, 0, r->list, r->count, change_is_dry_run(i), &reply,
                        session_timeout_ms(i->session), &error) != LEAT_OK) {
        code = fail_error(i->output, &error);
    } else if (client != NULL) {
        code = print_changes(i, reply, NULL);
        if (!flag_given(i, "deny"))
            acl_warn_of_removed_denials(i, reply);
        if (code == EXIT_DONE && leat_reply_len(reply) == 0)
            code = fail(i->output, EXIT_NOT_FOUND, "there is no such ACL");
        leat_reply_free(reply);
    }
    release(r);
    return code;
}

int run_acl_check(struct invocation *i)
{
    static const struct column answer[] = {{"allowed", COLUMN_BOOL},
                                           {"reason", COLUMN_TEXT}};
    leat_client *client = session_client(i->session);
    struct rules *r = calloc(1, sizeof *r);
    const leat_verdict_row *row;
    leat_acl question = {.operation = i->arguments[1],
                         .host = flag_text(i, "host", NULL)};
    leat_reply *reply;
    leat_error error;
    struct table *t;
    int code;

    if (client == NULL || r == NULL || acl_check_user(i, false) != EXIT_DONE) {
        free(r);
        return EXIT_USAGE;
    }
    question.principal = principal_of(i->arguments[0], r->principal);
    read_thing(r, i->arguments[2], &question);
    code =
        leat_acl_check(client, &question, &reply, session_timeout_ms(i->session), &error);
    release(r);
    if (code != LEAT_OK)
        return fail_error(i->output, &error);
    row = leat_reply_verdict(reply, 0);
    code = row->allowed ? EXIT_DONE : EXIT_UNMET;
    if (i->output->format == OUTPUT_TEXT) {
        done(i->output, "", "", "%s: %s", row->allowed ? "yes" : "no", row->reason);
    } else {
        t = table_new(i->output, answer, 2);
        table_number(t, row->allowed);
        table_text(t, row->reason);
        table_print(t, NULL);
    }
    leat_reply_free(reply);
    return code;
}
