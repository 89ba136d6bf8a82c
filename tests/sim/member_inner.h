/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a group's member: member.c keeps its place in the group, member_work.c is
 * the program, which polls and works, member_offsets.c reads and commits offsets,
 * member_end.c says whether all is done. */
#pragma once

#include "tests/sim/member.h"
#include "tests/sim/page.h"

#define CREW "crew"

enum { HEARTBEATS, OFFSETS }; /* connections */

enum speaks { SPEAKS_NATIVE, SPEAKS_CONSUMER, SPEAKS_CLASSIC };

struct partition_flags {
    bool has[TOPICS_MAX][PARTITIONS_MAX];
};

enum stage { STAGE_OUT, STAGE_IN, STAGE_LEAVING };

/* A partition that it was told to work on. */
struct portion {
    struct page page;
    struct hold hold;
    struct uuid id;       /* of the topic whose offset was asked for */
    bool told;            /* the group's newest word */
    bool taken;           /* the program has heard of it */
    bool begun;           /* its offset is known, and the page is read */
    bool leaving;         /* to be committed and let go of */
    int64_t done;         /* the program has worked up to here */
    int32_t done_epoch;   /* of the record before */
    int64_t committed;    /* as far as is known, -1: nothing */
    struct commit commit; /* the newest */
    bool committing;      /* and it is under way */
    int32_t asked;        /* hold.first when its offset was asked for, 0: it was not */
};

struct member {
    struct client client;
    struct crew *crew;
    int number;
    char id[64], instance[8]; /* the instance is "" for some */
    uint32_t life;
    bool wants[TOPICS_MAX];
    int32_t session_ms;
    int32_t patience_ms;    /* max.poll.interval.ms */
    bool threaded;          /* it speaks while the program works */
    bool uses_transactions; /* for its commits, until the town rests */
    bool steady;            /* little happens to it */
    enum speaks speaks;     /* in this life */
    bool is_released;   /* it sends everything to one broker, as released libleat does */
    bool must_confirm;  /* consumer protocol: it has an assignment to acknowledge, */
    bool is_confirming; /* and does so in the heartbeat that is under way */
    bool must_repeat;   /* the same: a request has failed, so the next is complete */
    bool is_eager, must_rejoin;      /* classic protocol */
    struct partition_flags assigned; /* as it was last told */
    enum stage stage;
    int coordinator; /* 0 to 4; -1: unknown */
    int32_t epoch;
    int32_t joined_at;                       /* crew_epoch when it asked to join */
    bool defied[TOPICS_MAX][PARTITIONS_MAX]; /* held on to at the last heartbeat, although
                                              * another one had been told of it */
    struct ask voice, book;                  /* heartbeats and offsets */
    struct event speak, write, fate;
    moment silent_until;   /* the process stands still */
    moment agreed, stable; /* when all was well, as far as it can tell */
    struct portion portions[TOPICS_MAX][PARTITIONS_MAX];
    enum status last;

    /* The program. */
    struct event work, idle;
    struct portion *out;  /* what it works on; NULL: it polls */
    struct uuid out_id;   /* of its topic */
    int64_t out_to;       /* up to here */
    int32_t out_epoch;    /* of the last record in it */
    moment out_until;     /* for so long */
    bool lost;            /* it was put out, and joins again when the program polls */
    bool quits, stays;    /* it leaves when that is committed, perhaps for a while only */
    int64_t sequence;     /* of its commits */
    moment commits_at;    /* the next time by itself */
    moment commits_until; /* what leaves is tried to be committed for so long */
};

/* Partitions as a request lists them. */
struct owned_list {
    Leat__TopicPartitions rows[TOPICS_MAX], *topics[TOPICS_MAX];
    int32_t numbers[TOPICS_MAX][PARTITIONS_MAX];
    char names[TOPICS_MAX][8];
    size_t count;
};

/* An OffsetCommit, with all that it points at. */
struct commit_request {
    Leat__OffsetCommitRequest q;
    Leat__OffsetTopic topics[TOPICS_MAX], *topic_list[TOPICS_MAX];
    Leat__OffsetPartition rows[TOPICS_MAX][PARTITIONS_MAX];
    Leat__OffsetPartition *lists[TOPICS_MAX][PARTITIONS_MAX];
    char names[TOPICS_MAX][8], member_id[64];
    struct uuid ids[TOPICS_MAX];
};

/* In ascending order of topics. */
void owned_add(struct owned_list *l, int topic, int32_t partition);

/* ---- member.c ---- */

struct world *member_world(const struct member *m);
void member_speak_in(struct member *m, moment in);
void member_write_in(struct member *m, moment in);
moment member_soon(struct member *m);
void member_tell(const struct member *m, const char *what, int64_t a, int64_t b);
void member_ask(struct member *m, struct ask *a, enum rpc_api api, int to,
                const ProtobufCMessage *q, void (*done)(struct ask *a));
/* The process stands still, or is one that only speaks when the program polls: then the
 * event comes again later, and true is told. */
bool member_is_still(struct member *m, struct event *e);

struct portion *member_portion(struct member *m, const char *topic, int32_t partition);
/* Walk what it was told of: `i` from 0. */
struct portion *member_next_held(struct member *m, int *i);
bool member_any(struct member *m, bool (*is_so)(const struct portion *p));
void member_let_go(struct member *m, struct portion *p);
void member_let_go_of_all(struct member *m);
/* Leave, at once. */
void member_leave(struct member *m);

void member_take_assignment(struct member *m, int32_t epoch, int32_t interval_ms,
                            const struct partition_flags *told);
/* A request has failed: it looks for the coordinator again. */
void member_stumble(struct member *m, enum status st);
void member_lose_place(struct member *m, enum status st);
/* Before a heartbeat, and when that was accepted. */
void member_note_defiance(struct member *m);
void member_judge_defiance(struct member *m);

/* ---- member_classic.c ---- */

void member_classic_join(struct member *m);
void member_classic_speak(struct member *m); /* it is in the group */
void member_classic_leave(struct member *m, void (*done)(struct ask *a));

/* ---- member_work.c ---- */

/* The program starts, and polls from now on. */
void member_begin_work(struct member *m);
bool portion_is_leaving(const struct portion *p);

/* ---- member_offsets.c ---- */

/* Done, and not committed. */
bool portion_is_dirty(const struct portion *p);
/* It has been held without interruption since that commit. */
bool portion_made_commit(const struct portion *p, const struct commit *c);
/* For all dirty portions; it has no sequence yet. */
void member_build_commit(struct member *m, struct commit_request *r);
/* Its next question about offsets. */
void member_write(struct event *e);
