/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One offset of a partition. */
struct place {
    uint64_t number;
    uint8_t writer;
    uint8_t finished; /* a bit for each group that has */
    bool taken;       /* by this record, says its producer or who has read it */
};

struct part {
    struct place *places; /* a ring, by offset */
    int64_t floor;        /* all before it is judged */
    int64_t end;          /* behind the last that we heard of */
    int64_t sure_end;     /* the same, without what a leader alone has acknowledged */
    int64_t passed[GROUPS_MAX];
    const char *passer[GROUPS_MAX]; /* the member that came there */
    bool led_anew;
    uint64_t at_risk; /* gone, and acknowledged by the leader alone */
    char first_at_risk[200];
};

/* What is known of a number. */
enum {
    ANSWERED = 1, /* its writer has heard of it */
    THERE = 2,    /* it stood somewhere when that was judged */
    REFUSED = 4,
    DOUBTFUL = 8,
    OVER = 16, /* found, lost, or failed */
};

struct author {
    uint64_t written;              /* the numbers below were told */
    uint64_t pending;              /* of these, without an answer */
    uint64_t oldest;               /* all below are answered and over */
    uint8_t *marks;                /* a ring, by number */
    uint64_t last[PARTITIONS_MAX]; /* the highest number there, and one more */
    int32_t home[LANES_MAX];       /* of each lane; -1: not known yet */
};

struct ledger {
    struct ledger_plan plan;
    struct tally *tally;
    int64_t window; /* places of one partition */
    uint64_t marks; /* of one writer */
    struct part *parts;
    struct author *authors;
};

struct ledger *ledger_new(const struct ledger_plan *plan, struct tally *tally)
{
    struct ledger *l = calloc(1, sizeof *l);
    bool whole;

    if (l == NULL)
        return NULL;
    l->plan = *plan;
    l->tally = tally;
    l->window = plan->places / plan->partitions;
    l->marks = (uint64_t)plan->places;
    l->parts = calloc((size_t)plan->partitions, sizeof *l->parts);
    l->authors = calloc(plan->writer_count, sizeof *l->authors);
    whole = l->parts != NULL && l->authors != NULL;
    for (int32_t p = 0; whole && p < plan->partitions; p++) {
        l->parts[p].places = calloc((size_t)l->window, sizeof *l->parts[p].places);
        whole = l->parts[p].places != NULL;
    }
    for (unsigned w = 0; whole && w < plan->writer_count; w++) {
        l->authors[w].marks = calloc(l->marks, 1);
        whole = l->authors[w].marks != NULL;
        for (unsigned lane = 0; lane < LANES_MAX; lane++)
            l->authors[w].home[lane] = -1;
    }
    if (whole)
        return l;
    ledger_free(l);
    return NULL;
}

void ledger_free(struct ledger *l)
{
    for (int32_t p = 0; l->parts != NULL && p < l->plan.partitions; p++)
        free(l->parts[p].places);
    for (unsigned w = 0; l->authors != NULL && w < l->plan.writer_count; w++)
        free(l->authors[w].marks);
    free(l->parts);
    free(l->authors);
    free(l);
}

void ledger_begin(struct ledger *l, int32_t partition, int64_t offset)
{
    struct part *part = &l->parts[partition];

    part->floor = part->end = part->sure_end = offset;
    for (unsigned g = 0; g < l->plan.group_count; g++)
        part->passed[g] = offset;
}

static struct place *place_of(const struct ledger *l, const struct part *part,
                              int64_t offset)
{
    return &part->places[offset % l->window];
}

/* ---- numbers -------------------------------------------------------------------------
 */

/* NULL: so old that all was said about it. */
static uint8_t *mark_of(const struct ledger *l, unsigned writer, uint64_t number)
{
    const struct author *a = &l->authors[writer];

    return number + l->marks < a->written ? NULL : &a->marks[number % l->marks];
}

static void add_mark(struct ledger *l, unsigned writer, uint64_t number, uint8_t bits)
{
    struct author *a = &l->authors[writer];
    uint8_t *mark = mark_of(l, writer, number);

    if (mark != NULL)
        *mark |= bits;
    while (a->oldest < a->written &&
           (a->marks[a->oldest % l->marks] & (ANSWERED | OVER)) == (ANSWERED | OVER))
        a->oldest++;
}

