/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_cast.h"

#include <stdio.h>
#include <string.h>

const struct cast_writer cast_writers[WRITERS] = {
    {"idempotent", "all", "true", "none", false, false},
    {"unnumbered", "all", "false", "none", false, false},
    {"leader-only", "leader", "false", "none", false, false},
    {"synchronous", "all", "true", "none", true, false},
    {"keyed", "all", "true", "lz4", false, true},
};

enum { CALM, SHAKEN };

const char *const cast_groups[GROUPS] = {"calm", "shaken"};

const struct cast_member cast_members[MEMBERS] = {
    {"calm", CALM, COMMITS_ITSELF, TROUBLE_NONE, false},
    {"killed", SHAKEN, COMMITS_ITSELF, TROUBLE_KILL, false},
    {"static", SHAKEN, COMMITS_BATCH, TROUBLE_KILL, true},
    {"stopped", SHAKEN, COMMITS_BATCH, TROUBLE_STOP, false},
    {"slow", SHAKEN, COMMITS_ITSELF, TROUBLE_SLOW, false},
    {"leaving", SHAKEN, COMMITS_ASIDE, TROUBLE_LEAVE, false},
};

const char *cast_name(unsigned number, char out[static 64])
{
    if (number >= FIRST_MEMBER)
        snprintf(out, 64, "member '%s'", cast_members[number - FIRST_MEMBER].name);
    else if (number >= FIRST_WRITER)
        snprintf(out, 64, "producer '%s'", cast_writers[number - FIRST_WRITER].name);
    else
        snprintf(out, 64, "the observer");
    return out;
}

int32_t cast_place(unsigned writer, uint64_t number, int32_t partitions,
                   char key[static 16])
{
    key[0] = '\0';
    if (!cast_writers[writer].keyed)
        return (int32_t)(number % (uint64_t)partitions);
    snprintf(key, 16, "key-%u", (unsigned)(number % KEYS));
    return LEAT_PARTITION_ANY;
}

struct ledger_writer cast_ledger_writer(unsigned writer, int32_t partitions)
{
    const struct cast_writer *w = &cast_writers[writer];

    return (struct ledger_writer){
        .name = w->name,
        .numbered = strcmp(w->idempotence, "true") == 0,
        .leader_only = strcmp(w->acks, "leader") == 0,
        .lanes = w->keyed ? KEYS : (unsigned)partitions,
    };
}
