/* SPDX-License-Identifier: Apache-2.0
 *
 * Who takes part in leat verify: a keeper, who makes the topic, looks at it from outside
 * and takes it away; producers of every kind; and the members of two groups, one that is
 * left in peace and one whose members are killed, stopped, slow, and leave. Each is a
 * process of its own with a client of its own, and has a number: the keeper 0, then the
 * writers, then the members. */
#pragma once

#include "tools/leat/verify/verify_hands.h"

#include "leat/leat.h"

enum { WRITERS = 5, MEMBERS = 6, GROUPS = 2, KEYS = 50 };
enum { KEEPER = 0, FIRST_WRITER = 1, FIRST_MEMBER = FIRST_WRITER + WRITERS };
enum { CAST = FIRST_MEMBER + MEMBERS };

enum commits {
    COMMITS_ITSELF, /* the library does, now and then */
    COMMITS_BATCH,  /* after each batch, and waits for the answer */
    COMMITS_ASIDE,  /* after each batch, and reads on */
};

enum trouble { TROUBLE_NONE, TROUBLE_KILL, TROUBLE_STOP, TROUBLE_SLOW, TROUBLE_LEAVE };

extern const struct cast_writer {
    const char *name;
    const char *acks; /* as the library's settings have them */
    const char *idempotence;
    const char *compression;
    bool singly; /* each record waits for the answer to the one before */
    bool keyed;  /* the library chooses the partition, by key */
} cast_writers[WRITERS];

extern const struct cast_member {
    const char *name;
    unsigned group;
    enum commits commits;
    enum trouble trouble;
    bool keeps_place; /* it has a group.instance.id */
} cast_members[MEMBERS];

extern const char *const cast_groups[GROUPS]; /* "calm", "shaken" */

/* "writer keyed", for messages. */
const char *cast_name(unsigned number, char out[static 64]);

/* The partition that a writer chooses, or LEAT_PARTITION_ANY; the key, if it has one. */
int32_t cast_place(unsigned writer, uint64_t number, int32_t partitions,
                   char key[static 16]);
/* The same, as the ledger is told of it. */
struct ledger_writer cast_ledger_writer(unsigned writer, int32_t partitions);
