/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/http_access.h"

#include "broker/core/security/origin.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static bool access_equal_folded(struct bytes a, struct bytes b)
{
    return a.len == b.len && a.len > 0 &&
           strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

/* Takes an item off the front of a comma-separated list; empty at its end. */
static struct bytes access_next_item(const char **list)
{
    const char *from = *list + strspn(*list, ", ");

    *list = from + strcspn(from, ", ");
    return (struct bytes){(const uint8_t *)from, (size_t)(*list - from)};
}

static bool access_list_has(const char *list, struct bytes wanted)
{
    for (struct bytes item; (item = access_next_item(&list)).len > 0;)
        if (access_equal_folded(item, wanted))
            return true;
    return false;
}

/* What follows "://"; empty if it has none. */
static struct bytes access_authority(struct bytes origin)
{
    const uint8_t *found =
        origin.len > 0 ? memmem(origin.data, origin.len, "://", 3) : NULL;

    return found != NULL
               ? (struct bytes){found + 3, origin.len - (size_t)(found + 3 - origin.data)}
               : (struct bytes){0};
}

enum http_origin http_origin_of(const char *list, const struct http_head *head)
{
    if (head->origin.data == NULL)
        return ORIGIN_SAME;
    if (access_list_has(list, head->origin) && !bytes_equal(head->origin, bytes_of("*")))
        return ORIGIN_LISTED;
    if (access_equal_folded(access_authority(head->origin), head->host))
        return ORIGIN_SAME;
    return access_list_has(list, bytes_of("*")) ? ORIGIN_ANY : ORIGIN_FOREIGN;
}

bool http_origins_check(const char *setting, const char *list, char why[static 160])
{
    for (struct bytes item; (item = access_next_item(&list)).len > 0;) {
        const struct bytes authority = access_authority(item);

        if (bytes_equal(item, bytes_of("*")) ||
            (authority.len > 0 && memchr(authority.data, '/', authority.len) == NULL &&
             memchr(authority.data, '*', authority.len) == NULL))
            continue;
        snprintf(why, 160,
                 "%s: '%.*s' is neither * nor an origin such as "
                 "https://app.example.com, without a path",
                 setting, (int)(item.len < 50 ? item.len : 50), (const char *)item.data);
        return false;
    }
    return true;
}

bool http_host_is_ours(const struct door *listener, struct bytes host)
{
    const char *list = config_text(listener->config, CONFIG_HTTP_HOSTS);
    const uint8_t *colon;
    struct origin address;
    char text[64];

    if (host.len == 0 || host.data[0] == '[' || access_list_has(list, host))
        return true; /* no browser, an IPv6 address, or listed with its port */
    colon = memchr(host.data, ':', host.len);
    host.len = colon != NULL ? (size_t)(colon - host.data) : host.len;
    snprintf(text, sizeof text, "%.*s", (int)host.len, (const char *)host.data);
    for (size_t i = 0; i < listener->advertised->count; i++)
        if (access_equal_folded(host, bytes_of(listener->advertised->list[i].at.host)))
            return true;
    return origin_parse(text, &address) ||
           access_equal_folded(host, bytes_of("localhost")) ||
           access_equal_folded(host, bytes_of(listener->machine)) ||
           access_list_has(list, host) || access_list_has(list, bytes_of("*"));
}

static const struct rest_error foreign_origin = {
    403, "ORIGIN_NOT_ALLOWED", "the request comes from a web page of another origin",
    "add that origin to the setting http.cors.origins; or, for the console behind a "
    "proxy, "
    "pass the Host header on with its port"};
static const struct rest_error foreign_host = {
    403, "HOST_NOT_ALLOWED",
    "the Host header names no host that this broker knows as its own",
    "use its address, add the name to the setting http.hosts, or configure 'login'"};
static const struct rest_error only_loopback = {
    403, "LOOPBACK_ONLY", "without authentication the API answers only to this machine",
    "configure users and the setting 'login', or set http.allow.anonymous=true"};
static const struct rest_error tls_required = {
    403, "TLS_REQUIRED", "the settings 'tls' or http.tls require TLS", "use https://"};
static const struct rest_error certificate_required = {
    403, "CERTIFICATE_REQUIRED", "the setting client.auth requires a client certificate",
    "use https:// with a certificate, or set listener.http.client.auth=requested"};
static const struct rest_error login_required = {
    401, "AUTHENTICATION_REQUIRED", "the request has no credentials",
    "send a password (Basic), a token (Bearer), or a client certificate"};

static const struct rest_error *access_check_transport(const struct http_api *api,
                                                       const struct http_client *client,
                                                       const struct http_head *head)
{
    if (http_origin_of(config_text(api->door.config, CONFIG_HTTP_ORIGINS), head) ==
        ORIGIN_FOREIGN)
        return &foreign_origin;
    if (api->needs_tls && !client->is_encrypted && !client->is_loopback)
        return &tls_required;
    return api->needs_certificate && !client->has_certificate ? &certificate_required
                                                              : NULL;
}

static const struct rest_error *access_check_anonymous(const struct http_api *api,
                                                       const struct http_client *client,
                                                       const struct http_head *head)
{
    if (api->door.login != 0)
        return &login_required;
    if (!client->is_loopback && !config_number(api->door.config, CONFIG_HTTP_ANONYMOUS))
        return &only_loopback;
    return http_host_is_ours(&api->door, head->host) ? NULL : &foreign_host;
}

static bool access_is_token(struct bytes authorization)
{
    return authorization.len > 7 &&
           strncasecmp((const char *)authorization.data, "Bearer ", 7) == 0;
}

enum http_access http_access_decide(const struct http_api *api,
                                    const struct http_client *client,
                                    const struct http_head *head,
                                    const struct rest_error **refusal)
{
    const bool has_credentials = head->authorization.data != NULL && api->door.login != 0;

    *refusal = access_check_transport(api, client, head);
    if (*refusal != NULL)
        return HTTP_REFUSED;
    /* A browser adds a stored password or certificate to the requests of any page. */
    if (http_origin_of(config_text(api->door.config, CONFIG_HTTP_ORIGINS), head) ==
            ORIGIN_ANY &&
        (has_credentials ? !access_is_token(head->authorization)
                         : client->has_certificate))
        *refusal = &foreign_origin;
    else if (has_credentials)
        return HTTP_BY_CREDENTIALS;
    else if (!client->has_certificate)
        *refusal = access_check_anonymous(api, client, head);
    if (*refusal != NULL)
        return HTTP_REFUSED;
    return client->has_certificate ? HTTP_BY_CERTIFICATE : HTTP_ANONYMOUS;
}