uint64_t ledger_limit(const struct ledger *l, unsigned writer)
{
    const struct author *a = &l->authors[writer];
    int64_t room = l->window / 2, most = 0;
    uint64_t limit;

    /* All that is on its way may end in the fullest partition, some of it twice. */
    for (int32_t p = 0; p < l->plan.partitions; p++)
        if (l->parts[p].end - l->parts[p].floor > most)
            most = l->parts[p].end - l->parts[p].floor;
    room -= most;
    for (unsigned w = 0; w < l->plan.writer_count; w++)
        room -= (int64_t)l->authors[w].pending;
    limit = a->written + (room > 0 ? (uint64_t)room / l->plan.writer_count : 0);
    return limit < a->oldest + l->marks ? limit : a->oldest + l->marks;
}

void ledger_written(struct ledger *l, unsigned writer, uint64_t end)
{
    struct author *a = &l->authors[writer];

    tally_add(l->tally, TALLY_WRITTEN, end - a->written);
    a->pending += end - a->written;
    for (; a->written < end; a->written++)
        a->marks[a->written % l->marks] = 0;
}

/* False if we know already what became of it. */
static bool answer(struct ledger *l, unsigned writer, uint64_t number)
{
    const uint8_t *mark = mark_of(l, writer, number);

    if (number >= l->authors[writer].written || mark == NULL || (*mark & ANSWERED) != 0)
        return false;
    add_mark(l, writer, number, ANSWERED);
    l->authors[writer].pending--;
    return true;
}

void ledger_failed(struct ledger *l, unsigned writer, uint64_t number, bool surely)
{
    const struct ledger_writer *w = &l->plan.writers[writer];
    const uint8_t *mark = mark_of(l, writer, number);

    if (!answer(l, writer, number))
        return;
    tally_add(l->tally, surely ? TALLY_REFUSED : TALLY_UNKNOWN, 1);
    if (surely && (*mark & THERE) != 0)
        tally_note(l->tally, TALLY_STORED_REFUSED, 1,
                   "record %llu of '%s' was stored, but its producer was later told that "
                   "it was refused",
                   (unsigned long long)number, w->name);
    add_mark(l, writer, number, (surely ? REFUSED : DOUBTFUL) | OVER);
}

/* ---- what should be there and is not -------------------------------------------------
 */

static void lose(struct ledger *l, unsigned writer, uint64_t number, int32_t partition,
                 int64_t offset, const char *how)
{
    const struct ledger_writer *w = &l->plan.writers[writer];
    struct part *part = &l->parts[partition];
    char text[200];

    snprintf(text, sizeof text,
             "record %llu of '%s', acknowledged at offset %lld of partition %d: %s",
             (unsigned long long)number, w->name, (long long)offset, (int)partition, how);
    add_mark(l, writer, number, OVER);
    if (!w->leader_only) {
        tally_note(l->tally, TALLY_LOST, 1, "%s", text);
        return;
    }
    /* Whether that may be depends on who has led since, which is known in the end. */
    if (part->at_risk++ == 0)
        snprintf(part->first_at_risk, sizeof part->first_at_risk, "%s", text);
}

void ledger_led_anew(struct ledger *l, int32_t partition)
{
    l->parts[partition].led_anew = true;
}

/* Another record is where this one was said to be. */
static void displace(struct ledger *l, int32_t partition, int64_t offset,
                     struct place *place, const char *member)
{
    if (place->finished != 0)
        tally_note(l->tally, TALLY_CHANGED, 1,
                   "offset %lld of partition %d was record %llu of '%s', and is a "
                   "different one for '%s'",
                   (long long)offset, (int)partition, (unsigned long long)place->number,
                   l->plan.writers[place->writer].name, member);
    else
        lose(l, place->writer, place->number, partition, offset,
             "a different record is there");
    *place = (struct place){0};
}

