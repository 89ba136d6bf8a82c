/* SPDX-License-Identifier: Apache-2.0
 *
 * leat group reset: plan, ask, save what it undoes, carry out. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/group/offsets_file.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/when.h"

#include <stdio.h>
#include <string.h>

struct reset {
    enum leat_reset to;
    int64_t value;
    struct offset_rows rows;
};

static int read_target(struct invocation *i, struct reset *r)
{
    const char *to = flag_text(i, "to", NULL), *shift = flag_text(i, "shift", NULL);
    const char *file = flag_text(i, "file", NULL);

    if ((to != NULL) + (shift != NULL) + (file != NULL) != 1)
        return fail(i->output, EXIT_USAGE, "give one of --to, --shift and --file");
    if (file != NULL) {
        r->to = LEAT_EXPLICIT;
        return flag_given(i, "topic")
                   ? fail(i->output, EXIT_USAGE, "--file names the topics")
                   : offsets_file_read(i->output, file, &r->rows);
    }
    if (shift != NULL) {
        r->to = LEAT_SHIFT;
        if (!parse_number(shift, -INT64_MAX, INT64_MAX, &r->value))
            return fail(i->output, EXIT_USAGE, "--shift '%s': a number of records",
                        shift);
    } else if (strcmp(to, "earliest") == 0) {
        r->to = LEAT_TO_EARLIEST;
    } else if (strcmp(to, "latest") == 0) {
        r->to = LEAT_TO_LATEST;
    } else if (when_in(to) != NULL) {
        r->to = LEAT_TO_TIME;
        if (!when_read(i->output, when_in(to), &r->value))
            return EXIT_USAGE;
    } else {
        r->to = LEAT_TO_OFFSET;
        if (!parse_number(to, 0, INT64_MAX, &r->value))
            return fail(i->output, EXIT_USAGE,
                        "--to '%s': earliest, latest, an offset or @TIME", to);
    }
    return offset_rows_add_topic_flags(i, &r->rows);
}

static int ask_broker(struct invocation *i, const struct reset *r, bool plan,
                      leat_reply **reply)
{
    leat_client *client = session_client(i->session);
    leat_error error;

    if (client == NULL)
        return EXIT_REFUSED;
    if (leat_group_reset(client, i->arguments[0], r->to, r->value, r->rows.at,
                         r->rows.count, plan, reply, session_timeout_ms(i->session),
                         &error) != LEAT_OK)
        return fail_error(i->output, &error);
    return EXIT_DONE;
}

/* Print the plan (or what was done); EXIT_REFUSED if a row failed. */
static int print_rows(struct invocation *i, const leat_reply *reply, bool only_failed)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},   {"partition", COLUMN_NUMBER}, {"before", COLUMN_NUMBER},
        {"after", COLUMN_NUMBER}, {"error", COLUMN_TEXT},
    };
    struct table *t = table_new(i->output, columns, 5);
    const leat_group_offset_row *row;
    int code = EXIT_DONE;

    for (size_t at = 0; (row = leat_reply_group_offset(reply, at)) != NULL; at++) {
        if (only_failed && row->code == LEAT_OK)
            continue;
        table_text(t, row->topic);
        table_number(t, row->partition);
        if (row->before < 0)
            table_absent(t);
        else
            table_number(t, row->before);
        if (row->code == LEAT_OK) {
            table_number(t, row->offset);
            table_absent(t);
        } else {
            table_absent(t);
            table_text(t, row->code == LEAT_E_OFFSET_OUT_OF_RANGE && row->before < 0
                              ? "no committed offset to shift from"
                              : leat_code_text(row->code));
            code = EXIT_REFUSED;
        }
    }
    table_print(t, "nothing to move: the group has committed nothing there");
    return code;
}

/* A file is applied whole or not at all. With flags, a wrong name changes nothing either,
 * but a partition without a leader or a committed offset does not hold up the others. */
static int reset_check_plan(struct invocation *i, const struct reset *r,
                            const leat_reply *plan)
{
    const leat_group_offset_row *row;

    for (size_t at = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++) {
        if (row->code == LEAT_OK ||
            (r->to != LEAT_EXPLICIT &&
             (row->code != LEAT_E_UNKNOWN_TOPIC_OR_PARTITION || r->rows.count == 0)))
            continue;
        print_rows(i, plan, !change_is_dry_run(i));
        if (!change_is_dry_run(i))
            print_error("leat: topic %s: %s; nothing was done", row->topic,
                        leat_code_text(row->code));
        return EXIT_REFUSED;
    }
    return EXIT_DONE;
}

/* The broker commits explicit offsets as they are, so their range is checked here. */
static int reset_make_plan(struct invocation *i, struct reset *r, leat_reply **plan)
{
    int code = ask_broker(i, r, true, plan);

    if (code == EXIT_DONE)
        code = reset_check_plan(i, r, *plan);
    if (code != EXIT_DONE || r->to != LEAT_EXPLICIT)
        return code;
    leat_reply_free(*plan);
    *plan = NULL;
    code = offsets_file_clamp(i, &r->rows);
    return code == EXIT_DONE ? ask_broker(i, r, true, plan) : code;
}

static bool reset_plan_changes_something(const leat_reply *plan)
{
    const leat_group_offset_row *row;

    for (size_t at = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++)
        if (row->code == LEAT_OK)
            return true;
    return false;
}

static int carry_out(struct invocation *i, const struct reset *r, const leat_reply *plan)
{
    leat_reply *reply;
    char path[320];
    const bool saved = reset_plan_changes_something(plan) &&
                       offsets_file_save(i->arguments[0], plan, path);
    int code = ask_broker(i, r, false, &reply);

    if (code != EXIT_DONE)
        return code;
    code = print_rows(i, reply, false);
    leat_reply_free(reply);
    if (saved)
        say(i->output,
            "previous offsets saved in %s (undo: leat group reset %s --file %s)", path,
            i->arguments[0], path);
    return code;
}

static int64_t moved_back(const leat_reply *plan, int64_t *forward)
{
    const leat_group_offset_row *row;
    int64_t back = 0;

    *forward = 0;
    for (size_t at = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++) {
        if (row->code != LEAT_OK || row->before < 0)
            continue;
        if (row->offset < row->before)
            back += row->before - row->offset;
        else
            *forward += row->offset - row->before;
    }
    return back;
}

int run_group_reset(struct invocation *i)
{
    struct reset r = {0};
    leat_reply *plan = NULL;
    char back[32], skipped[32];
    bool go = false;
    int code = read_target(i, &r);

    if (code == EXIT_DONE)
        code = reset_make_plan(i, &r, &plan);
    if (code == EXIT_DONE && change_is_dry_run(i)) {
        code = print_rows(i, plan, false);
    } else if (code == EXIT_DONE) {
        int64_t forward, records = moved_back(plan, &forward);

        code = change_confirm(
            i, &go, "move %zu %s of group %s: %s %s to read again, %s to skip",
            leat_reply_len(plan), plural(leat_reply_len(plan), "partition", "partitions"),
            i->arguments[0], count_text((uint64_t)records, back),
            plural((uint64_t)records, "record", "records"),
            count_text((uint64_t)forward, skipped));
        if (go)
            code = carry_out(i, &r, plan);
    }
    if (plan != NULL)
        leat_reply_free(plan);
    offset_rows_release(&r.rows);
    return code;
}
