/* SPDX-License-Identifier: Apache-2.0
 *
 * The aligned memory that journal groups are gathered in, that files are read into and
 * that consumers are served from. Fresh memory is dear (microseconds per page), so
 * buffers are used again: one goes back to its pool when the last reference goes, on
 * whatever thread that is. The pool lives until its owner has closed it and all its
 * buffers are home.
 *
 * Large ones lie in huge pages. A disk takes memory in pieces that are whole for it, and
 * only so many of them at a time: a megabyte of scattered small pages can keep all other
 * writes waiting. */
#pragma once

#include "proto/base/buf.h"
#include "storage/journal/journal.h"

struct hot_pool;

struct hot_buffer {
    struct buf buf;
    size_t used;      /* bytes given out, a multiple of DISK_ALIGN between groups */
    journal_seq last; /* the newest group in it */
    TAILQ_ENTRY(hot_buffer) link; /* the owner's */
    struct hot_pool *pool;        /* NULL: a large one, freed after use */
    struct hot_memory *memory;
    struct hot_buffer *next_free;
};

/* A pool of buffers of this size, a multiple of DISK_ALIGN. Those of a megabyte and more
 * come in pairs that fill a huge page, but for the first `singles`: who has little to do
 * needs little memory. */
struct hot_pool *hot_pool_open(size_t bytes, size_t singles);
void hot_pool_close(struct hot_pool *p);
/* Now and then: give back the memory of as many buffers as were free all the time since
 * the last call. */
void hot_pool_trim(struct hot_pool *p);
/* A buffer with one reference and at least `bytes` of memory; up to the pool's size it
 * comes from there, unless `p` is NULL. */
struct hot_buffer *hot_buffer_new(struct hot_pool *p, size_t bytes);

/* Bytes of all buffers of the process, in use or free. */
size_t hot_buffers_allocated(void);
/* While they are more than this, no pool keeps a buffer that comes back. Before threads
 * start. */
void hot_buffers_limit_cache(size_t bytes);