void ledger_acknowledged(struct ledger *l, unsigned writer, uint64_t number,
                         int32_t partition, int64_t offset)
{
    const uint8_t *mark = mark_of(l, writer, number);
    struct part *part = &l->parts[partition];
    struct place *place;

    if (!answer(l, writer, number))
        return;
    tally_add(l->tally, TALLY_ACKNOWLEDGED, 1);
    if (offset < part->floor) {
        if ((*mark & THERE) == 0)
            lose(l, writer, number, partition, offset,
                 "all groups had passed that, and did not find it");
        return;
    }
    if (offset - part->floor >= l->window) {
        add_mark(l, writer, number, OVER);
        tally_note(l->tally, TALLY_FOREIGN, 1,
                   "offset %lld of partition %d is beyond what was written here",
                   (long long)offset, (int)partition);
        return;
    }
    place = place_of(l, part, offset);
    if (place->taken && (place->writer != writer || place->number != number)) {
        /* Of two that were acknowledged there, the one that only a leader had is gone. */
        if (place->finished != 0 || !l->plan.writers[place->writer].leader_only) {
            lose(l, writer, number, partition, offset, "a different record is there");
            return;
        }
        displace(l, partition, offset, place, "");
    }
    place->taken = true;
    place->writer = (uint8_t)writer;
    place->number = number;
    if (offset >= part->end)
        part->end = offset + 1;
    if (offset >= part->sure_end && !l->plan.writers[writer].leader_only)
        part->sure_end = offset + 1;
}

/* ---- judging an offset ---------------------------------------------------------------
 */

/* Lanes are what has one home: a key, or a partition that the producer chose. */
static void judge_home(struct ledger *l, const struct place *place, int32_t partition)
{
    const struct ledger_writer *w = &l->plan.writers[place->writer];
    int32_t *home;

    if (w->lanes == 0)
        return;
    home = &l->authors[place->writer].home[place->number % w->lanes];
    if (*home < 0)
        *home = partition;
    if (*home != partition)
        tally_note(l->tally, TALLY_ASTRAY, 1,
                   "record %llu of '%s' is in partition %d, others with its key in %d",
                   (unsigned long long)place->number, w->name, (int)partition,
                   (int)*home);
}

/* Where each record stands is looked at in the order of offsets, so whatever comes for
 * the first time must be the newest so far. */
static void judge_order(struct ledger *l, const struct place *place, int32_t partition,
                        int64_t offset)
{
    const struct ledger_writer *w = &l->plan.writers[place->writer];
    uint64_t *last = &l->authors[place->writer].last[partition];
    const uint8_t *mark = mark_of(l, place->writer, place->number);
    unsigned long long number = place->number;

    if (mark == NULL || (*mark & THERE) != 0) { /* what is long over was there, too */
        tally_note(l->tally, w->numbered ? TALLY_STORED_TWICE : TALLY_STORED_AGAIN, 1,
                   "record %llu of '%s' appears again at offset %lld of partition %d",
                   number, w->name, (long long)offset, (int)partition);
        return;
    }
    if ((*mark & REFUSED) != 0)
        tally_note(
            l->tally, TALLY_STORED_REFUSED, 1,
            "record %llu of '%s' was refused, and is at offset %lld of partition %d",
            number, w->name, (long long)offset, (int)partition);
    /* Without numbers what was given up may come at any time. */
    if (place->number >= *last)
        *last = place->number + 1;
    else if (w->numbered || (*mark & DOUBTFUL) == 0)
        tally_note(l->tally, TALLY_DISORDER, 1,
                   "record %llu of '%s' is at offset %lld of partition %d, after %llu",
                   number, w->name, (long long)offset, (int)partition,
                   (unsigned long long)*last - 1);
}

static void judge(struct ledger *l, int32_t partition, int64_t offset)
{
    struct part *part = &l->parts[partition];
    struct place place = *place_of(l, part, offset);

    *place_of(l, part, offset) = (struct place){0};
    if (!place.taken)
        return;
    if (place.finished == 0) {
        lose(l, place.writer, place.number, partition, offset,
             "all groups have passed it, and did not find it");
        return;
    }
    for (unsigned g = 0; g < l->plan.group_count; g++)
        if ((place.finished >> g & 1) == 0)
            tally_note(l->tally, TALLY_SKIPPED, 1,
                       "group '%s' skipped offset %lld of partition %d, record %llu of "
                       "'%s'; its member there was '%s'",
                       l->plan.groups[g], (long long)offset, (int)partition,
                       (unsigned long long)place.number,
                       l->plan.writers[place.writer].name, part->passer[g]);
    judge_home(l, &place, partition);
    judge_order(l, &place, partition, offset);
    add_mark(l, place.writer, place.number, THERE | OVER);
}

