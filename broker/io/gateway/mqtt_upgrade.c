/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/mqtt_upgrade.h"

#include "broker/io/gateway/http_access.h"
#include "proto/base/amount.h"
#include "proto/base/base64.h"
#include "proto/base/check.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

enum { KEY_BYTES = 16, KEY_TEXT_BYTES = 24, ORIGIN_SHOWN_BYTES = 100 };

static const struct rest_error head_too_large = {
    431, "HEADERS_TOO_LARGE", "the request line and the headers have more than 16 KiB",
    "send fewer or shorter headers"};
static const struct rest_error malformed_request = {
    400, "MALFORMED_REQUEST", "the request is not valid HTTP/1.1",
    "send HTTP/1.1 as RFC 9112 defines it, with a Host header"};
static const struct rest_error unknown_path = {
    404, "NOT_FOUND", "this port serves only MQTT, and MQTT over WebSocket at /mqtt",
    "use the path /mqtt; the HTTP API is on http.listen"};
static const struct rest_error upgrade_required = {
    426, "UPGRADE_REQUIRED", "the request is no upgrade to WebSocket version 13",
    "a proxy must use HTTP/1.1, and pass on the headers Upgrade and Connection"};
static const struct rest_error malformed_upgrade = {
    400, "MALFORMED_REQUEST", "the WebSocket handshake is not valid",
    "send GET with a Sec-WebSocket-Key of 16 bytes in base64, and without a body"};
static const struct rest_error subprotocol_required = {
    400, "SUBPROTOCOL_REQUIRED", "the WebSocket handshake lacks the subprotocol mqtt",
    "send Sec-WebSocket-Protocol: mqtt"};
static const struct rest_error foreign_page = {
    403, "ORIGIN_NOT_ALLOWED", "the WebSocket comes from a web page of another origin",
    "add that origin to the setting mqtt.websocket.origins"};

static bool upgrade_key_is_valid(struct bytes key)
{
    uint8_t room[KEY_TEXT_BYTES];
    struct writer decoded = writer_fixed(room, sizeof room);

    return key.len == KEY_TEXT_BYTES && base64_read(&decoded, BASE64_PADDED, key) &&
           decoded.len == KEY_BYTES;
}

/* Libraries such as paho send an Origin too, which a proxy makes look foreign. Browsers
 * also send Pragma and a Mozilla User-Agent, and a page can remove neither. */
static bool upgrade_is_from_web_page(const struct http_head *head)
{
    static const char browser[] = "Mozilla/";

    return head->origin.data != NULL &&
           (head->pragma.data != NULL ||
            (head->user_agent.len >= sizeof browser - 1 &&
             memcmp(head->user_agent.data, browser, sizeof browser - 1) == 0));
}

static bool upgrade_allows_web_page(const struct door *listener, bool has_certificate,
                                    const struct http_head *head)
{
    const char *origins = config_text(listener->config, CONFIG_MQTT_ORIGINS);
    struct http_head trusted = *head;

    /* Where no login stops it, a page could be of the same origin by DNS rebinding. */
    if (door_number(listener, CONFIG_LOGIN) == 0 && !has_certificate &&
        !http_host_is_ours(listener, head->host))
        trusted.host = (struct bytes){0};
    switch (http_origin_of(origins, &trusted)) {
    case ORIGIN_SAME:
    case ORIGIN_LISTED: return true;
    case ORIGIN_ANY: return !has_certificate;
    case ORIGIN_FOREIGN: break;
    }
    return false;
}

static const struct rest_error *upgrade_check(const struct door *listener,
                                              bool has_certificate, struct bytes text,
                                              struct http_head *head)
{
    if (text.len > MQTT_UPGRADE_BYTES_MAX)
        return &head_too_large;
    if (http_head_parse(text, head) != NULL || head->lacks_host)
        return &malformed_request;
    if (!bytes_equal(head->path, bytes_of("/mqtt")))
        return &unknown_path;
    if (head->is_old || !head->wants_websocket ||
        !bytes_equal(head->websocket_version, bytes_of("13")))
        return &upgrade_required;
    if (strcmp(head->method, "GET") != 0 || head->content_length > 0 ||
        head->is_chunked || !upgrade_key_is_valid(head->websocket_key))
        return &malformed_upgrade;
    if (!head->offers_mqtt)
        return &subprotocol_required;
    if (upgrade_is_from_web_page(head) &&
        !upgrade_allows_web_page(listener, has_certificate, head))
        return &foreign_page;
    return NULL;
}

static void upgrade_write_acceptance(struct writer *w, struct bytes key)
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    uint8_t text[KEY_TEXT_BYTES + sizeof guid - 1], digest[SHA_DIGEST_LENGTH];

    CHECK(key.len == KEY_TEXT_BYTES);
    memcpy(mempcpy(text, key.data, key.len), guid, sizeof guid - 1);
    CHECK(SHA1(text, sizeof text, digest) != NULL);
    write_text(w, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                  "Connection: Upgrade\r\nSec-WebSocket-Protocol: mqtt\r\n"
                  "Sec-WebSocket-Accept: ");
    base64_write(w, BASE64_PADDED, (struct bytes){digest, sizeof digest});
    write_text(w, "\r\n\r\n");
}

static void upgrade_write_error(struct writer *w, const struct http_head *head,
                                const struct rest_error *e)
{
    struct writer body = writer_growing();

    rest_error_write(&body, bytes_of(""), e);
    write_u8(&body, '\n');
    http_write_status(w, e->status, REST_JSON_TYPE, true);
    if (e == &upgrade_required)
        write_text(w, "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
    http_write_length(w, body.len);
    if (strcmp(head->method, "HEAD") != 0)
        write_bytes(w, body.data, body.len);
    w->failed |= body.failed;
    writer_release(&body);
}

bool mqtt_upgrade_respond(const struct door *listener, bool has_certificate,
                          struct bytes head, struct writer *response,
                          char refusal[static MQTT_UPGRADE_REFUSAL_BYTES])
{
    struct http_head parsed = {.method = "GET"};
    const struct rest_error *e = upgrade_check(listener, has_certificate, head, &parsed);

    if (e == NULL) {
        upgrade_write_acceptance(response, parsed.websocket_key);
        return true;
    }
    upgrade_write_error(response, &parsed, e);
    if (e == &foreign_page)
        (void)snprintf(refusal, MQTT_UPGRADE_REFUSAL_BYTES, "%s, '%.*s': %s", e->message,
                       (int)amount_min(parsed.origin.len, ORIGIN_SHOWN_BYTES),
                       (const char *)parsed.origin.data, e->hint);
    else
        (void)snprintf(refusal, MQTT_UPGRADE_REFUSAL_BYTES, "%s: %s", e->message,
                       e->hint);
    return false;
}
