/* SPDX-License-Identifier: Apache-2.0
 *
 * Hints in the words of those who come from Kafka (words.def). */
#pragma once

#include <stddef.h>

enum word_place { WORD_NOUN, WORD_VERB, WORD_FLAG, WORD_SETTING };

/* What this word of somebody else's is here; NULL if it is nobody's. */
const char *word_here(enum word_place place, const char *word, size_t len);
