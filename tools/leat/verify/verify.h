/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of leat verify, in the process that judges. verify.c leads through its phases,
 * verify_hear.c passes on to the judges what the others say, verify_trouble.c sees to it
 * that members are killed, stopped and started anew. */
#pragma once

#include "tools/leat/output/progress.h"
#include "tools/leat/verify/verify_crew.h"

struct verify {
    struct invocation *i;
    struct crew_plan plan;
    enum tally_runs mode;
    struct crew crew;
    struct progress progress;
    int64_t duration_ms, bytes; /* writing ends with either; 0: no limit */
    int64_t rate, keys;

    int64_t clock_ms, clock_read_ms; /* verify_clock, and monotonic when it was read */
    int64_t write_began_ms;          /* monotonic; 0: not yet */
    uint64_t acknowledged;           /* the count, */
    int64_t acknowledged_ms;         /* and by verify_clock when it last grew */
    bool stalled;                    /* writing ended before `bytes` were reached */

    struct tally tally;
    struct ledger_writer writers[WRITERS];
    struct hands_member members[MEMBERS];
    bool ready; /* the keeper has made the topic; the two below are there, or memory is
                   not */
    struct ledger *ledger;
    struct hands *hands;
    unsigned shown[TALLY_ROWS]; /* examples that were printed */
    int64_t ends[PARTITIONS_MAX];
    bool ends_known;
    int keeper_code;  /* what it ended with; -1: it has not */
    char said[320];   /* what went wrong for one of them last */
    int64_t heard_ms; /* when we last listened */

    int64_t due_ms[MEMBERS];   /* the next trouble */
    int64_t awake_ms[MEMBERS]; /* one that was stopped goes on then; 0: it runs */
    unsigned stops;
};

/* ---- verify.c ---- */

/* Milliseconds since the first call, without those in which this process was stopped. */
int64_t verify_clock(struct verify *v);
/* Whether to go on writing. The time counts from the first call. */
bool verify_writes_on(struct verify *v);

/* ---- verify_compact.c, verify_transactions.c ---- */

/* A run on the topic, which exists. EXIT_DONE: the tally has the result. */
int verify_compact(struct verify *v, leat_client *client, leat_conf *conf);
int verify_transactions(struct verify *v, leat_client *client, leat_conf *conf);

/* ---- verify_hear.c ---- */

/* The tally's `broken`; `arg` is the run. */
void verify_tell_broken(enum tally_row row, const char *example, void *arg);

/* Hear all that was said up to now; if that is nothing, wait so long. */
void verify_hear(struct verify *v, int timeout_ms);

/* ---- verify_trouble.c ---- */

void verify_start_members(struct verify *v);
/* What is due now. */
void verify_trouble(struct verify *v);
/* Whoever was stopped goes on. */
void verify_wake_all(struct verify *v);
/* Look for those who have ended: was that right? `phase` is the one that all are in. */
void verify_tend(struct verify *v, enum phase phase);
