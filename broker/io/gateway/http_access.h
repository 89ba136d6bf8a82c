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
    ORIGIN_SAME,   /* or none was sent */
    ORIGIN_LISTED, /* in http.cors.origins */
    ORIGIN_ANY,    /* by its "*", which does not cover a browser's stored credentials */
    ORIGIN_FOREIGN,
};

enum http_origin http_origin_of(const struct config *config,
                                const struct http_head *head);
/* The setting http.cors.origins; false with a sentence. */
bool http_origins_check(const char *list, char why[static 160]);
