/* SPDX-License-Identifier: Apache-2.0
 *
 * The signature algorithms of tokens, and the check of one signature with one key. */
#pragma once

#include "proto/auth/refusal.h"
#include "proto/base/bytes.h"

struct evp_pkey_st;

enum token_algorithm {
#define TOKEN_ALGORITHM(id, name, scheme, digest) TOKEN_##id,
#include "proto/auth/token_algorithms.def"
#undef TOKEN_ALGORITHM
    TOKEN_ALGORITHMS
};

/* False if `name` is NULL or not supported, as "none" and "HS256" are. */
bool token_algorithm_parse(const char *name, enum token_algorithm *out);

/* `key` is of the type that the algorithm needs. TOKEN_SIGNATURE, NO_MEMORY. */
REFUSAL_MUST_CHECK enum refusal token_signature_verify(struct evp_pkey_st *key,
                                                       enum token_algorithm algorithm,
                                                       struct bytes text,
                                                       struct bytes signature);
