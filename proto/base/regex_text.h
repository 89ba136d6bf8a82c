/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares a regular expression of RE2 or Java for PCRE2. */
#pragma once

/* They take the hyphen of `[\w-.]` literally; PCRE2 does so only if it is escaped. `out`
 * has room for twice the text, and its NUL. */
void regex_escape_hyphens(const char *text, char *out);
