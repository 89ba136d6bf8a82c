/* SPDX-License-Identifier: Apache-2.0
 *
 * leat cluster recover: checks the directories, chooses the source, asks, and rewrites.
 * The work itself is in broker/core/recovery. */
#include "tools/leat/cmd/cluster/cluster_recover.h"

#include "proto/base/memory.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"
#include "tools/leat/cli/session.h"

#include <stdlib.h>

static int recover_fail(const struct recover_run *run, const char *path, enum status st,
                        const char *why)
{
    return fail(run->invocation->output,
                st == STATUS_NOT_FOUND ? EXIT_NOT_FOUND : EXIT_REFUSED, "%s: %s", path,
                why);
}

static int recover_check_flags(const struct invocation *i)
{
    if (flag_given(i, "join") && flag_given(i, "survivor"))
        return fail(i->output, EXIT_USAGE, "--survivor cannot be combined with --join");
    if (!flag_given(i, "join") && flag_given(i, "keep-groups"))
        return fail(i->output, EXIT_USAGE, "--keep-groups needs --join");
    return EXIT_DONE;
}

/* ---- the directories ---- */

static int recover_check_distinct(const struct recover_run *run,
                                  const struct stopped_broker *b)
{
    for (const struct recover_target *t = run->targets; &t->broker != b; t++) {
        if (!uuid_equal(t->broker.cluster_id, b->cluster_id))
            return fail(run->invocation->output, EXIT_REFUSED,
                        "%s and %s belong to different clusters", t->broker.path,
                        b->path);
        if (t->broker.dir.node_id == b->dir.node_id)
            return fail(run->invocation->output, EXIT_REFUSED,
                        "%s and %s both belong to broker %d; name one of them",
                        t->broker.path, b->path, b->dir.node_id);
    }
    return EXIT_DONE;
}

/* A directory that joins needs no readable metadata. */
static int recover_open_target(struct recover_run *run, const char *path)
{
    const struct invocation *i = run->invocation;
    struct recover_target *t = &run->targets[run->count];
    char why[256];
    enum status st = stopped_broker_open(&t->broker, path, !change_is_dry_run(i), why);

    if (st)
        return recover_fail(run, path, st, why);
    run->count++;
    st = recovery_read(&t->metadata, &t->broker.dir, why);
    if (st && !flag_given(i, "join"))
        return recover_fail(run, path, st, why);
    if (!st && flag_given(i, "join") && recovery_is_only_voter(t->metadata))
        return recover_fail(run, path, STATUS_INVALID_ARGUMENT,
                            "this broker is the only voter, so there is no quorum to "
                            "join, and it would create an empty cluster. Start it as it "
                            "is; to join another cluster, give it an empty directory");
    return recover_check_distinct(run, &t->broker);
}

static bool recover_is_newer(const struct recover_target *a,
                             const struct recover_target *b)
{
    const struct recovery_position ours = recovery_position(a->metadata);
    const struct recovery_position theirs = recovery_position(b->metadata);

    return ours.epoch != theirs.epoch ? ours.epoch > theirs.epoch : ours.end > theirs.end;
}

/* Epochs of different histories cannot be compared, so the operator chooses there. */
static int recover_choose_source(struct recover_run *run)
{
    const struct output *o = run->invocation->output;
    struct recover_target *const end = run->targets + run->count;

    run->source = run->targets;
    for (struct recover_target *t = run->targets; t < end; t++)
        if (recover_is_newer(t, run->source))
            run->source = t;
    for (const struct recover_target *t = run->targets; t < end; t++)
        if (t != run->source && !recovery_contains(run->source->metadata, t->metadata))
            return fail(
                o, EXIT_REFUSED,
                "the metadata in %s and %s have different histories; look at each "
                "with --dry-run, and name only the one to keep",
                run->source->broker.path, t->broker.path);
    return EXIT_DONE;
}

