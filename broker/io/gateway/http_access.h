/* SPDX-License-Identifier: Apache-2.0
 *
 * Who may use the HTTP API (docs/secure/http-mqtt.md). Pure decisions about a request's
 * head.
 */
#pragma once

#include "broker/core/rest/rest.h"
#include "broker/io/gateway/http_api.h"

enum http_access {
    HTTP_REFUSED,
    HTTP_ANONYMOUS,
    HTTP_BY_CERTIFICATE,
    HTTP_BY_CREDENTIALS, /* those in Authorization, which are still to be checked */
};

/* `*refusal` is set with HTTP_REFUSED. */
enum http_access http_access_decide(const struct http_api *api,
                                    const struct http_client *client,
                                    const struct http_head *head,
                                    const struct rest_error **refusal);

enum http_origin {
    ORIGIN_SAME, /* or none was sent */
    ORIGIN_LISTED,
    ORIGIN_ANY, /* by "*", which does not cover a browser's stored credentials */
    ORIGIN_FOREIGN,
};

/* `list`: the value of http.cors.origins or mqtt.websocket.origins. */
enum http_origin http_origin_of(const char *list, const struct http_head *head);
/* Checks one of those settings; false with a sentence. */
bool http_origins_check(const char *setting, const char *list, char why[static 160]);
/* A web page can make a name of its own resolve to this machine, and would then be of the
 * same origin as the listener. It cannot do that with an address or one of our names. */
bool http_host_is_ours(const struct door *listener, struct bytes host);
