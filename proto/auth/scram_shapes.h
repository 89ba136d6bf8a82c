/* SPDX-License-Identifier: Apache-2.0
 *
 * SCRAM tells a user's salt and iterations before any proof, and each tool that creates
 * users has its own habits for both. An unknown user must get one of the shapes that real
 * users have, or the answer shows who exists. */
#pragma once

#include "proto/auth/scram_keys.h"

struct scram_shape {
    uint32_t iterations;
    uint32_t salt_len; /* 0: a number of 130 bits in base 36, as Kafka's tools make it */
    size_t users;
};

/* Those in use for one hash. Zeroed it is empty. */
struct scram_shapes {
    struct scram_shape *list;
    size_t count;
};

void scram_shapes_release(struct scram_shapes *s);
void scram_shapes_add(struct scram_shapes *s, const struct scram_salt *salt);
/* Of a salt that was added. */
void scram_shapes_remove(struct scram_shapes *s, const struct scram_salt *salt);

/* Gives keys from scram_keys_decoy one of the shapes, if there is any. The choice depends
 * on the decoy and on which shapes exist, not on their order or numbers of users. */
REFUSAL_MUST_CHECK enum refusal scram_shapes_disguise(const struct scram_shapes *s,
                                                      struct scram_keys *decoy);
