/* SPDX-License-Identifier: Apache-2.0
 *
 * leat group reset: plan, ask, save what it undoes, carry out. */
#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/group/offsets_file.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/cli/when.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct reset {
    enum leat_reset to;
    int64_t value;
    struct offset_rows rows;
    const leat_reply
        *shown; /* not NULL: `rows` are those of this plan that did not fail */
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

static void reset_print_offset(struct table *t, int64_t offset)
{
    if (offset < 0)
        table_absent(t);
    else
        table_number(t, offset);
}

/* `reply` may be NULL. True if a row failed. */
static bool reset_add_rows(struct table *t, const leat_reply *reply, bool only_failed)
{
    const leat_group_offset_row *row;
    bool has_failed = false;

    for (size_t at = 0;
         reply != NULL && (row = leat_reply_group_offset(reply, at)) != NULL; at++) {
        if (only_failed && row->code == LEAT_OK)
            continue;
        table_text(t, row->topic);
        table_number(t, row->partition);
        reset_print_offset(t, row->before);
        reset_print_offset(t, row->code == LEAT_OK ? row->offset : -1);
        if (row->code == LEAT_OK)
            table_absent(t);
        else
            table_text(t, row->code == LEAT_E_OFFSET_OUT_OF_RANGE && row->before < 0
                              ? "no committed offset to shift from"
                              : leat_code_text(row->code));
        has_failed |= row->code != LEAT_OK;
    }
    return has_failed;
}

/* Prints the rows of `all`, then those of `failures` that failed; either may be NULL.
 * EXIT_REFUSED if a row failed. */
static int print_rows(struct invocation *i, const leat_reply *all,
                      const leat_reply *failures)
{
    static const struct column columns[] = {
        {"topic", COLUMN_TEXT},   {"partition", COLUMN_NUMBER}, {"before", COLUMN_NUMBER},
        {"after", COLUMN_NUMBER}, {"error", COLUMN_TEXT},
    };
    struct table *t = table_new(i->output, columns, 5);
    bool has_failed = reset_add_rows(t, all, false);

    has_failed |= reset_add_rows(t, failures, true);
    table_print(t, "nothing to move: the group has committed nothing there");
    return has_failed ? EXIT_REFUSED : EXIT_DONE;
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
        print_rows(i, change_is_dry_run(i) ? plan : NULL,
                   change_is_dry_run(i) ? NULL : plan);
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
    code = print_rows(i, reply, r->shown);
    leat_reply_free(reply);
    if (saved)
        say(i->output,
            "previous offsets saved in %s (undo: leat group reset %s --file %s)", path,
            i->arguments[0], path);
    return code;
}

static bool reset_plans_are_equal(const leat_reply *left, const leat_reply *right)
{
    bool is_equal = leat_reply_len(left) == leat_reply_len(right);

    for (size_t at = 0; is_equal && at < leat_reply_len(left); at++) {
        const leat_group_offset_row *a = leat_reply_group_offset(left, at);
        const leat_group_offset_row *b = leat_reply_group_offset(right, at);

        is_equal = a->code == b->code && a->offset == b->offset &&
                   a->partition == b->partition && strcmp(a->topic, b->topic) == 0;
    }
    return is_equal;
}

/* Makes the reset commit the offsets of `shown`. */
static int reset_fix_offsets(struct invocation *i, struct reset *r,
                             const leat_reply *shown)
{
    const leat_group_offset_row *row;
    int code = EXIT_DONE;

    offset_rows_release(&r->rows);
    *r = (struct reset){.to = LEAT_EXPLICIT, .shown = shown};
    for (size_t at = 0;
         code == EXIT_DONE && (row = leat_reply_group_offset(shown, at)) != NULL; at++)
        if (row->code == LEAT_OK)
            code = offset_rows_add(i->output, &r->rows, row->topic, strlen(row->topic),
                                   row->partition, row->offset);
    return code;
}

/* Records that arrive while the question is open are not part of the plan. Explicit
 * offsets are committed without leader epochs, so they are used only if needed. */
static int reset_apply_shown(struct invocation *i, struct reset *r,
                             const leat_reply *shown)
{
    leat_reply *now;
    int code;

    if (!reset_plan_changes_something(shown))
        return print_rows(i, shown, NULL);
    code = ask_broker(i, r, true, &now);
    if (code != EXIT_DONE)
        return code;
    if (!reset_plans_are_equal(shown, now))
        code = reset_fix_offsets(i, r, shown);
    if (code == EXIT_DONE)
        code = carry_out(i, r, now);
    leat_reply_free(now);
    return code;
}

/* A group without a committed offset counts as being at the partition's start, or at 0 if
 * that cannot be looked up. */
static void reset_count_moves(struct invocation *i, const leat_reply *plan,
                              uint64_t *back, uint64_t *forward)
{
    leat_offset *starts = must_zalloc((leat_reply_len(plan) + 1) * sizeof *starts);
    const leat_group_offset_row *row;
    size_t count = 0;

    for (size_t at = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++)
        if (row->code == LEAT_OK && (row->before < 0 || row->offset < 0))
            starts[count++] =
                (leat_offset){.topic = row->topic, .partition = row->partition};
    if (count > 0 &&
        leat_offsets_list(session_client(i->session), LEAT_OFFSET_EARLIEST, starts, count,
                          session_timeout_ms(i->session), NULL) != LEAT_OK)
        memset(starts, 0, count * sizeof *starts);
    for (size_t at = 0, n = 0; (row = leat_reply_group_offset(plan, at)) != NULL; at++) {
        if (row->code != LEAT_OK)
            continue;
        const int64_t from = row->before >= 0 ? row->before : starts[n].offset;
        const int64_t to = row->offset >= 0 ? row->offset : starts[n].offset;

        n += row->before < 0 || row->offset < 0;
        *(to < from ? back : forward) += (uint64_t)llabs(to - from);
    }
    free(starts);
}

static int reset_confirm(struct invocation *i, struct reset *r, const leat_reply *plan)
{
    char back_text[32], forward_text[32];
    uint64_t back = 0, forward = 0;
    bool go;
    int code;

    reset_count_moves(i, plan, &back, &forward);
    code = change_confirm(
        i, &go, "move %zu %s of group %s: %s %s to read again, %s to skip",
        leat_reply_len(plan), plural(leat_reply_len(plan), "partition", "partitions"),
        i->arguments[0], count_text(back, back_text), plural(back, "record", "records"),
        count_text(forward, forward_text));
    return go ? reset_apply_shown(i, r, plan) : code;
}

int run_group_reset(struct invocation *i)
{
    struct reset r = {0};
    leat_reply *plan = NULL;
    int code = read_target(i, &r);

    if (code == EXIT_DONE)
        code = reset_make_plan(i, &r, &plan);
    if (code == EXIT_DONE && change_is_dry_run(i))
        code = print_rows(i, plan, NULL);
    else if (code == EXIT_DONE)
        code = flag_given(i, "yes") ? carry_out(i, &r, plan) : reset_confirm(i, &r, plan);
    if (plan != NULL)
        leat_reply_free(plan);
    offset_rows_release(&r.rows);
    return code;
}
