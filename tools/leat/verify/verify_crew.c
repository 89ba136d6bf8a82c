/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_crew.h"

#include "tools/leat/output/progress.h"
#include "tools/leat/cli/session.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- a child's side ------------------------------------------------------------------
 */

static size_t word_size(const struct crew_word *w)
{
    size_t head = offsetof(struct crew_word, answers);

    switch (w->says) {
    case SAYS_READY:
    case SAYS_ENDS:
    case SAYS_LOOKED: return head + w->count * sizeof w->offsets[0];
    case SAYS_ANSWERS: return head + w->count * sizeof w->answers[0];
    case SAYS_FINISHED: return head + w->count * sizeof w->finds[0];
    case SAYS_TEXT: return head + sizeof w->text;
    case SAYS_LED_ANEW:
    case SAYS_WRITES:
    case SAYS_TAKES:
    case SAYS_LETS_GO:
    case SAYS_LOSES:
    case SAYS_COMMITTED:
    case SAYS_HEARD:
    case SAYS_LONG_WORK: break;
    }
    return head;
}

void crew_say(const struct crew_child *c, struct crew_word *word)
{
    word->who = c->who;
    word->ms = monotonic_ms();
    while (send(c->mouth, word, word_size(word), MSG_NOSIGNAL) < 0)
        if (errno != EINTR && errno != ENOBUFS)
            _exit(EXIT_REFUSED);
}

void crew_say_text(const struct crew_child *c, const char *format, ...)
{
    struct crew_word word = {.says = SAYS_TEXT};
    va_list args;

    va_start(args, format);
    vsnprintf(word.text, sizeof word.text, format, args);
    va_end(args);
    crew_say(c, &word);
}

enum phase crew_phase(const struct crew_child *c)
{
    return (enum phase)atomic_load(&c->board->phase);
}

bool crew_is_dismissed(const struct crew_child *c)
{
    return atomic_load(&c->board->leave[c->who]);
}

void crew_log_nothing(int level, const char *message, void *arg)
{
    (void)level;
    (void)message;
    (void)arg;
}

leat_client *crew_client(const struct crew_child *c, leat_conf **conf)
{
    leat_client *client;
    char patience[32];
    leat_error error;

    snprintf(patience, sizeof patience, "%lldms", (long long)c->plan->session_ms / 3);
    if (c->who == KEEPER || c->who >= FIRST_MEMBER)
        session_prefer(c->plan->i->session, "request.timeout.ms", patience);
    *conf = session_conf(c->plan->i->session);
    if (*conf == NULL)
        return NULL;
    leat_conf_log(*conf, crew_log_nothing, NULL);
    client = leat_client_open(*conf, &error);
    if (client == NULL) {
        crew_say_text(c, "%s: %s", error.where, error.text);
        leat_conf_free(*conf);
    }
    return client;
}

/* ---- the parent's side ---------------------------------------------------------------
 */

int crew_open(struct crew *c, const struct crew_plan *plan)
{
    int ends[2];

    *c = (struct crew){.plan = plan, .ear = -1, .mouth = -1};
    c->board = mmap(NULL, sizeof *c->board, PROT_READ | PROT_WRITE,
                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (c->board == MAP_FAILED || socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0)
        return fail(plan->i->output, EXIT_REFUSED,
                    "cannot communicate with other processes: %s", strerror(errno));
    c->ear = ends[0];
    c->mouth = ends[1];
    return EXIT_DONE;
}

void crew_close(struct crew *c)
{
    for (unsigned who = 0; who < CAST; who++)
        crew_kill(c, who);
    if (c->ear >= 0) {
        close(c->ear);
        close(c->mouth);
    }
    if (c->board != MAP_FAILED)
        munmap(c->board, sizeof *c->board);
}

/* Ctrl-C reaches the whole group of processes; what follows from it is said on the board.
 */
static _Noreturn void live(const struct crew *c, unsigned who, pid_t parent)
{
    const struct crew_child child = {
        .plan = c->plan, .board = c->board, .mouth = c->mouth, .who = who};
    int code;

    signal(SIGINT, SIG_IGN);
    signal(SIGTERM, SIG_IGN);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(EXIT_REFUSED);
    close(c->ear);
    if (who == KEEPER)
        code = verify_keep(&child);
    else if (who < FIRST_MEMBER)
        code = verify_write(&child);
    else
        code = verify_read(&child);
    fflush(stdout);
    _exit(code);
}

bool crew_start(struct crew *c, unsigned who)
{
    struct crew_life *life = &c->lives[who];
    pid_t parent = getpid(), pid;

    atomic_store(&c->board->leave[who], false);
    fflush(stdout);
    pid = fork();
    if (pid == 0)
        live(c, who, parent);
    life->pid = pid > 0 ? pid : 0;
    return pid > 0;
}

void crew_kill(struct crew *c, unsigned who)
{
    struct crew_life *life = &c->lives[who];

    if (life->pid == 0)
        return;
    kill(life->pid, SIGKILL);
    while (waitpid(life->pid, NULL, 0) < 0 && errno == EINTR)
        ;
    life->pid = 0;
}

void crew_signal(struct crew *c, unsigned who, int signal_number)
{
    if (c->lives[who].pid != 0)
        kill(c->lives[who].pid, signal_number);
}

bool crew_hear(struct crew *c, struct crew_word *word, int timeout_ms)
{
    struct pollfd ear = {.fd = c->ear, .events = POLLIN};

    return poll(&ear, 1, timeout_ms) > 0 &&
           recv(c->ear, word, sizeof *word, MSG_DONTWAIT) > 0;
}

bool crew_has_ended(struct crew *c, unsigned who)
{
    struct crew_life *life = &c->lives[who];

    if (life->pid == 0 || waitpid(life->pid, &life->status, WNOHANG) != life->pid)
        return false;
    life->pid = 0;
    return true;
}

bool crew_runs(const struct crew *c, unsigned who)
{
    return c->lives[who].pid != 0;
}
