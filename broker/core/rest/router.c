/* SPDX-License-Identifier: Apache-2.0
 *
 * From a request's path and query to its handler. */
#include "broker/core/rest/handler.h"

#include "broker/core/rest/document.h"
#include "broker/core/rest/record_job.h"
#include "broker/core/settings/config.h"
#include "proto/base/name.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

enum { PARAMETERS_MAX = 300, RESERVE_FROM_BYTES = 16 * 1024 };

struct rest_route {
    enum rest_method method;
    const char *method_name, *path;
    void (*handler)(struct rest_call *c);
    enum rpc_quota quota;
    enum api_access access;
    const char *parameters;
};

static const struct rest_route routes[] = {
#define ROUTE(method, path, handler, quota, access, parameters)        \
    {REST_##method,       #method,   path, handler, RPC_QUOTA_##quota, \
     API_ACCESS_##access, parameters},
#include "broker/core/rest/routes.def"
#undef ROUTE
};

enum { ROUTES = sizeof routes / sizeof routes[0] };

/* Takes the text up to the separator off the front, and the separator. */
static struct bytes router_cut(struct bytes *text, char separator)
{
    const uint8_t *found =
        text->len > 0 ? memchr(text->data, separator, text->len) : NULL;
    const struct bytes front = {text->data,
                                found != NULL ? (size_t)(found - text->data) : text->len};

    *text = found != NULL ? (struct bytes){found + 1, text->len - front.len - 1}
                          : (struct bytes){0};
    return front;
}

bool rest_owns_path(struct bytes path)
{
    struct bytes first;

    if (router_cut(&path, '/').len > 0)
        return false;
    first = router_cut(&path, '/');
    if (bytes_equal(first, bytes_of("metrics")))
        return bytes_equal(router_cut(&path, '/'), bytes_of("kafka"));
    return bytes_equal(first, bytes_of("v1")) || bytes_equal(first, bytes_of("topics")) ||
           bytes_equal(first, bytes_of("brokers")) ||
           bytes_equal(first, bytes_of("consumers"));
}

/* `names`: what stands for the pattern's placeholders. A trailing slash is ignored. */
static bool router_match(const char *pattern, struct bytes path, struct bytes names[2])
{
    struct bytes rest = bytes_of(pattern);
    size_t count = 0;

    names[0] = names[1] = (struct bytes){0};
    while (rest.len > 0) {
        const struct bytes wanted = router_cut(&rest, '/'), got = router_cut(&path, '/');

        if (wanted.len > 0 && wanted.data[0] == '{' && got.len > 0)
            names[count++] = got;
        else if (!bytes_equal(wanted, got))
            return false;
    }
    return path.len == 0;
}

static const struct rest_route *router_find(const struct rest_request *r,
                                            struct bytes names[2])
{
    for (size_t i = 0; i < ROUTES; i++)
        if (routes[i].method == r->method && router_match(routes[i].path, r->path, names))
            return &routes[i];
    return NULL;
}

enum rpc_quota rest_quota(const struct rest_request *r)
{
    struct bytes names[2];
    const struct rest_route *route = router_find(r, names);

    return route != NULL ? route->quota : RPC_QUOTA_NONE;
}

static int router_hex_digit(uint8_t digit)
{
    const uint8_t letter = digit | 0x20;

    if (digit >= '0' && digit <= '9')
        return digit - '0';
    return letter >= 'a' && letter <= 'f' ? letter - 'a' + 10 : -1;
}

/* A percent sign without two hexadecimal digits stands for itself, as in browsers. */
static struct bytes router_decode(struct rest_call *c, struct bytes text, bool is_query)
{
    uint8_t *out = gateway_alloc(&c->gateway, text.len + 1);
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        const bool has_two = text.data[i] == '%' && i + 2 < text.len;
        const int high = has_two ? router_hex_digit(text.data[i + 1]) : -1;
        const int low = has_two ? router_hex_digit(text.data[i + 2]) : -1;

        if (high >= 0 && low >= 0) {
            out[len++] = (uint8_t)(high << 4 | low);
            i += 2;
        } else {
            out[len++] = is_query && text.data[i] == '+' ? ' ' : text.data[i];
        }
    }
    return (struct bytes){out, len};
}

