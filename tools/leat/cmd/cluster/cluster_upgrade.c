/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster upgrade: the last step of an upgrade, from which there is no way back; and
 * what leat cluster status says of it. */
#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <inttypes.h>
#include <stdio.h>

/* The highest level that could be in force now, and if there is none the next one; NULL:
 * the newest is. */
static const leat_level_row *next_level(const leat_reply *levels)
{
    const leat_level_row *row, *next = leat_reply_level(levels, 1);

    for (size_t at = 1; (row = leat_reply_level(levels, at)) != NULL; at++)
        if (row->missing[0] == '\0')
            next = row;
    return next;
}

void levels_print(struct invocation *i)
{
    const leat_level_row *now, *next;
    leat_reply *levels;
    leat_error error;

    if (leat_levels_describe(session_client(i->session), &levels,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return; /* the table above has said what there is to say */
    now = leat_reply_level(levels, 0);
    next = next_level(levels);
    if (next == NULL)
        print("feature level %d\n", now->level);
    else if (next->missing[0] == '\0')
        print("feature level %d; all brokers support level %d: 'leat cluster upgrade'\n",
              now->level, next->level);
    else
        print("feature level %d; level %d is not possible yet: %s\n", now->level,
              next->level, next->missing);
    leat_reply_free(levels);
}

/* What corrections will delete, by the leaders of all partitions, the groups' as well. */
static int count_deletes(struct invocation *i, leat_client *client, uint64_t *bytes)
{
    const leat_partition_row *row;
    leat_reply *partitions;
    leat_error error;

    *bytes = 0;
    if (leat_topics_describe(client, NULL, 0, true, true, &partitions,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t at = 0; (row = leat_reply_partition(partitions, at)) != NULL; at++)
        *bytes += row->upgrade_deletes;
    leat_reply_free(partitions);
    return EXIT_DONE;
}

static int raise_to(struct invocation *i, leat_client *client, const leat_reply *levels,
                    const leat_level_row *to)
{
    const leat_level_row *row;
    char deleted[64] = "no records are deleted", number[32], size[32];
    uint64_t bytes;
    leat_error error;
    bool go;
    int code = count_deletes(i, client, &bytes);

    if (code != EXIT_DONE)
        return code;
    if (bytes > 0)
        snprintf(deleted, sizeof deleted, "%s of records will be deleted",
                 bytes_text(bytes, size));
    for (size_t at = 1; (row = leat_reply_level(levels, at)) != NULL; at++)
        if (row->level <= to->level)
            say(i->output, "level %d: %s", row->level, row->brings);
    code = change_confirm(i, &go,
                          "raise the feature level to %d; %s; brokers of older releases "
                          "can no longer join, and this cannot be undone",
                          to->level, deleted);
    if (!go)
        return code;
    if (leat_cluster_upgrade(client, to->level, false, session_timeout_ms(i->session),
                             &error) != LEAT_OK)
        return fail_error(i->output, &error);
    snprintf(number, sizeof number, "%d", to->level);
    done(i->output, "upgraded", number, "the cluster has feature level %s", number);
    return EXIT_DONE;
}

/* Only the controller knows whether there is a higher level. */
static int check_controller(struct invocation *i, leat_client *client)
{
    leat_cluster_health health;
    leat_reply *brokers;
    leat_error error;

    if (leat_brokers_describe(client, &brokers, &health, session_timeout_ms(i->session),
                              &error) != LEAT_OK)
        return fail_error(i->output, &error);
    leat_reply_free(brokers);
    return health.controller_id >= 0
               ? EXIT_DONE
               : fail(i->output, EXIT_REFUSED,
                      "the cluster has no controller at the moment, and only the "
                      "controller knows which feature level all brokers support: see "
                      "'leat cluster status'");
}

int run_cluster_upgrade(struct invocation *i)
{
    leat_client *client = session_client(i->session);
    const leat_level_row *next;
    leat_reply *levels;
    leat_error error;
    char number[32];
    int code;

    if (client == NULL)
        return EXIT_REFUSED;
    code = check_controller(i, client);
    if (code != EXIT_DONE)
        return code;
    if (leat_levels_describe(client, &levels, session_timeout_ms(i->session), &error) !=
        LEAT_OK)
        return fail_error(i->output, &error);
    next = next_level(levels);
    snprintf(number, sizeof number, "%d", leat_reply_level(levels, 0)->level);
    if (next == NULL)
        done(i->output, "unchanged", number,
             "the cluster has feature level %s, the highest that its controller supports",
             number);
    else if (next->missing[0] != '\0' &&
             leat_cluster_upgrade(client, next->level, true,
                                  session_timeout_ms(i->session), &error) != LEAT_OK)
        code = fail_error(i->output, &error);
    else
        code = raise_to(i, client, levels, next);
    leat_reply_free(levels);
    return code;
}
