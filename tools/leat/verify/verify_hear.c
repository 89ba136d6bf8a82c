/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/screen.h"
#include "tools/leat/verify/verify.h"
#include "tools/leat/verify/verify_stamp.h"
#include "tools/leat/verify/verify_value.h"

#include <stdio.h>
#include <string.h>

enum {
    PLACES = 1 << 21, /* offsets that the ledger remembers: 32 MB */
    WORDS_MAX = 4096, /* more than the socket holds */
    EXAMPLES_MAX = 5, /* of one broken promise that are printed */
};

void verify_tell_broken(enum tally_row row, const char *example, void *arg)
{
    struct verify *v = arg;

    if (v->shown[row]++ >= EXAMPLES_MAX)
        return;
    progress_end(&v->progress);
    print_error("leat: %s: %s", tally_texts[row].word, example);
}

/* The partitions are known, so there is something to judge. */
static void open_books(struct verify *v, const struct crew_word *w)
{
    struct ledger_plan ledger = {.writers = v->writers,
                                 .writer_count = WRITERS,
                                 .groups = cast_groups,
                                 .group_count = GROUPS,
                                 .partitions = (int32_t)w->count,
                                 .places = PLACES};
    struct hands_plan hands = {.members = v->members,
                               .member_count = MEMBERS,
                               .groups = cast_groups,
                               .group_count = GROUPS,
                               .partitions = (int32_t)w->count,
                               .session_ms = v->plan.session_ms};

    v->plan.partitions = (int32_t)w->count;
    for (unsigned n = 0; n < WRITERS; n++)
        v->writers[n] = cast_ledger_writer(n, v->plan.partitions);
    for (unsigned n = 0; n < MEMBERS; n++)
        v->members[n] =
            (struct hands_member){cast_members[n].name, cast_members[n].group};
    v->hands = hands_new(&hands, &v->tally);
    v->ledger = ledger_new(&ledger, &v->tally);
    for (uint32_t p = 0; v->ledger != NULL && p < w->count; p++)
        ledger_begin(v->ledger, (int32_t)p, w->offsets[p]);
    v->ready = true;
}

static void hear_looked(struct verify *v, const struct crew_word *w)
{
    for (uint32_t p = 0; p < w->count; p++)
        if (w->offsets[p] != NOT_TOLD)
            hands_looked(v->hands, (unsigned)w->number, (int32_t)p, w->offsets[p],
                         w->asked_ms, w->ms);
}

static void hear_answers(struct verify *v, const struct crew_word *w)
{
    unsigned writer = w->who - FIRST_WRITER;

    for (uint32_t n = 0; n < w->count; n++) {
        const struct crew_answer *a = &w->answers[n];
        const struct value_id id = {v->plan.run, a->number, writer};

        if (a->fate != FATE_STORED) {
            ledger_failed(v->ledger, writer, a->number, a->fate == FATE_REFUSED);
            continue;
        }
        ledger_acknowledged(v->ledger, writer, a->number, a->partition, a->offset);
        tally_add(&v->tally, TALLY_BYTES,
                  v->plan.largest > 0 ? value_length(id, v->plan.largest)
                                      : stamp_length(a->number));
    }
}

static void hear_finished(struct verify *v, const struct crew_word *w)
{
    unsigned member = w->who - FIRST_MEMBER;
    uint64_t repeated =
        ledger_finished(v->ledger, cast_members[member].group, cast_members[member].name,
                        w->partition, w->finds, w->count, w->number);

    hands_repeated(v->hands, member, w->partition, repeated);
}

static void hear(struct verify *v, const struct crew_word *w)
{
    unsigned member = w->who - FIRST_MEMBER;
    char name[64];

    if (w->says != SAYS_READY && w->says != SAYS_TEXT &&
        (v->ledger == NULL || v->hands == NULL))
        return;
    switch (w->says) {
    case SAYS_READY: open_books(v, w); break;
    case SAYS_ENDS:
        memcpy(v->ends, w->offsets, w->count * sizeof w->offsets[0]);
        v->ends_known = true;
        break;
    case SAYS_LOOKED: hear_looked(v, w); break;
    case SAYS_LED_ANEW: ledger_led_anew(v->ledger, w->partition); break;
    case SAYS_WRITES:
        ledger_written(v->ledger, w->who - FIRST_WRITER, (uint64_t)w->number);
        break;
    case SAYS_ANSWERS: hear_answers(v, w); break;
    case SAYS_TAKES: hands_take(v->hands, member, w->partition, w->ms); break;
    case SAYS_LETS_GO: hands_let_go(v->hands, member, w->partition, false); break;
    case SAYS_LOSES: hands_let_go(v->hands, member, w->partition, true); break;
    case SAYS_FINISHED: hear_finished(v, w); break;
    case SAYS_COMMITTED:
        hands_committed(v->hands, member, w->partition, w->number, w->asked_ms, w->ms);
        break;
    case SAYS_HEARD: hands_heard(v->hands, member, w->asked_ms); break;
    case SAYS_LONG_WORK: tally_add(&v->tally, TALLY_LONG_WORK, 1); break;
    case SAYS_TEXT:
        snprintf(v->said, sizeof v->said, "%s: %s", cast_name(w->who, name), w->text);
        break;
    }
}

/* If we were stopped, so were all of us. */
static void look_at_clock(struct verify *v)
{
    int64_t now = monotonic_ms();

    if (v->hands != NULL && now - v->heard_ms > v->plan.session_ms / 2)
        hands_all_go_on(v->hands, now);
    v->heard_ms = now;
}

void verify_hear(struct verify *v, int timeout_ms)
{
    struct crew_word word;

    for (int n = 0; n < WORDS_MAX && crew_hear(&v->crew, &word, timeout_ms); n++) {
        look_at_clock(v);
        hear(v, &word);
        timeout_ms = 0;
    }
    look_at_clock(v);
}