static bool router_has_word(const char *list, struct bytes word)
{
    for (struct bytes rest = bytes_of(list); rest.len > 0;)
        if (bytes_equal(router_cut(&rest, ' '), word))
            return true;
    return false;
}

static bool router_read_query(struct rest_call *c)
{
    const char *known = c->route->parameters;
    struct bytes rest = c->request.query;
    size_t count = rest.len > 0;

    for (size_t i = 0; i < rest.len; i++)
        count += rest.data[i] == '&';
    if (count > PARAMETERS_MAX) {
        rest_fail_invalid(c, "the query has more than %d parameters", PARAMETERS_MAX);
        return false;
    }
    c->parameters = gateway_alloc(&c->gateway, count * sizeof *c->parameters);
    while (rest.len > 0) {
        struct bytes value = router_cut(&rest, '&');
        const struct bytes decoded = router_decode(c, router_cut(&value, '='), true);
        const char *name = (const char *)decoded.data;

        if (decoded.len == 0 && value.len == 0)
            continue;
        if (!router_has_word(known, decoded)) {
            rest_fail_invalid(c, "unknown query parameter '%.100s'; this route takes: %s",
                              name, known[0] != '\0' ? known : "none");
            return false;
        }
        if (strcmp(name, "header") != 0 && rest_parameter(c, name).data != NULL) {
            rest_fail_invalid(c, "the query parameter '%s' is given twice", name);
            return false;
        }
        c->parameters[c->parameter_count++] =
            (struct rest_parameter){name, router_decode(c, value, true)};
    }
    return true;
}

static bool router_read_names(struct rest_call *c, const struct bytes names[2])
{
    const bool is_topic = strstr(c->route->path, "{topic}") != NULL;
    struct bytes name;
    int64_t partition;

    if (names[0].len == 0)
        return true;
    name = router_decode(c, names[0], false);
    c->names[0] = (const char *)name.data;
    if (!bytes_are_text(name) || (is_topic && !topic_name_is_valid(c->names[0]))) {
        if (is_topic || strstr(c->route->path, "{group}") != NULL)
            rest_fail_status(c, is_topic ? STATUS_INVALID_TOPIC : STATUS_INVALID_GROUP,
                             NULL);
        else
            rest_fail_invalid(c, "the name in the path is not UTF-8");
        return false;
    }
    if (names[1].len == 0)
        return true;
    c->names[1] = gateway_text(&c->gateway, names[1]);
    if (rest_parse_number(names[1], 0, INT32_MAX, &partition))
        return true;
    rest_fail_invalid(c, "a partition is a number from 0 on, not '%.100s'", c->names[1]);
    return false;
}

static void router_fail_no_route(struct rest_call *c)
{
    struct rest_error e = {404, "NO_SUCH_ROUTE", "the API has no such path",
                           "GET /v1/openapi.json lists the routes; the REST proxy's "
                           "consumers are not among them"};
    struct bytes names[2];

    for (size_t i = 0; i < ROUTES; i++)
        if (router_match(routes[i].path, c->request.path, names))
            c->allow = gateway_format(&c->gateway, "%s%s%s", c->allow ? c->allow : "",
                                      c->allow ? ", " : "", routes[i].method_name);
    if (c->allow != NULL)
        e = (struct rest_error){405, "METHOD_NOT_ALLOWED",
                                "the path does not support this method",
                                gateway_format(&c->gateway, "use one of: %s", c->allow)};
    rest_fail(c, &e);
}

void rest_reserve(struct rest_call *c, size_t bytes, gateway_then *then)
{
    if (!gateway_admit_item(c->gateway.node, 2 * c->request.body.len + bytes))
        rest_fail(c, &(struct rest_error){413, "BODY_TOO_LARGE",
                                          "decoding this body takes more memory than the "
                                          "broker's memory.limit allows for one request",
                                          "send several smaller requests"});
    else if (bytes >= RESERVE_FROM_BYTES)
        gateway_reserve(&c->gateway, bytes, then);
    else
        then(&c->gateway, NULL);
}

