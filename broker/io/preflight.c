/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/preflight.h"

#include "broker/core/mqtt/packets/rules.h"
#include "broker/io/gateway/http_access.h"
#include "broker/core/settings/listeners.h"
#include "broker/io/net/certificates.h"
#include "broker/io/sys/clock.h"
#include "broker/io/controllers.h"
#include "broker/io/datadir/data_dir.h"
#include "broker/io/auth/first_users.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/auth/logins.h"
#include "broker/io/auth/secret.h"
#include "broker/io/sys/small_file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* What a start binds: the listeners, then the HTTP port if there is one. */
struct addresses {
    struct listeners listeners;
    struct endpoint all[LISTENERS_MAX + 2];
    enum config_key keys[LISTENERS_MAX + 2];
    size_t count;
};

static bool preflight_refuse(enum config_key key, const char *why)
{
    SAY(ERROR, "broker.start", why, TEXT("setting", config_row(key)->name));
    return false;
}

static bool preflight_add_address(const struct config *config, enum config_key key,
                                  struct addresses *a)
{
    const char *text = config_text(config, key);
    char why[64];

    a->keys[a->count] = key;
    if (text[0] == '\0' || !endpoint_parse(text, &a->all[a->count++]))
        return true;
    snprintf(why, sizeof why, "%s must be HOST:PORT", config_row(key)->name);
    SAY(ERROR, "broker.start", why, TEXT("value", text));
    return false;
}

static bool preflight_parse_addresses(const struct config *config, struct addresses *a)
{
    char why[160];

    if (listeners_parse(config_text(config, CONFIG_LISTEN), &a->listeners, why))
        return preflight_refuse(CONFIG_LISTEN, why);
    for (a->count = 0; a->count < a->listeners.count; a->count++) {
        a->all[a->count] = a->listeners.list[a->count].at;
        a->keys[a->count] = CONFIG_LISTEN;
    }
    return preflight_add_address(config, CONFIG_HTTP_LISTEN, a) &&
           preflight_add_address(config, CONFIG_MQTT_LISTEN, a);
}

static bool preflight_wildcard_covers(const char *wildcard, const char *host)
{
    struct in_addr parsed;

    return strcmp(wildcard, "0.0.0.0") == 0 && inet_pton(AF_INET, host, &parsed) == 1;
}

/* Only certain conflicts count: a name may resolve to an address of either family. */
static bool preflight_addresses_conflict(const struct endpoint *a,
                                         const struct endpoint *b)
{
    return a->port != 0 && a->port == b->port &&
           (strcmp(a->host, b->host) == 0 ||
            preflight_wildcard_covers(a->host, b->host) ||
            preflight_wildcard_covers(b->host, a->host));
}

static bool preflight_check_ports_differ(const struct addresses *a)
{
    char why[160];

    for (size_t i = 0; i < a->count; i++) {
        for (size_t j = 0; j < i; j++) {
            if (!preflight_addresses_conflict(&a->all[i], &a->all[j]))
                continue;
            snprintf(why, sizeof why,
                     "port %u is used twice in listen, http.listen and mqtt.listen: give "
                     "each address a port of its own",
                     a->all[i].port);
            return preflight_refuse(a->keys[i], why);
        }
    }
    return true;
}

static bool preflight_check_controllers(const struct config *config,
                                        const struct endpoint *listen,
                                        const struct endpoint *advertised)
{
    const int32_t self = (int32_t)config_number(config, CONFIG_NODE_ID);
    struct voter *voters;
    size_t count;
    char why[256];
    bool valid;

    if (controllers_parse(config_text(config, CONFIG_CONTROLLERS), &voters, &count, why))
        return preflight_refuse(CONFIG_CONTROLLERS, why);
    if (config_text(config, CONFIG_CLUSTER_SECRET)[0] == '\0' &&
        controllers_are_others(voters, count, self))
        valid = preflight_refuse(
            CONFIG_CLUSTER_SECRET,
            "'controllers' names other brokers, but there is no cluster.secret.file: "
            "make one with 'openssl rand -hex 32' (or 'leat cluster format') and give "
            "it to all of them");
    else
        valid = !controllers_check(voters, count, self, listen, advertised, why) ||
                preflight_refuse(CONFIG_CONTROLLERS, why);
    free(voters);
    return valid;
}

