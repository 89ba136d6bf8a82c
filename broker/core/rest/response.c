/* SPDX-License-Identifier: Apache-2.0
 *
 * How a call ends: with a document, or with an error. */
#include "broker/core/rest/handler.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const struct {
    enum status status;
    int http_status;
    const char *hint;
} known_errors[] = {
#define REST_ERROR(name, http_status, hint) {STATUS_##name, http_status, hint},
#include "broker/core/rest/errors.def"
#undef REST_ERROR
};

/* All paths but /v1 and /metrics/kafka. */
static bool response_is_for_proxy(struct bytes path)
{
    return rest_owns_path(path) && path.data[1] != 'v' && path.data[1] != 'm';
}

struct rest_error rest_error_of(enum status status, const char *message)
{
    const bool may_retry = status_is_retriable(status);
    struct rest_error e;

    /* The client may ask any broker, so these mean that there is none to relay to. */
    if (status == STATUS_NOT_LEADER || status == STATUS_NOT_COORDINATOR) {
        status = status == STATUS_NOT_LEADER ? STATUS_LEADER_NOT_AVAILABLE
                                             : STATUS_COORDINATOR_NOT_AVAILABLE;
        message = NULL;
    }
    e = (struct rest_error){
        .status = may_retry ? 503 : 500,
        .code = status_name(status),
        .message = message != NULL && message[0] != '\0' ? message : status_text(status),
        .hint = may_retry ? "try again; if it persists, GET /v1/problems says why"
                          : "look for the cause in the broker's log"};

    for (size_t i = 0; i < sizeof known_errors / sizeof known_errors[0]; i++) {
        if (known_errors[i].status != status)
            continue;
        e.status = known_errors[i].http_status;
        e.hint = known_errors[i].hint;
    }
    return e;
}

/* The REST proxy's codes that clients look for; otherwise it uses the HTTP status. */
static int response_proxy_code(const struct rest_error *e)
{
    if (strcmp(e->code, status_name(STATUS_UNKNOWN_TOPIC_OR_PARTITION)) == 0)
        return 40401;
    if (strcmp(e->code, "UNKNOWN_PARTITION") == 0)
        return 40402;
    return e->status == 401   ? 40101
           : e->status == 403 ? 40301
           : e->status == 503 ? 50003
                              : e->status;
}

void rest_error_write(struct writer *out, struct bytes path, const struct rest_error *e)
{
    json_put_open(out, NULL, '{');
    if (response_is_for_proxy(path))
        json_put_number(out, "error_code", response_proxy_code(e));
    json_put_text(out, "error", e->code);
    json_put_text(out, "message", e->message);
    json_put_text(out, "hint", e->hint);
    json_put_close(out, '}');
}

void rest_respond(struct rest_call *c, int status)
{
    c->status = status;
    c->content_type = response_is_for_proxy(c->request.path) && status < 400
                          ? "application/vnd.kafka.v2+json"
                          : REST_JSON_TYPE;
    if (c->out.len > 0)
        write_u8(&c->out, '\n');
    gateway_finish(&c->gateway);
}

void rest_fail(struct rest_call *c, const struct rest_error *e)
{
    c->out.len = 0;
    rest_error_write(&c->out, c->request.path, e);
    rest_respond(c, e->status);
}

void rest_fail_status(struct rest_call *c, enum status status, const char *message)
{
    const struct rest_error e = rest_error_of(status, message);

    rest_fail(c, &e);
}

void rest_fail_invalid(struct rest_call *c, const char *format, ...)
{
    char message[512];
    va_list args;

    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    rest_fail_status(c, STATUS_INVALID_REQUEST, message);
}

void rest_respond_by_outcomes(struct rest_call *c, Leat__SecurityOutcome *const *outcomes,
                              size_t count, int status)
{
    for (size_t i = 0; i < count; i++) {
        if (outcomes[i]->error) {
            rest_fail_status(c, (enum status)outcomes[i]->error,
                             outcomes[i]->error_message);
            return;
        }
    }
    rest_respond(c, status);
}

bool rest_step_failed(struct rest_call *c, const struct gateway_step *s)
{
    if (s->request.status)
        rest_fail_status(c, s->request.status, s->request.message);
    return s->request.status != STATUS_OK;
}
