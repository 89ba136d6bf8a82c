/* SPDX-License-Identifier: Apache-2.0
 *
 * Storage as the core sees it (store.h, log.h, machine.h, disk.h), in memory and under a
 * test's thumb: records become durable when the test lets them, reads are hot or cold as
 * it says, and the disk fills up or breaks on request. What the core decides is tested
 * against this; what storage keeps is tested with storage. */
#pragma once

#include "storage/machine/machine.h"

/* What all shards' disks are made of; outlives the broker. */
struct fake_media;

struct fake_media *fake_media_new(void);
void fake_media_free(struct fake_media *m);

/* Before a broker starts on it: what a crash left is brought into order. True if
 * the newest write was cut. */
bool fake_media_recover(struct fake_media *m);

/* A shard's view of it. */
struct disk *fake_media_disk(struct fake_media *m);
void fake_media_disk_free(struct disk *d);

struct fake_media_mood {
    bool held;                /* nothing becomes durable and no operation completes */
    bool cold;                /* reads do not find what they want in memory */
    bool cached;              /* but in the page cache */
    bool unreadable;          /* reads fail as they do after a disk error */
    unsigned reserve_used;    /* sixteenths of the disk reserve */
    bool full;                /* appends are not welcome */
    bool crowded;             /* the journal has no room */
    bool is_room_awaited;     /* what the store was told last */
    bool has_many_producers;  /* no single-use producer is admitted */
    bool broken;              /* the next journal write fails */
    bool no_new_logs;         /* logs cannot be made */
    enum status transactions; /* what log_admit_transaction says */
    enum trim_verdict trims;  /* what log_verify_trim says; 0: allowed */
    struct horizon horizon;   /* of each log by itself */
};

/* What the broker has asked of its logs. */
struct fake_media_reads {
    unsigned suspects; /* calls of log_suspect */
    int64_t suspect_offset;
    bool wants_records; /* of the last read */
};

const struct fake_media_reads *fake_media_reads(const struct fake_media *m);
struct fake_media_mood *fake_media_mood(struct fake_media *m);
/* The topic's logs do not open (CORRUPT), or do again. */
void fake_media_damage(struct fake_media *m, const uint8_t topic[static 16],
                       bool damaged);
/* The topic's open logs are found to lack what lies between these offsets. Until the
 * broker has log_pass_gaps, nobody is given what lies behind. */
void fake_media_lose(struct fake_media *m, const uint8_t topic[static 16], int64_t from,
                     int64_t next);
/* While no broker runs: the topic's logs lose their newest batch, as if it had never
 * quite arrived. */
void fake_media_tear(struct fake_media *m, const uint8_t topic[static 16]);
/* While no broker runs: the checkpoint is lost, and trimmed records come back. */
void fake_media_untrim(struct fake_media *m);
/* While set, quarantine_log asks every broker to try again later. */
extern bool fake_quarantine_is_busy;
/* Logs that exist. */
size_t fake_media_logs(const struct fake_media *m);
/* A log of some topic, as a crash in the middle of a deletion may leave it. */
void fake_media_add_log(struct fake_media *m, uint8_t topic);
