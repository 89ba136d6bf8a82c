/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/partition_flag.h"

#include "tools/leat/cli/units.h"
#include "tools/leat/output/screen.h"

int partition_flag_check(const struct invocation *i, const leat_reply *partitions)
{
    const leat_partition_row *row;
    bool selects_any = false;
    int64_t number, last = -1;
    const char *text;

    for (size_t at = 0; (row = leat_reply_partition(partitions, at)) != NULL; at++) {
        if (row->code != LEAT_OK)
            return fail(i->output, exit_code_of(row->code), "topic %s: %s", row->topic,
                        leat_code_text(row->code));
        last = row->partition > last ? row->partition : last;
        selects_any |= partition_flag_selects(i, row->partition);
    }
    for (unsigned n = 0; (text = flag_nth(i, "partition", n)) != NULL; n++) {
        if (!parse_number(text, 0, INT32_MAX, &number))
            return fail(i->output, EXIT_USAGE,
                        "-p '%s': give one partition's number; repeat -p for more", text);
        if (selects_any && number > last)
            print_error("leat: -p %s is ignored: there is no such partition", text);
    }
    return selects_any ? EXIT_DONE
                       : fail(i->output, EXIT_NOT_FOUND, "there is no such partition");
}

bool partition_flag_selects(const struct invocation *i, int32_t partition)
{
    const char *text;
    int64_t number;

    for (unsigned n = 0; (text = flag_nth(i, "partition", n)) != NULL; n++)
        if (parse_number(text, 0, INT32_MAX, &number) && number == partition)
            return true;
    return !flag_given(i, "partition");
}
