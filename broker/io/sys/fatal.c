/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/sys/fatal.h"

#include "broker/core/kafka/kafka.h"
#include "proto/base/check.h"
#include "proto/base/report.h"

#include <signal.h>
#include <stddef.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

enum { STACK_BYTES = 128 * 1024 }; /* takes memory only when it is used */

static const struct {
    int number;
    const char *name;
} signals[] = {
    {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGFPE, "SIGFPE"},
    {SIGILL, "SIGILL"},   {SIGABRT, "SIGABRT"},
};

enum { SIGNALS = sizeof signals / sizeof signals[0] };

/* ---- the request ---------------------------------------------------------------------
 */

/* A request's first text, or that of the first thing that it lists: mostly a topic or a
 * group. NULL: it has none. */
static const char *subject(const ProtobufCMessage *m, int depth)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const char *at = (const char *)m + f->offset;
        const bool is_list = f->label == PROTOBUF_C_LABEL_REPEATED;
        const void *value;

        if (f->type != PROTOBUF_C_TYPE_STRING && f->type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        if (is_list &&
            *(const size_t *)(const void *)((const char *)m + f->quantifier_offset) == 0)
            continue;
        value = *(const void *const *)(const void *)at;
        if (is_list)
            value = *(const void *const *)value;
        if (f->type == PROTOBUF_C_TYPE_STRING)
            return value;
        return value != NULL && depth > 0 ? subject(value, depth - 1) : NULL;
    }
    return NULL;
}

static void tell_request(struct report *r)
{
    const struct request *q = request_at_work, *carrier;
    const char *about;

    if (q == NULL)
        return;
    report_text(r, "  working on ");
    if (q->row != NULL)
        report_text(r, q->row->name);
    carrier = q->row != NULL ? q->carrier : q;
    if (carrier != NULL && carrier->row == NULL) {
        const struct kafka_call *c = carrier->work;

        report_text(r, q->row != NULL ? " for Kafka's " : "Kafka's ");
        report_text(r, c->api->name);
        report_text(r, " version ");
        report_number(r, c->version);
    }
    about = q->row != NULL ? subject(q->header, 1) : NULL;
    if (about != NULL && about[0] != '\0') {
        report_text(r, " of ");
        report_quoted(r, about);
    }
    report_text(r, " from ");
    report_text(r, q->host);
    report_text(r, ", client ");
    report_quoted(r, q->client_id);
    report_end(r);
}

/* ---- signals -------------------------------------------------------------------------
 */

/* Where the thread was. */
static uintptr_t program_counter(const ucontext_t *at)
{
#if defined(__x86_64__)
    return (uintptr_t)at->uc_mcontext.gregs[REG_RIP];
#elif defined(__aarch64__)
    return (uintptr_t)at->uc_mcontext.pc;
#else
    return (uintptr_t)__builtin_return_address(0);
#endif
}

static void tell_signal(int number, const siginfo_t *info, const ucontext_t *at)
{
    const bool was_sent = info->si_code <= 0;
    struct report r = {0};

    report_text(&r, "leat: stopped by ");
    for (size_t i = 0; i < SIGNALS; i++)
        if (signals[i].number == number)
            report_text(&r, signals[i].name);
    if (was_sent && info->si_pid == getpid()) {
        report_text(&r, ", raised by the process itself");
    } else if (was_sent) {
        report_text(&r, ", sent by process ");
        report_number(&r, info->si_pid);
    } else {
        report_text(&r, " at address ");
        report_hex(&r, (uintptr_t)info->si_addr);
    }
    report_failure(&r, program_counter(at), true);
}

/* Back in the program the fault happens again, or abort goes on, and now it is fatal: a
 * core dump shows the place itself. What was sent has to be sent again. */
static void on_signal(int number, siginfo_t *info, void *at)
{
    if (number != SIGABRT || !report_is_made())
        tell_signal(number, info, at);
    signal(number, SIG_DFL);
    if (info->si_code <= 0)
        raise(number);
}

void fatal_watch(void)
{
    struct sigaction ours = {.sa_sigaction = on_signal,
                             .sa_flags = SA_SIGINFO | SA_ONSTACK};

    report_prepare();
    check_on_failure(report_check);
    report_set_work(tell_request);
    sigfillset(&ours.sa_mask);
    for (size_t i = 0; i < SIGNALS; i++) {
        struct sigaction now;

        if (sigaction(signals[i].number, NULL, &now) == 0 && now.sa_handler == SIG_DFL)
            sigaction(signals[i].number, &ours, NULL);
    }
}

void fatal_watch_thread(void)
{
    stack_t stack = {.ss_size = STACK_BYTES}, before;
    sigset_t set;

    sigemptyset(&set);
    for (size_t i = 0; i < SIGNALS; i++)
        sigaddset(&set, signals[i].number);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    if (sigaltstack(NULL, &before) != 0 || (before.ss_flags & SS_DISABLE) == 0)
        return; /* it has one */
    /* It is the thread's until the process ends. */
    stack.ss_sp = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack.ss_sp != MAP_FAILED)
        sigaltstack(&stack, NULL);
}
