/* SPDX-License-Identifier: Apache-2.0
 *
 * The processes of leat verify. The one that people start never speaks to a broker: it
 * starts the others, hears them, and judges. They speak through one socket, a message at
 * a time, so that what one of them said before another one could act on it is heard
 * first. They are told what to do by a board, memory that all of them see.
 *
 * Nobody outlives the one that started them. A child that is killed has said all that it
 * said whole. */
#pragma once

#include "proto/base/name.h"
#include "tools/leat/verify/verify_cast.h"

#include <stdatomic.h>
#include <sys/types.h>

struct invocation;

enum phase {
    PHASE_WRITE, /* producers write, members read, and trouble comes */
    PHASE_FLUSH, /* producers end: what is on its way is waited for */
    PHASE_READ,  /* members read to the end, which the keeper tells */
    PHASE_LEAVE, /* members leave; producers give up what is on its way */
    PHASE_CLEAN, /* the keeper takes away what it has made */
};

struct board {
    atomic_int phase;
    atomic_ullong limits[WRITERS]; /* numbers below may be sent */
    atomic_bool leave[CAST];       /* this one shall end, now */
};

/* What all know before they are started. */
struct crew_plan {
    struct invocation *i;
    uint64_t run; /* another one each time: records and names have it */
    char topic[TOPIC_NAME_MAX + 1];
    char groups[GROUPS][TOPIC_NAME_MAX + 1];
    bool made; /* the topic is ours */
    bool keep;
    int32_t partitions;
    int64_t session_ms, every_ms, slow_ms;
    bool calm; /* nobody is troubled */
    bool compacts;
    size_t largest; /* bytes of a value (verify_value.h); 0: values are stamps */
};

/* ---- what is said --------------------------------------------------------------------
 */

enum says {
    SAYS_READY,    /* keeper: `offsets` are where the partitions begin, `count` of them */
    SAYS_ENDS,     /* keeper: and where they end */
    SAYS_LOOKED,   /* keeper: `offsets` is what group `number` has committed */
    SAYS_LED_ANEW, /* keeper: `partition` has another leader */
    SAYS_WRITES,   /* writer: numbers below `number` go out now */
    SAYS_ANSWERS,  /* writer: `answers` */
    SAYS_TAKES,    /* member: it was given `partition` */
    SAYS_LETS_GO,  /* member: it gives `partition` back */
    SAYS_LOSES,    /* member: it hears that `partition` was taken away */
    SAYS_FINISHED, /* member: `finds`, and all of `partition` before `number` */
    SAYS_COMMITTED, /* member: `number`, asked for at `asked_ms` */
    SAYS_HEARD,     /* member: a heartbeat was accepted since `asked_ms` */
    SAYS_LONG_WORK, /* member: a batch takes it long */
    SAYS_TEXT,      /* anybody: a sentence for people */
};

enum fate { FATE_STORED, FATE_REFUSED, FATE_UNKNOWN };

struct crew_answer {
    uint64_t number;
    int64_t offset;
    int32_t partition;
    enum fate fate;
};

enum { ITEMS_MAX = 256, NOT_TOLD = -2 /* instead of a committed offset; -1: none */ };

struct crew_word {
    enum says says;
    uint32_t who; /* its number in the cast */
    uint32_t count;
    int32_t partition;
    int64_t number;
    int64_t ms, asked_ms; /* monotonic */
    union {
        struct crew_answer answers[ITEMS_MAX];
        struct ledger_find finds[ITEMS_MAX];
        int64_t offsets[PARTITIONS_MAX];
        char text[256];
    };
};

/* ---- a child's side ------------------------------------------------------------------
 */

struct crew_child {
    const struct crew_plan *plan;
    struct board *board;
    int mouth;
    uint32_t who;
};

/* Say it: who and when are filled in. Ends the process when nobody hears it. */
void crew_say(const struct crew_child *c, struct crew_word *word);
void crew_say_text(const struct crew_child *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
enum phase crew_phase(const struct crew_child *c);
/* Somebody wants this child to end. */
bool crew_is_dismissed(const struct crew_child *c);
/* A client, with a configuration to be set further and freed; it says nothing on stderr.
 * Members and the keeper give a broker that does not answer a third of a session, so that
 * none of them is out because of that. NULL, having said why. */
leat_client *crew_client(const struct crew_child *c, leat_conf **conf);

/* A log callback for clients that must not write to stderr. */
void crew_log_nothing(int level, const char *message, void *arg);

/* The keeper's requests, which a run with --compact makes too. Those with an exit code
 * have printed their error. */
int keeper_create_topic(const struct crew_plan *plan, leat_client *client);
int keeper_count_partitions(const struct crew_plan *plan, leat_client *client,
                            int32_t *out);
/* Where the partitions end; false while a leader is missing. */
bool keeper_list_ends(const struct crew_plan *plan, leat_client *client,
                      int32_t partitions, int64_t *out, leat_error *error);

/* What the children do, until they return an exit code. */
int verify_keep(const struct crew_child *c);
int verify_write(const struct crew_child *c);
int verify_read(const struct crew_child *c);

/* ---- the parent's side ---------------------------------------------------------------
 */

struct crew {
    const struct crew_plan *plan;
    struct board *board;
    int ear, mouth;
    struct crew_life {
        pid_t pid;  /* 0: it does not run */
        int status; /* how it ended, as waitpid has it */
    } lives[CAST];
};

/* EXIT_DONE, or another code with the error printed. */
int crew_open(struct crew *c, const struct crew_plan *plan);
/* Kills all that still run. */
void crew_close(struct crew *c);

bool crew_start(struct crew *c, unsigned who);
/* SIGKILL. What it had said can still be heard. */
void crew_kill(struct crew *c, unsigned who);
void crew_signal(struct crew *c, unsigned who, int signal_number);
/* The next word; false if none came in this time. */
bool crew_hear(struct crew *c, struct crew_word *word, int timeout_ms);
/* It has ended by itself since it was started: once true. */
bool crew_has_ended(struct crew *c, unsigned who);
bool crew_runs(const struct crew *c, unsigned who);