static void judge_passed(struct ledger *l, int32_t partition)
{
    struct part *part = &l->parts[partition];
    int64_t low = part->passed[0];

    for (unsigned g = 1; g < l->plan.group_count; g++)
        if (part->passed[g] < low)
            low = part->passed[g];
    while (part->floor < low && part->floor < part->end)
        judge(l, partition, part->floor++);
    if (part->floor < low)
        part->floor = part->end = low;
}

/* ---- what groups find ----------------------------------------------------------------
 */

/* True if the group had finished it before. */
static bool find(struct ledger *l, unsigned group, const char *member, int32_t partition,
                 const struct ledger_find *f)
{
    struct part *part = &l->parts[partition];
    uint8_t bit = (uint8_t)(1U << group);
    struct place *place;
    bool again;

    if (f->writer >= l->plan.writer_count || f->number >= l->authors[f->writer].written ||
        f->offset - part->floor >= l->window) {
        tally_note(l->tally, TALLY_FOREIGN, 1,
                   "'%s' found it at offset %lld of partition %d", member,
                   (long long)f->offset, (int)partition);
        return false;
    }
    if (f->offset < part->floor)
        return true;
    place = place_of(l, part, f->offset);
    if (place->taken && (place->writer != f->writer || place->number != f->number))
        displace(l, partition, f->offset, place, member);
    again = (place->finished & bit) != 0;
    place->taken = true;
    place->writer = (uint8_t)f->writer;
    place->number = f->number;
    place->finished |= bit;
    if (f->offset >= part->end)
        part->end = f->offset + 1;
    return again;
}

uint64_t ledger_finished(struct ledger *l, unsigned group, const char *member,
                         int32_t partition, const struct ledger_find *finds, size_t count,
                         int64_t next)
{
    struct part *part = &l->parts[partition];
    uint64_t repeated = 0;

    for (size_t n = 0; n < count; n++)
        repeated += find(l, group, member, partition, &finds[n]);
    tally_add(l->tally, TALLY_FINISHED, count);
    tally_add(l->tally, TALLY_REPEATED, repeated);
    if (next > part->passed[group]) {
        part->passed[group] = next;
        part->passer[group] = member;
    }
    judge_passed(l, partition);
    return repeated;
}

/* ---- the end -------------------------------------------------------------------------
 */

bool ledger_is_read(const struct ledger *l, const int64_t *ends)
{
    for (int32_t p = 0; p < l->plan.partitions; p++)
        for (unsigned g = 0; g < l->plan.group_count; g++)
            if (l->parts[p].passed[g] < ends[p] ||
                l->parts[p].passed[g] < l->parts[p].sure_end)
                return false;
    return true;
}

static void close_part(struct ledger *l, int32_t partition, int64_t end)
{
    struct part *part = &l->parts[partition];

    for (unsigned g = 0; g < l->plan.group_count; g++)
        if (part->passed[g] < end)
            tally_note(l->tally, TALLY_UNREAD, (uint64_t)(end - part->passed[g]),
                       "group '%s' is at offset %lld of partition %d, which ends at %lld",
                       l->plan.groups[g], (long long)part->passed[g], (int)partition,
                       (long long)end);
    for (int64_t at = end > part->floor ? end : part->floor; at < part->end; at++) {
        const struct place *place = place_of(l, part, at);

        if (place->finished != 0)
            tally_note(
                l->tally, TALLY_CHANGED, 1,
                "offset %lld of partition %d was read, and the partition ends at %lld",
                (long long)at, (int)partition, (long long)end);
        else if (place->taken)
            lose(l, place->writer, place->number, partition, at,
                 "the partition ends before that");
    }
}

void ledger_close(struct ledger *l, const int64_t *ends)
{
    for (int32_t p = 0; p < l->plan.partitions; p++) {
        struct part *part = &l->parts[p];

        if (ends != NULL)
            close_part(l, p, ends[p]);
        if (part->at_risk > 0)
            tally_note(l->tally, part->led_anew ? TALLY_LOST_WITH_LEADER : TALLY_LOST,
                       part->at_risk, "%s", part->first_at_risk);
        part->at_risk = 0;
    }
}
