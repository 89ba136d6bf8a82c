/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat cluster recover` prints: sentences for people, one table for programs. */
#include "tools/leat/cmd/cluster/cluster_recover.h"

#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"

static const struct {
    const char *state;
    const char *heading;
} report_risks[] = {
    [RECOVERY_NO_REPLICA] =
        {"no_replica", "No replica survives; the records are lost unless a broker "
                       "returns. 'leat partition elect --unclean' restarts these empty "
                       "once their brokers are replaced:"},
    [RECOVERY_OUT_OF_SYNC] =
        {"out_of_sync", "No surviving replica was in sync; the newest records may be "
                        "lost. 'leat partition elect --unclean' accepts that:"},
    [RECOVERY_BELOW_MIN_INSYNC] =
        {"below_min_insync", "Fewer replicas survive than min.insync.replicas. Reading "
                             "and writing wait for new brokers, or for 'leat topic set "
                             "TOPIC min.insync.replicas=1':"},
    [RECOVERY_UNKNOWN_LOG] = {"unknown_log",
                              "Logs that this metadata does not place on this broker are "
                              "quarantined, and stay until you remove them:"},
};

static const char *report_role(const struct recover_run *run,
                               const struct recover_target *t)
{
    if (run->source == NULL)
        return "joins";
    return t == run->source ? "source" : "survivor";
}

/* ---- for people ---- */

struct report_section {
    enum recovery_risk risk;
    size_t count;
    struct uuid topic_id; /* of the line before */
};

static void report_print_finding(void *ctx, const struct recovery_finding *f)
{
    struct report_section *s = ctx;
    const bool is_same_topic = s->count > 0 && uuid_equal(s->topic_id, f->topic_id);
    char id[UUID_TEXT];

    if (f->risk != s->risk)
        return;
    if (s->count++ == 0)
        print("\n%s\n", report_risks[f->risk].heading);
    s->topic_id = f->topic_id;
    uuid_format(f->topic_id, id);
    if (f->risk == RECOVERY_UNKNOWN_LOG)
        print("  %s-%d (%s), up to offset %lld\n", id, f->partition,
              f->topic != NULL ? f->topic : "unknown topic", (long long)f->end);
    else if (f->risk != RECOVERY_BELOW_MIN_INSYNC)
        print("  %s/%d\n", f->topic, f->partition);
    else if (!is_same_topic)
        print("  %s\n", f->topic);
}

static void report_print_target(const struct recover_run *run,
                                const struct recover_target *t)
{
    char time[32];

    print("%s: broker %d (%s), ", t->broker.path, t->broker.dir.node_id,
          report_role(run, t));
    if (t->metadata != NULL) {
        const struct recovery_position at = recovery_position(t->metadata);

        print("metadata up to epoch %d, offset %lld", at.epoch, (long long)at.end);
        if (at.written_ms >= 0)
            print(", last changed %s", time_text(at.written_ms, time));
    } else {
        print("no usable metadata");
    }
    print("\n");
}

void recover_print_plan(const struct recover_run *run)
{
    size_t findings = 0;

    if (run->invocation->output->format != OUTPUT_TEXT)
        return;
    for (size_t n = 0; n < run->count; n++)
        report_print_target(run, &run->targets[n]);
    if (run->source != NULL) {
        print("Later changes to topics, settings, users, ACLs and in-sync replicas are "
              "lost. Use the survivor with the highest epoch, then the highest offset.\n"
              "Brokers that are not named by a directory or --survivor count as lost.\n");
        for (int risk = RECOVERY_NO_REPLICA; risk <= RECOVERY_UNKNOWN_LOG; risk++) {
            struct report_section section = {.risk = (enum recovery_risk)risk};

            recovery_each_finding(run->source->metadata, run->survivors,
                                  report_print_finding, &section);
            findings += risk <= RECOVERY_OUT_OF_SYNC ? section.count : 0;
        }
        if (findings == 0)
            print("\n"
                  "According to this metadata, every partition has a surviving replica "
                  "that was in sync.\n");
    }
    fflush(stdout);
}

static void report_print_next_steps(const struct recover_run *run)
{
    for (size_t n = 0; n < run->count; n++)
        if (run->targets[n].prefix[0] != '\0')
            print("%s is rewritten; what was replaced is in %s/%s-*\n",
                  run->targets[n].broker.path, run->targets[n].broker.path,
                  run->targets[n].prefix);
    if (run->source == NULL) {
        print("Next: start the broker once the quorum has a controller.\n");
        return;
    }
    print("Next (docs/operate/lost-quorum.md):\n"
          "  start broker %d, then the other survivors and empty brokers, one at a time\n"
          "  for each further voter: leat cluster quorum --add ID\n",
          run->source->broker.dir.node_id);
}

/* ---- for programs ---- */

static const struct column report_columns[] = {
    {"state", COLUMN_TEXT},       {"topic", COLUMN_TEXT},   {"topic_id", COLUMN_TEXT},
    {"partition", COLUMN_NUMBER}, {"brokers", COLUMN_LIST}, {"offset", COLUMN_NUMBER},
    {"epoch", COLUMN_NUMBER},     {"changed", COLUMN_TIME}, {"directory", COLUMN_TEXT},
    {"quarantine", COLUMN_TEXT},
};

static void report_add_known(struct table *table, int64_t value)
{
    if (value >= 0)
        table_number(table, value);
    else
        table_absent(table);
}

static void report_add_target(struct table *table, const struct recover_run *run,
                              const struct recover_target *t)
{
    const struct recovery_position at = t->metadata != NULL
                                            ? recovery_position(t->metadata)
                                            : (struct recovery_position){-1, -1, -1};

    table_text(table, report_role(run, t));
    table_absent(table);
    table_absent(table);
    table_absent(table);
    table_list(table, &t->broker.dir.node_id, 1);
    report_add_known(table, at.end);
    report_add_known(table, at.epoch);
    report_add_known(table, at.written_ms);
    table_text(table, t->broker.path);
    table_text(table, t->prefix[0] != '\0' ? t->prefix : NULL);
}

static void report_add_finding(void *ctx, const struct recovery_finding *f)
{
    struct table *table = ctx;
    char id[UUID_TEXT];

    uuid_format(f->topic_id, id);
    table_text(table, report_risks[f->risk].state);
    table_text(table, f->topic);
    table_text(table, id);
    table_number(table, f->partition);
    table_list(table, f->survivors, f->survivor_count);
    report_add_known(table, f->risk == RECOVERY_UNKNOWN_LOG ? f->end : -1);
    table_absent(table);
    table_absent(table);
    table_absent(table);
    table_absent(table);
}

void recover_print_result(const struct recover_run *run, bool is_done)
{
    const struct output *o = run->invocation->output;
    struct table *table;

    if (o->format == OUTPUT_TEXT) {
        if (is_done && !o->quiet)
            report_print_next_steps(run);
        return;
    }
    table = table_new(o, report_columns, sizeof report_columns / sizeof *report_columns);
    for (size_t n = 0; n < run->count; n++)
        report_add_target(table, run, &run->targets[n]);
    if (run->source != NULL)
        recovery_each_finding(run->source->metadata, run->survivors, report_add_finding,
                              table);
    table_print(table, NULL);
}
