/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/command.h"
#include "tools/leat/verify/verify.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>

static void start_member(struct verify *v, unsigned member)
{
    crew_start(&v->crew, FIRST_MEMBER + member);
    v->awake_ms[member] = 0;
}

void verify_start_members(struct verify *v)
{
    int64_t now = monotonic_ms();

    for (unsigned m = 0; m < MEMBERS; m++) {
        start_member(v, m);
        v->due_ms[m] = now + v->plan.every_ms * (m + 1) / MEMBERS;
    }
}

/* ---- what is done to members ---------------------------------------------------------
 */

/* Every other stop is shorter than a session: then nothing may be taken away. */
static void stop(struct verify *v, unsigned member, int64_t now)
{
    int64_t session = v->plan.session_ms;

    crew_signal(&v->crew, FIRST_MEMBER + member, SIGSTOP);
    hands_stop(v->hands, member, now);
    v->awake_ms[member] =
        now + (v->stops++ % 2 == 0 ? session + session / 2 : session / 4);
    tally_add(&v->tally, TALLY_STOPS, 1);
}

static void wake(struct verify *v, unsigned member, int64_t now)
{
    hands_go_on(v->hands, member, now);
    crew_signal(&v->crew, FIRST_MEMBER + member, SIGCONT);
    v->awake_ms[member] = 0;
}

void verify_wake_all(struct verify *v)
{
    for (unsigned m = 0; m < MEMBERS; m++)
        if (v->awake_ms[m] > 0)
            wake(v, m, monotonic_ms());
}

static void kill_member(struct verify *v, unsigned member)
{
    crew_kill(&v->crew, FIRST_MEMBER + member);
    verify_hear(v, 0);
    hands_kill(v->hands, member);
    tally_add(&v->tally, TALLY_KILLS, 1);
    start_member(v, member);
}

static void afflict(struct verify *v, unsigned member, int64_t now)
{
    switch (cast_members[member].trouble) {
    case TROUBLE_NONE:
    case TROUBLE_SLOW: break; /* that is its own doing */
    case TROUBLE_KILL: kill_member(v, member); break;
    case TROUBLE_STOP: stop(v, member, now); break;
    case TROUBLE_LEAVE:
        atomic_store(&v->crew.board->leave[FIRST_MEMBER + member], true);
        break;
    }
}

void verify_trouble(struct verify *v)
{
    int64_t now = monotonic_ms();

    for (unsigned m = 0; m < MEMBERS; m++) {
        if (v->awake_ms[m] > 0 && now >= v->awake_ms[m])
            wake(v, m, now);
        if (now < v->due_ms[m])
            continue;
        /* From half of the time to half more. */
        v->due_ms[m] = now + v->plan.every_ms / 2 + random() % (v->plan.every_ms + 1);
        if (!crew_runs(&v->crew, FIRST_MEMBER + m))
            start_member(v, m); /* it had failed */
        else if (!v->plan.calm && v->awake_ms[m] == 0)
            afflict(v, m, now);
    }
}

/* ---- those who have ended ------------------------------------------------------------
 */

static void report(struct verify *v, unsigned who, int status)
{
    char name[64];

    if (WIFSIGNALED(status))
        tally_note(&v->tally, TALLY_ENDED, 1, "%s was ended by signal %d",
                   cast_name(who, name), WTERMSIG(status));
    else
        tally_note(&v->tally, TALLY_ENDED, 1, "%s gave up; last error: %s",
                   cast_name(who, name), v->said[0] != '\0' ? v->said : "nothing");
}

static void member_ended(struct verify *v, unsigned member, bool well, enum phase phase)
{
    hands_kill(v->hands, member);
    if (!well || phase >= PHASE_LEAVE)
        return;
    tally_add(&v->tally, TALLY_LEAVES, 1);
    start_member(v, member);
}

void verify_tend(struct verify *v, enum phase phase)
{
    for (unsigned who = KEEPER; who < CAST; who++) {
        int status;
        bool well;

        if (!crew_has_ended(&v->crew, who))
            continue;
        verify_hear(v, 0);
        status = v->crew.lives[who].status;
        well = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_DONE;
        if (who == KEEPER) {
            v->keeper_code = WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_REFUSED;
            if (v->ready && phase < PHASE_CLEAN)
                report(v, who, status);
            continue;
        }
        if (!well || (who < FIRST_MEMBER && phase == PHASE_WRITE))
            report(v, who, status);
        if (who >= FIRST_MEMBER)
            member_ended(v, who - FIRST_MEMBER, well, phase);
    }
}