bool preflight_check_settings(const struct config *config)
{
    const char *id = config_text(config, CONFIG_CLUSTER_ID);
    struct listeners advertised;
    struct addresses addresses;
    struct uuid parsed;
    char why[160];

    if (id[0] != '\0' && !uuid_parse(id, strlen(id), &parsed))
        return preflight_refuse(CONFIG_CLUSTER_ID,
                                "cluster.id must have 32 hexadecimal digits");
    if (!preflight_parse_addresses(config, &addresses) ||
        !preflight_check_ports_differ(&addresses))
        return false;
    if (!mqtt_rules_check(config_text(config, CONFIG_MQTT_RULES), why))
        return preflight_refuse(CONFIG_MQTT_RULES, why);
    if (!mqtt_acl_check(config_text(config, CONFIG_MQTT_ACL), why))
        return preflight_refuse(CONFIG_MQTT_ACL, why);
    if (!http_origins_check("http.cors.origins", config_text(config, CONFIG_HTTP_ORIGINS),
                            why))
        return preflight_refuse(CONFIG_HTTP_ORIGINS, why);
    if (!http_origins_check("mqtt.websocket.origins",
                            config_text(config, CONFIG_MQTT_ORIGINS), why))
        return preflight_refuse(CONFIG_MQTT_ORIGINS, why);
    advertised = addresses.listeners;
    if (listeners_advertise(&advertised, config_text(config, CONFIG_ADVERTISE),
                            "localhost", why))
        return preflight_refuse(CONFIG_ADVERTISE, why);
    return preflight_check_controllers(config, &addresses.all[0], &advertised.list[0].at);
}

/* Port 0 tests the host without disturbing a running broker. */
static bool preflight_check_hosts(const struct config *config)
{
    struct addresses addresses;
    char why[256];

    if (!preflight_parse_addresses(config, &addresses))
        return false;
    for (size_t i = 0; i < addresses.count; i++) {
        int fd;

        addresses.all[i].port = 0;
        fd = address_bind(&addresses.all[i], why);
        if (fd < 0)
            return preflight_refuse(addresses.keys[i], why);
        close(fd);
    }
    return true;
}

static bool preflight_compare_identity(const struct config *config,
                                       const struct writer *identity)
{
    const char *id = config_text(config, CONFIG_CLUSTER_ID);
    struct data_dir dir = {0};
    struct uuid configured;
    char why[256];

    if (identity_parse((const char *)identity->data, identity->len, &dir.version,
                       &dir.cluster_id, &dir.directory, &dir.node_id, why))
        return preflight_refuse(CONFIG_DATA, why);
    if (dir.node_id != config_number(config, CONFIG_NODE_ID)) {
        snprintf(why, sizeof why,
                 "the data directory belongs to broker %d, but node.id is %d",
                 dir.node_id, (int)config_number(config, CONFIG_NODE_ID));
        return preflight_refuse(CONFIG_NODE_ID, why);
    }
    if (uuid_parse(id, strlen(id), &configured) &&
        !uuid_equal(configured, dir.cluster_id))
        return preflight_refuse(
            CONFIG_CLUSTER_ID,
            "the data directory belongs to a different cluster than cluster.id says");
    return true;
}

/* A directory that is new, or that only the broker's user may read, passes. */
static bool preflight_check_identity(const struct config *config)
{
    const char *data = config_text(config, CONFIG_DATA);
    struct writer identity = writer_growing();
    char path[PATH_MAX];
    char why[160];
    bool valid;

    snprintf(path, sizeof path, "%s/identity", data);
    valid = data[0] == '\0' || small_file_read(path, &identity, why) ||
            preflight_compare_identity(config, &identity);
    writer_release(&identity);
    return valid;
}

static bool preflight_check_security(const struct config *config)
{
    const char *secret_path = config_text(config, CONFIG_CLUSTER_SECRET);
    struct certificates *certificates = NULL;
    struct first_users users = {0};
    struct logins *logins = NULL;
    struct secret secret = {0};
    char tls_why[TLS_WHY] = "";
    char why[256];
    bool valid = false;

    if (secret_path[0] != '\0' && secret_read(&secret, secret_path, why))
        SAY(ERROR, "broker.start", why);
    else if (certificates_new(&certificates, config, 1, clock_now().wall_ms, tls_why))
        SAY(ERROR, "broker.start", tls_why);
    else
        valid = first_users_open(&users, config, config_text(config, CONFIG_DATA)) &&
                logins_open(&logins, config, &secret, (struct uuid){0});
    logins_free(logins);
    first_users_release(&users);
    certificates_free(certificates);
    secret_release(&secret);
    return valid;
}

/* Permissions are not tested: the broker may run as another user. A start creates the
 * data directory first. */
static bool preflight_check_audit_file(const struct config *config)
{
    const char *path = config_text(config, CONFIG_AUDIT_FILE);
    const char *slash = strrchr(path, '/');
    char directory[PATH_MAX];

    if (slash == NULL || slash == path)
        return true;
    snprintf(directory, sizeof directory, "%.*s", (int)(slash - path), path);
    return access(directory, F_OK) == 0 || errno == EACCES ||
           strcmp(directory, config_text(config, CONFIG_DATA)) == 0 ||
           preflight_refuse(CONFIG_AUDIT_FILE,
                            "the directory of audit.log.file does not exist");
}

bool preflight_check_machine(const struct config *config)
{
    return preflight_check_identity(config) && preflight_check_security(config) &&
           preflight_check_audit_file(config) && preflight_check_hosts(config);
}
