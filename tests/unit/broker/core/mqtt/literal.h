/* SPDX-License-Identifier: Apache-2.0
 *
 * String literals as bytes, which may contain zeros. */
#pragma once

#include "proto/base/bytes.h"

#define LITERAL(text)              ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define ASSERT_BYTES(actual, text) ck_assert(bytes_equal(actual, LITERAL(text)))
