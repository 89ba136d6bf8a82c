/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/invariant.h"

#ifdef LEAT_INSPECT
bool full_checks_enabled = true;
#else
bool full_checks_enabled;
#endif

void invariant_require(const char *violated, const char *file, int line, const char *func)
{
    if (violated != NULL)
        check_failed(file, line, func, violated);
}
