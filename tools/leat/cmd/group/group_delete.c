/* SPDX-License-Identifier: Apache-2.0
 *
 * leat group delete: whole groups, or their offsets of some topics. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cmd/group/offsets_file.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/progress.h"

#include <string.h>

static bool group_delete_selects(const struct offset_rows *topics,
                                 const leat_group_offset_row *row)
{
    for (size_t n = 0; n < topics->count; n++)
        if (strcmp(topics->at[n].topic, row->topic) == 0 &&
            (topics->at[n].partition < 0 || topics->at[n].partition == row->partition))
            return true;
    return topics->count == 0;
}

/* Appends the group's committed offsets in `topics`; all of them if that is empty. */
static int group_delete_find_offsets(struct invocation *i, const char *group,
                                     const struct offset_rows *topics,
                                     struct offset_rows *found)
{
    const leat_group_offset_row *row;
    leat_reply *reply;
    leat_error error;
    int code = leat_group_offsets(session_client(i->session), group, &reply,
                                  session_timeout_ms(i->session), &error);

    if (code != LEAT_OK)
        return code == LEAT_E_GROUP_NOT_FOUND ? EXIT_DONE : fail_error(i->output, &error);
    code = EXIT_DONE;
    for (size_t at = 0;
         code == EXIT_DONE && (row = leat_reply_group_offset(reply, at)) != NULL; at++)
        if (row->offset >= 0 && group_delete_selects(topics, row))
            code = offset_rows_add(i->output, found, row->topic, strlen(row->topic),
                                   row->partition, row->offset);
    leat_reply_free(reply);
    return code;
}

static int group_delete_print_offsets(struct invocation *i, const leat_reply *reply,
                                      const struct offset_rows *found)
{
    static const struct column columns[] = {{"topic", COLUMN_TEXT},
                                            {"partition", COLUMN_NUMBER},
                                            {"before", COLUMN_NUMBER},
                                            {"error", COLUMN_TEXT}};
    struct table *t = table_new(i->output, columns, sizeof columns / sizeof *columns);
    const leat_group_offset_row *row;
    int code = EXIT_DONE;

    for (size_t at = 0;
         at < found->count && (row = leat_reply_group_offset(reply, at)) != NULL; at++) {
        table_text(t, row->topic);
        table_number(t, row->partition);
        table_number(t, found->at[at].offset);
        table_text(t, row->code != LEAT_OK ? leat_code_text(row->code) : NULL);
        if (row->code != LEAT_OK)
            code = exit_code_of(row->code);
    }
    table_print(t, NULL);
    return code;
}

static int group_delete_offsets(struct invocation *i, const struct offset_rows *topics,
                                struct offset_rows *found)
{
    const char *group = i->arguments[0];
    leat_reply *reply;
    leat_error error;
    bool go;
    int code = group_delete_find_offsets(i, group, topics, found);

    if (code != EXIT_DONE)
        return code;
    if (found->count == 0)
        return fail(i->output, EXIT_NOT_FOUND, "group %s has no offsets there", group);
    code = change_confirm(
        i, &go, "delete %zu committed %s of group %s in %s%s", found->count,
        plural(found->count, "offset", "offsets"), group, found->at[0].topic,
        strcmp(found->at[0].topic, found->at[found->count - 1].topic) != 0
            ? " and other topics"
            : "");
    if (!go)
        return code;
    if (leat_group_offsets_delete(session_client(i->session), group, found->at,
                                  found->count, &reply, session_timeout_ms(i->session),
                                  &error) != LEAT_OK)
        return fail_error(i->output, &error);
    code = group_delete_print_offsets(i, reply, found);
    leat_reply_free(reply);
    return code;
}

static int group_delete_groups(struct invocation *i)
{
    char names[CHANGE_NAMES_BYTES];
    const bool shows_plan = !flag_given(i, "yes") || change_is_dry_run(i);
    size_t offsets = 0;
    int code = EXIT_DONE;
    leat_error error;
    bool go = false;

    for (unsigned n = 0; shows_plan && code == EXIT_DONE && n < i->argument_count; n++) {
        struct offset_rows found = {0};

        code = group_delete_find_offsets(i, i->arguments[n], &(struct offset_rows){0},
                                         &found);
        offsets += found.count;
        offset_rows_release(&found);
    }
    if (code == EXIT_DONE)
        code = change_confirm(i, &go, "delete %s %s with %zu committed %s",
                              plural(i->argument_count, "group", "groups"),
                              change_names(i, names), offsets,
                              plural(offsets, "offset", "offsets"));
    for (unsigned n = 0; go && n < i->argument_count; n++) {
        const int64_t began_ms = monotonic_ms();
        const int result = leat_group_delete(session_client(i->session), i->arguments[n],
                                             session_timeout_ms(i->session), &error);

        if (result != LEAT_OK)
            code = fail_error(i->output, &error);
        else
            done(i->output, "deleted", i->arguments[n], "deleted group %s",
                 i->arguments[n]);
        go = session_goes_on(i, n + 1, result == LEAT_OK ? EXIT_DONE : code, began_ms);
    }
    return code;
}

int run_group_delete(struct invocation *i)
{
    struct offset_rows topics = {0}, found = {0};
    int code = offset_rows_add_topic_flags(i, &topics);

    if (code == EXIT_DONE && topics.count > 0 && i->argument_count > 1)
        code = fail(i->output, EXIT_USAGE, "with --topic, name one group");
    if (code == EXIT_DONE && session_client(i->session) == NULL)
        code = EXIT_REFUSED;
    if (code == EXIT_DONE)
        code = topics.count > 0 ? group_delete_offsets(i, &topics, &found)
                                : group_delete_groups(i);
    offset_rows_release(&found);
    offset_rows_release(&topics);
    return code;
}
