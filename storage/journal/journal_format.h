/* SPDX-License-Identifier: Apache-2.0
 *
 * The journal's bytes (FORMAT.md), as pure functions: file header, group header, frame.
 */
#pragma once

#include "storage/journal/journal.h"

enum {
    JOURNAL_HEADER = DISK_ALIGN, /* the first block of a file */
    JOURNAL_GROUP_HEADER = 64,
    JOURNAL_FRAME_HEADER = 56,
    JOURNAL_VERSION = 2,                    /* the newest: a file with a salt */
    JOURNAL_HEADER_COPY = DISK_ALIGN - 512, /* position of the header's second copy */
    /* No frame's payload is larger, so that a group's length fits into 32 bits. */
    JOURNAL_PAYLOAD_MAX = 1024 * 1024 * 1024,
    JOURNAL_NAME = 24, /* "00000007.journal" and its NUL */
};

/* Generations from this one on begin at a random number. Smaller ones were counted from 1
 * by releases up to 0.8.0, so a record's value can hold a group header with them. */
#define JOURNAL_GENERATION_RANDOM (UINT64_C(1) << 56)

struct journal_file_header {
    uint64_t epoch;       /* grows with every journal_open: only the newest counts */
    uint64_t generation;  /* grows with every use of a file: binds groups to it */
    journal_seq released; /* groups before this one need not be repeated */
    uint64_t salt;        /* random for each use of the file; 0: none, before format 3 */
};

struct journal_group_header {
    uint64_t generation;
    journal_seq sequence;
    journal_seq durable; /* newest group known to be durable when this one was written */
    uint32_t crc;        /* of everything after the crc field */
    uint32_t previous;   /* the crc of the group before: the chain */
    uint32_t length;     /* header and frames, without the padding */
    uint32_t frames;
    uint64_t salt; /* of the file */
};

/* Fill one block. */
void journal_file_header_write(uint8_t *block, const struct journal_file_header *h);
/* False if neither copy in the block is a whole header of a known version. */
bool journal_file_header_read(const uint8_t *block, struct journal_file_header *out);
/* The version that the header names; 0 if it is none. */
uint32_t journal_file_header_version(const uint8_t *block);

/* Seal a group whose frames stand behind the space for its header: computes the crc. */
void journal_group_seal(uint8_t *group, struct journal_group_header *h);
/* Read a group's header; false if it cannot be one (magic, length). The crc is not looked
 * at. `room` is what is left in the file. */
bool journal_group_header_read(const uint8_t *at, uint64_t room,
                               struct journal_group_header *out);
bool journal_group_checks(const uint8_t *group, const struct journal_group_header *h);
/* Whether this very group was written here, whole or not: two of its marks tell, so that
 * damage to one of them does not hide it. `previous` is 0 for the first. */
bool journal_group_was_begun(const uint8_t *at, uint64_t generation, journal_seq sequence,
                             uint32_t previous);

/* What a frame with this payload takes, its padding included. */
size_t journal_frame_size(size_t payload);
void journal_frame_write(uint8_t *at, const struct journal_frame *f);
/* Take the next frame off a sealed group's frames; CORRUPT if they do not add up. */
STATUS_MUST_CHECK enum status journal_frame_read(struct bytes *frames,
                                                 struct journal_frame *out);

/* The number in a journal file's name; false if it is no such name. */
bool journal_name_parse(const char *name, uint32_t *number);
void journal_name_write(uint32_t number, char name[static JOURNAL_NAME]);
