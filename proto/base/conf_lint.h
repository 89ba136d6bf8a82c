/* SPDX-License-Identifier: Apache-2.0
 *
 * Lines of a settings file (conf.h) that are valid, but probably do not mean what their
 * author thinks. Releases have accepted such files, so callers warn and go on. */
#pragma once

#include "proto/base/bytes.h"

enum { CONF_LINT_WARNINGS_MAX = 10 };

/* `text` names the line and the key, never the value, which may be a secret. `section`
 * is empty before the first section. Both are borrowed for the call. */
typedef void conf_lint_fn(void *ctx, struct bytes section, const char *text);

/* Calls `warn` for each key that is repeated in its section, and for each unquoted value
 * in which ";" or "//" follows a blank. Stops at a syntax error, and after
 * CONF_LINT_WARNINGS_MAX warnings. Without memory, repeated keys go unnoticed. */
void conf_lint(struct bytes file, conf_lint_fn *warn, void *ctx);
