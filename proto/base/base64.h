/* SPDX-License-Identifier: Apache-2.0
 *
 * Bytes as text, as logins send them: with padding in SCRAM, in the alphabet for URLs and
 * without padding in signed tokens (RFC 4648). There is one text for each value, and only
 * that one is read. */
#pragma once

#include "proto/base/bytes.h"

enum base64 { BASE64_PADDED, BASE64_URL };

void base64_write(struct writer *to, enum base64 kind, struct bytes data);
/* False when the text is not valid, or `to` is full. */
bool base64_read(struct writer *to, enum base64 kind, struct bytes text);
