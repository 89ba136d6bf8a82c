/* SPDX-License-Identifier: Apache-2.0
 *
 * Scalar values in JSON, the same for Avro and Protobuf. The `put` functions append to
 * the walk's output. The `take` functions read a JSON value; they accept numbers and
 * booleans in strings too, as tables have them. */
#pragma once

#include "proto/base/calendar.h"
#include "proto/schema/schema_walk.h"

enum { DECIMAL_BYTES_MAX = 64, DECIMAL_SCALE_MAX = 150 };

/* Strings where JavaScript would round them, and for NaN and the infinities. */
void value_put_signed(struct schema_walk *w, int64_t number);
void value_put_unsigned(struct schema_walk *w, uint64_t number);
/* The bits of a float (`len` 4) or a double (8). */
void value_put_real(struct schema_walk *w, uint64_t bits, size_t len);
/* Fails unless it is UTF-8. */
bool value_put_string(struct schema_walk *w, struct bytes text);
bool value_put_base64(struct schema_walk *w, struct bytes data);
/* A string. `unscaled` is in two's complement, big-endian. */
bool value_put_decimal(struct schema_walk *w, struct bytes unscaled, int64_t scale);
/* RFC 3339 with `digits` of the `fraction`; false, with nothing written or failed,
 * outside the years 1 to 9999. */
bool value_put_time(struct schema_walk *w, int64_t seconds, int64_t fraction,
                    unsigned digits, bool is_utc);

/* Little-endian, of 4 or 8 bytes. */
uint64_t value_load_fixed(struct bytes data);
void value_write_fixed(struct writer *out, uint64_t bits, size_t len);

bool value_take_bool(struct schema_walk *w, struct bytes value, bool *out);
bool value_take_signed(struct schema_walk *w, struct bytes value, int64_t min,
                       int64_t max, int64_t *out);
bool value_take_unsigned(struct schema_walk *w, struct bytes value, uint64_t max,
                         uint64_t *out);
bool value_take_real(struct schema_walk *w, struct bytes value, size_t len,
                     uint64_t *out);
/* These append to the output. */
bool value_take_base64(struct schema_walk *w, struct bytes value);
/* In as few bytes as hold it. Digits beyond `scale` must be zeros. `precision` 0: any. */
bool value_take_decimal(struct schema_walk *w, struct bytes value, int64_t scale,
                        int64_t precision);

/* Puts `prefix` before the output from `at` on. */
void value_insert(struct writer *out, size_t at, struct bytes prefix);
