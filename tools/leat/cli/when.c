/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/when.h"

#include "tools/leat/cli/command.h"
#include "tools/leat/cli/units.h"

#include <time.h>

const char *when_in(const char *where)
{
    int64_t v;

    if (where[0] == '@')
        return where + 1;
    if (parse_number(where, INT64_MIN, INT64_MAX, &v))
        return NULL;
    return parse_time(where, 0, &v) != WHEN_WRONG ? where : NULL;
}

bool when_read(const struct output *o, const char *text, int64_t *out_ms)
{
    time_t seconds;
    char shown[64];
    struct tm tm;

    switch (parse_time(text, (int64_t)time(NULL) * 1000, out_ms)) {
    case WHEN_WRONG:
        fail(o, EXIT_USAGE,
             "'%s' is not a valid time: write 2026-11-22T08:00:00Z, '2026-11-22 08:00' "
             "(local time), 2026-11-22, yesterday, 2h or 7d (that long ago), or unix "
             "seconds",
             text);
        return false;
    case WHEN_EXACT: break;
    case WHEN_UTC: say(o, "leat: '%s' begins at midnight UTC", text); break;
    case WHEN_LOCAL:
        seconds = (time_t)(*out_ms / 1000);
        localtime_r(&seconds, &tm);
        strftime(shown, sizeof shown, "%Y-%m-%d %H:%M:%S %z", &tm);
        say(o, "leat: '%s' is taken as local time: %s", text, shown);
        break;
    }
    return true;
}