static void router_run_handler(struct gateway_call *g, struct gateway_step *s)
{
    if (s == NULL || !rest_step_failed(rest_of(g), s))
        rest_of(g)->route->handler(rest_of(g));
}

/* Publishing reserves for itself. Other bodies become trees (document.h). */
static size_t router_document_memory(const struct rest_call *c)
{
    const size_t bytes = c->request.body.len;

    return rest_quota(&c->request) != RPC_QUOTA_PRODUCE && bytes <= DOCUMENT_BYTES_MAX
               ? bytes * DOCUMENT_TREE_GROWTH
               : 0;
}

static void router_dispatch(struct gateway_call *g)
{
    struct rest_call *c = rest_of(g);
    const struct bytes encoding = c->request.content_encoding;
    struct bytes names[2];

    c->route = router_find(&c->request, names);
    if (c->route == NULL)
        router_fail_no_route(c);
    else if (c->route->access > config_number(g->node->o.config, CONFIG_HTTP_ACCESS))
        rest_fail(
            c, &(struct rest_error){403, "READ_ONLY",
                                    "the setting http.access does not allow this change",
                                    "use the 'leat' command, or change the setting"});
    else if (encoding.len > 0 && !bytes_equal(encoding, bytes_of("identity")))
        rest_fail(c, &(struct rest_error){415, "UNSUPPORTED_MEDIA_TYPE",
                                          "Content-Encoding is not supported",
                                          "send the body without compression"});
    else if (router_read_names(c, names) && router_read_query(c))
        rest_reserve(c, router_document_memory(c), router_run_handler);
}

void rest_begin(struct node *n, struct rest_call *c, struct instant now)
{
    c->out = writer_growing();
    gateway_begin(n, &c->gateway, now, router_dispatch);
}

void rest_release(struct rest_call *c)
{
    writer_release(&c->out);
    slice_release(&c->shared);
    record_job_release(c->job);
}

struct bytes rest_parameter(const struct rest_call *c, const char *name)
{
    for (size_t i = 0; i < c->parameter_count; i++)
        if (strcmp(c->parameters[i].name, name) == 0)
            return c->parameters[i].value;
    return (struct bytes){0};
}

bool rest_parse_number(struct bytes text, int64_t min, int64_t max, int64_t *out)
{
    const bool is_negative = text.len > 0 && text.data[0] == '-';
    int64_t value = 0;

    if (text.len == (size_t)is_negative)
        return false;
    for (size_t i = is_negative; i < text.len; i++)
        if (text.data[i] < '0' || text.data[i] > '9' ||
            __builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, text.data[i] - '0', &value))
            return false;
    value = is_negative ? -value : value;
    if (value < min || value > max)
        return false;
    *out = value;
    return true;
}

bool rest_number(struct rest_call *c, const char *name, int64_t min, int64_t max,
                 int64_t *out)
{
    const struct bytes text = rest_parameter(c, name);

    if (text.data == NULL || rest_parse_number(text, min, max, out))
        return true;
    rest_fail_invalid(c, "'%s' must be an integer from %" PRId64 " to %" PRId64, name,
                      min, max);
    return false;
}

bool rest_isolation(struct rest_call *c, bool *read_committed)
{
    const struct bytes level = rest_parameter(c, "isolation");

    *read_committed = bytes_equal(level, bytes_of("read_committed"));
    if (*read_committed || level.data == NULL ||
        bytes_equal(level, bytes_of("read_uncommitted")))
        return true;
    rest_fail_invalid(c, "'isolation' must be read_committed or read_uncommitted");
    return false;
}

bool rest_has_type(const struct rest_call *c, const char *type)
{
    const struct bytes sent = c->request.content_type;
    const size_t len = strlen(type);

    return sent.len >= len && strncasecmp((const char *)sent.data, type, len) == 0 &&
           (sent.len == len || sent.data[len] == ';' || sent.data[len] == ' ');
}
