/* SPDX-License-Identifier: Apache-2.0
 *
 * Who a client is when it has shown a certificate: "User:" and its subject, or what
 * ssl.principal.mapping.rules make of that, as in Kafka:
 *
 *     RULE:^CN=(.*?),OU=Services.*$/$1/L, DEFAULT
 *
 * The first rule whose pattern (pattern.h) matches the whole subject gives the name: its
 * replacement, with $1 for the first group, in lower (L) or upper (U) case, ASCII letters
 * only. DEFAULT takes the subject as it is. */
#pragma once

#include "proto/tls/context.h"
#include "proto/base/bytes.h"

struct principal_rules;

/* INVALID_CONFIG, and `why` names the rule and what is wrong with it; NO_MEMORY. A text
 * without rules means DEFAULT. */
STATUS_MUST_CHECK enum status principal_rules_new(struct principal_rules **out,
                                                  const char *text,
                                                  char why[static TLS_WHY]);
void principal_rules_free(struct principal_rules *r); /* NULL is fine */

/* Append the principal of a client with this subject (tls_subject); without a
 * certificate, `subject` with NULL data, "User:ANONYMOUS". False: no rule matches, or one
 * cannot be decided, so the client is nobody and must go. */
bool principal_of(const struct principal_rules *r, struct bytes subject,
                  struct writer *out);
