/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the cells of a table the types of a JSON Schema. Nothing else is validated. */
#pragma once

#include "proto/schema/schema_walk.h"

/* Copies valid `json`. A string in a top-level member becomes the number, boolean or null
 * that the schema's `properties` ask for; an empty one is left out if null is not
 * allowed. Fails if the string is none of these. */
bool json_schema_encode(struct schema_walk *w, struct bytes properties,
                        struct bytes json);
