/* SPDX-License-Identifier: Apache-2.0
 *
 * Spells JSON as the Kafka REST proxy serializes it, so that equal keys have equal bytes
 * and so one partition. That is Jackson's output: no white space; UTF-8 as it is, but for
 * \u escapes of control characters and of those beyond U+FFFF; integers as they are, and
 * other numbers as by Java's Double.toString. Members keep their order. */
#pragma once

#include "proto/base/bytes.h"

enum { JSON_COMPACT_GROWTH = 3 }; /* maximum ratio of output to input size */

/* `value` has passed json_check_value. */
void json_compact(struct writer *out, struct bytes value);
