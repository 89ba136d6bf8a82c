/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/node/security_checks.h"

#include "broker/core/metadata/image.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/listener_config.h"
#include "broker/core/shard/administrators.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/permit.h"
#include "broker/core/shard/problems.h"
#include "proto/rpc/metadata.pb-c.h"
#include "proto/tls/context.h"
#include "storage/store/log/log.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* ---- problems ---- */

static void security_checks_report(struct node *n, enum problem_kind kind,
                                   const char *place, const char *detail)
{
    if (detail == NULL)
        problem_end(n, kind, place);
    else
        problem_begin(n, kind, place, detail[0] != '\0' ? "%s" : NULL, detail);
}

/* What the listener's name or client.auth promises and its settings do not keep; NULL:
 * nothing. */
static const char *security_checks_listener(const struct config *c, const char *name)
{
    const int64_t tls = listener_number(c, name, CONFIG_TLS);
    const bool has_login = listener_number(c, name, CONFIG_LOGIN) != 0;
    char upper[LISTENER_KEY_TEXT] = "";

    for (size_t i = 0; name[i] != '\0' && i + 1 < sizeof upper; i++)
        upper[i] = (char)toupper((unsigned char)name[i]);
    if (listener_number(c, name, CONFIG_CLIENT_AUTH) == TLS_CLIENT_AUTH_REQUIRED &&
        tls != ENCRYPTION_REQUIRED && !has_login)
        return "client.auth is required, but tls is not, so clients need no certificate";
    if (strstr(upper, "SASL") != NULL && !has_login)
        return "the listener's name says SASL, but 'login' is empty";
    if ((strstr(upper, "SSL") != NULL || strstr(upper, "TLS") != NULL) &&
        tls == ENCRYPTION_OFF)
        return "the listener's name says TLS, but 'tls' is off";
    return NULL;
}

static bool security_checks_is_locked_out(struct node *n)
{
    const struct acl_client anybody = acl_client("User:*", (struct origin){0}, "");

    return !acl_check(permit_rules(n), &anybody, ACL_ALTER, ACL_CLUSTER,
                      bytes_of(ACL_CLUSTER_NAME))
                .is_allowed &&
           !administrators_exist(n, NULL);
}

void security_checks_tick(struct node *n)
{
    const struct config *c = n->o.config;
    const int64_t mode = config_number(c, CONFIG_ACL);
    const bool is_overruled =
        config_fallback_number(c, CONFIG_ACL, CONFIG_FROM_CLUSTER) == ACL_MODE_ENFORCE &&
        mode != ACL_MODE_ENFORCE;
    const struct bytes invalid =
        administrators_find_invalid(config_text(c, CONFIG_SUPER_USERS));
    char text[PROBLEM_DETAIL];

    for (size_t i = 0; i < n->o.listeners.count; i++) {
        const char *name = n->o.listeners.list[i].name;

        snprintf(text, sizeof text, "%s%s", name[0] != '\0' ? "listener " : "", name);
        security_checks_report(n, PROBLEM_LISTENER_UNPROTECTED, text,
                               security_checks_listener(c, name));
    }
    snprintf(text, sizeof text, "'%.*s'", (int)invalid.len, (const char *)invalid.data);
    security_checks_report(n, PROBLEM_SUPER_USERS_INVALID, "",
                           invalid.len > 0 ? text : NULL);
    if (!lease_has_joined(n))
        return;
    security_checks_report(n, PROBLEM_ACL_OVERRULED, "", is_overruled ? "" : NULL);
    security_checks_report(n, PROBLEM_ACL_OFF, "",
                           mode == ACL_MODE_OFF && !is_overruled &&
                                   listener_number_anywhere(c, CONFIG_LOGIN) != 0
                               ? ""
                               : NULL);
    security_checks_report(
        n, PROBLEM_ADMINISTRATOR_MISSING, "",
        mode == ACL_MODE_ENFORCE && security_checks_is_locked_out(n) ? "" : NULL);
}

/* ---- the log at a start ---- */

struct enforcement_scan {
    int64_t committed;
    bool may_enforce;
};

static void security_checks_scan_record(void *ctx, int64_t offset, int32_t epoch,
                                        struct bytes record)
{
    /* A record holds one kind, so its first byte tells which. */
    const uint8_t tag = LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING << 3 | 2;
    const struct config_row *row = config_row(CONFIG_ACL);
    struct enforcement_scan *scan = ctx;
    Leat__Metadata__Record *r =
        record.len > 0 && record.data[0] == tag
            ? leat__metadata__record__unpack(NULL, record.len, record.data)
            : NULL;
    char why[160];
    int64_t mode;

    if (r != NULL && r->kind_case == LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING &&
        strcmp(r->cluster_setting->key, row->name) == 0) {
        if (!quantity_parse(&row->quantity, r->cluster_setting->value, &mode, why) &&
            mode == ACL_MODE_ENFORCE)
            scan->may_enforce = true;
        else if (offset < scan->committed)
            scan->may_enforce = false;
    }
    leat__metadata__record__free_unpacked(r, NULL);
}

bool security_checks_log_may_enforce(const struct node *n)
{
    struct enforcement_scan scan = {.committed = log_committed(quorum_log(n->quorum))};

    quorum_each_pending(n->quorum, security_checks_scan_record, &scan);
    return scan.may_enforce;
}
