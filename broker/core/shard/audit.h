/* SPDX-License-Identifier: Apache-2.0
 *
 * Lines of the audit log that concern a request. None is left out or merged with another;
 * the shell writes them whatever log.level is (docs/secure/audit-log.md). */
#pragma once

#include "broker/core/settings/choices.h"
#include "broker/core/shard/request.h"

enum { AUDIT_NAME_MAX = 256 }; /* bytes of a name that a client chose, in one line */
/* Lines for the items of one request that a client with few rights can make long. */
enum { AUDIT_ITEMS_MAX = 1000 };

/* Valid during the call that receives it. */
struct audit_line {
    enum log_level level;
    const char *event;
    const char *text;
    const char *principal; /* "User:alice" */
    const char *address;   /* without the port */
    const char *request;   /* its name */
    uint64_t request_id; /* the same in all lines that one process writes of a request */
};

/* The text is "PRINCIPAL from ADDRESS " and then `format`. `r->who` is not NULL.
 * `request` NULL: the native request's name. */
void audit_write(struct request *r, enum log_level level, const char *event,
                 const char *request, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
