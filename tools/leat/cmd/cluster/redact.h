/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps secrets out of `leat cluster report`. Brokers already hide the settings that they
 * know to be secret. This covers what they cannot know: credentials inside a URL, and a
 * key or token that was pasted where it does not belong. Pure. */
#pragma once

#include <stdbool.h>
#include <stdio.h>

#define REDACTED "[hidden]"

/* The name of a setting says that its value is a password, key, token or secret. */
bool redact_is_secret_setting(const char *key);

/* Copies `text`, replacing with REDACTED: the user and password of each URL, its query,
 * private keys in PEM, and JSON Web Tokens. Nothing is hidden past the end of a line. */
void redact_write(FILE *to, const char *text);