/* `ids` has room for all flags and directories. */
static int recover_list_survivors(struct recover_run *run, int32_t *ids)
{
    const struct invocation *i = run->invocation;
    const char *text;

    run->survivors.ids = ids;
    for (size_t n = 0; n < run->count; n++)
        ids[run->survivors.count++] = run->targets[n].broker.dir.node_id;
    for (unsigned n = 0; (text = flag_nth(i, "survivor", n)) != NULL; n++) {
        char *end;
        const long long id = strtoll(text, &end, 10);

        if (end == text || *end != '\0' || id < 0 || id > INT32_MAX)
            return fail(
                i->output, EXIT_USAGE,
                "--survivor takes one broker's id, not '%s'; repeat it for several",
                text);
        if (!recovery_knows_broker(run->source->metadata, (int32_t)id))
            return fail(i->output, EXIT_NOT_FOUND,
                        "the metadata in %s has no broker %s; if that broker was in the "
                        "cluster, its directory has newer metadata",
                        run->source->broker.path, text);
        ids[run->survivors.count++] = (int32_t)id;
    }
    return EXIT_DONE;
}

/* ---- rewriting ---- */

static int recover_confirm(const struct recover_run *run, bool *go)
{
    if (run->source != NULL)
        return change_confirm(run->invocation, go,
                              "make broker %d the only voter and its metadata the "
                              "cluster's; all other brokers must be stopped",
                              run->source->broker.dir.node_id);
    return change_confirm(
        run->invocation, go,
        "move the metadata%s of %s to the quarantine; other brokers must "
        "hold the cluster's metadata",
        run->drops_groups ? " and the committed offsets" : "",
        run->count == 1 ? run->targets[0].broker.path : "all named directories");
}

/* Other survivors stay as they are, and fetch the new metadata at their start. */
static int recover_rewrite(struct recover_run *run)
{
    struct recover_target *t = run->source;
    enum status st = STATUS_OK;
    char why[256];

    if (t != NULL)
        st = recovery_rebuild(t->metadata, run->survivors, t->prefix, why);
    for (size_t n = 0; run->source == NULL && n < run->count && !st; n++) {
        t = &run->targets[n];
        st = recovery_join(&t->broker.dir, run->drops_groups, t->prefix, why);
    }
    return st ? fail(run->invocation->output, EXIT_REFUSED, "%s: %s", t->broker.path, why)
              : EXIT_DONE;
}

static int recover_execute(struct recover_run *run, int32_t *survivor_ids)
{
    const struct invocation *i = run->invocation;
    int code = recover_check_flags(i);
    bool go;

    for (unsigned n = 0; n < i->argument_count && code == EXIT_DONE; n++)
        code = recover_open_target(run, i->arguments[n]);
    if (code == EXIT_DONE && !flag_given(i, "join"))
        code = recover_choose_source(run);
    if (code == EXIT_DONE && run->source != NULL)
        code = recover_list_survivors(run, survivor_ids);
    if (code != EXIT_DONE)
        return code;
    recover_print_plan(run);
    code = recover_confirm(run, &go);
    if (go)
        code = recover_rewrite(run);
    if (code == EXIT_DONE)
        recover_print_result(run, go);
    return code;
}

int run_cluster_recover(struct invocation *i)
{
    struct recover_run run = {
        .invocation = i,
        .targets = must_zalloc(i->argument_count * sizeof *run.targets),
        .drops_groups = flag_given(i, "join") && !flag_given(i, "keep-groups")};
    int32_t *ids = must_alloc((i->argument_count + i->flag_count) * sizeof *ids);
    const int code = recover_execute(&run, ids);

    for (size_t n = 0; n < run.count; n++) {
        if (run.targets[n].metadata != NULL)
            recovery_free(run.targets[n].metadata);
        stopped_broker_close(&run.targets[n].broker);
    }
    free(ids);
    free(run.targets);
    return code;
}
