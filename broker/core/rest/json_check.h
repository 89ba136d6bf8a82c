/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes ordinary JSON without building it, as most values are stored as they were
 * sent. It refuses nothing: what it does not recognize goes to jansson, which is many
 * times slower. fuzz_rest.c checks that jansson accepts all that is recognized here. */
#pragma once

#include "proto/base/bytes.h"

/* Bytes of the value that `text` begins with. 0 if that is invalid, nested more than 64
 * deep, or has a NUL, an unpaired surrogate or a number that may overflow a double. */
size_t json_check_value(struct bytes text);
