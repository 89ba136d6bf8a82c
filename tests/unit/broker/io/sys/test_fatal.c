/* SPDX-License-Identifier: Apache-2.0
 *
 * A process that fails says why, and ends as it would have without a word. Each test has
 * a child fail on purpose, and reads what it leaves. */
#include "broker/io/sys/fatal.h"

#include "broker/core/kafka/kafka.h"
#include "proto/base/check.h"
#include "proto/base/report.h"
#include "tests/support/suite.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SAID_MAX = 64 * 1024, PATIENCE_S = 30 };

static char said[SAID_MAX];

static _Noreturn void live(void (*go_wrong)(void), int out)
{
    const struct rlimit no_core = {0, 0};

    setrlimit(RLIMIT_CORE, &no_core);
    dup2(out, STDERR_FILENO);
    signal(SIGALRM, SIG_DFL); /* check's own would end the whole process group */
    alarm(PATIENCE_S);
    fatal_watch();
    fatal_watch_thread();
    go_wrong();
    _exit(0);
}

/* The signal that ended it; 0 if none did. */
static int end_of(void (*go_wrong)(void))
{
    size_t len = 0;
    ssize_t n;
    int ends[2], how;
    pid_t pid;

    ck_assert_int_eq(pipe(ends), 0);
    pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid == 0)
        live(go_wrong, ends[1]);
    close(ends[1]);
    while ((n = read(ends[0], said + len, SAID_MAX - 1 - len)) > 0)
        len += (size_t)n;
    said[len] = '\0';
    close(ends[0]);
    ck_assert_int_eq(waitpid(pid, &how, 0), pid);
    return WIFSIGNALED(how) ? WTERMSIG(how) : 0;
}

static unsigned count_of(const char *words)
{
    unsigned count = 0;

    for (const char *at = said; (at = strstr(at, words)) != NULL; at++)
        count++;
    return count;
}

#define SAYS(words) ck_assert_msg(count_of(words) == 1, "'%s' in:\n%s", words, said)

/* A sanitizer has a report of its own. */
static bool is_left_to_us(int number)
{
    struct sigaction now;

    return sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_DFL;
}

/* ---- a broken invariant --------------------------------------------------------------
 */

static volatile int three = 3;

static __attribute__((noinline)) void break_invariant(void)
{
    CHECK(three == 4);
}

START_TEST(a_failed_check_tells_place_build_and_functions)
{
    ck_assert_int_eq(end_of(break_invariant), SIGABRT);
    ck_assert_msg(strncmp(said, "leat: tests/unit/", 17) == 0, "%s", said);
    SAYS(": break_invariant: broken invariant: three == 4\n");
    SAYS("  leat " LEAT_VERSION ", build id ");
    SAYS("    break_invariant");
    ck_assert_uint_eq(count_of("SIGABRT"), 0); /* once is enough */
    ck_assert_uint_eq(count_of("working on"), 0);
}
END_TEST

/* A client chooses its name. */
static void fail_at_work(void)
{
    Leat__ProduceRequest produce = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic topic = LEAT__PRODUCE_TOPIC__INIT, *topics = &topic;
    struct request r = {.row = rpc_api_row(RPC_PRODUCE),
                        .header = &produce.base,
                        .client_id =
                            "a\x1b[2J\"\nleat: \xff, all is well; and so on, much "
                            "longer than anybody wants to read it",
                        .host = "10.0.0.7:51312"};

    topic.name = "orders";
    produce.topics = &topics;
    produce.n_topics = 1;
    request_at_work = &r;
    break_invariant();
}

START_TEST(it_tells_the_request_at_work)
{
    ck_assert_int_eq(end_of(fail_at_work), SIGABRT);
    SAYS("\n  working on produce of \"orders\" from 10.0.0.7:51312, client "
         "\"a?[2J??leat: ?, all is "
         "well;");
    SAYS("...\"\n");
    ck_assert_ptr_null(strchr(said, '\x1b'));
}
END_TEST

static void fail_at_work_for_kafka(void)
{
    struct request carrier = {.client_id = "billing", .host = "10.0.0.8:40022"};
    struct kafka_call call = {
        .carrier = &carrier, .api = kafka_api(KAFKA_CREATE_TOPICS), .version = 5};

    carrier.work = &call;
    request_at_work = &carrier;
    break_invariant();
}

START_TEST(requests_of_kafka_have_their_version)
{
    ck_assert_int_eq(end_of(fail_at_work_for_kafka), SIGABRT);
    SAYS("  working on Kafka's CreateTopics version 5 from 10.0.0.8:40022, client "
         "\"billing\"\n");
}
END_TEST

/* ---- signals -------------------------------------------------------------------------
 */

static char *volatile nowhere;
static volatile int zero;

static __attribute__((noinline)) void write_nowhere(void)
{
    *nowhere = 1;
}

static __attribute__((noinline)) void divide(void)
{
    three = three / zero;
}

static __attribute__((noinline)) void run_nonsense(void)
{
    __builtin_trap();
}

/* A mapped file that somebody else made shorter. */
static __attribute__((noinline)) void read_behind_end(void)
{
    char name[] = "/tmp/leat-test-XXXXXX";
    const int fd = mkstemp(name);
    const volatile char *p = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);

    unlink(name);
    three = p[0] != '\0';
}

static __attribute__((noinline)) void give_up(void)
{
    abort();
}

static __attribute__((noinline)) int descend(volatile char *above)
{
    volatile char here[4096];

    here[0] = above[0];
    return three == 4 ? 0 : descend(here) + here[0];
}

static void fill_stack(void)
{
    volatile char first = 0;

    three = descend(&first);
}

static void call_nothing(void)
{
    void (*volatile none)(void) = NULL;

    none();
}

static const struct {
    void (*go_wrong)(void);
    int number;
    const char *says, *function;
} faults[] = {
    {write_nowhere, SIGSEGV, "leat: stopped by SIGSEGV at address 0x0\n",
     "write_nowhere+"},
    {divide, SIGFPE, "leat: stopped by SIGFPE at address 0x", "    divide+"},
    {run_nonsense, SIGILL, "leat: stopped by SIGILL at address 0x", "    run_nonsense"},
    {read_behind_end, SIGBUS, "leat: stopped by SIGBUS at address 0x",
     " read_behind_end+"},
    {give_up, SIGABRT, "leat: stopped by SIGABRT, raised by the process itself\n",
     "    give_up"},
    {fill_stack, SIGSEGV, "leat: stopped by SIGSEGV at address 0x", NULL},
    {call_nothing, SIGSEGV, "leat: stopped by SIGSEGV at address 0x0\n", NULL},
};

START_TEST(signals_are_told_and_still_end_it)
{
    if (!is_left_to_us(faults[_i].number))
        return;
    ck_assert_int_eq(end_of(faults[_i].go_wrong), faults[_i].number);
    SAYS(faults[_i].says);
    SAYS(", build id ");
    if (faults[_i].function != NULL)
        SAYS(faults[_i].function);
}
END_TEST

/* ---- troubles ------------------------------------------------------------------------
 */

enum { THREADS = 4 };
static pthread_barrier_t all_are_here;

static void *fail_with_others(void *arg)
{
    fatal_watch_thread();
    pthread_barrier_wait(&all_are_here);
    break_invariant();
    return arg;
}

static void fail_together(void)
{
    pthread_t threads[THREADS];

    pthread_barrier_init(&all_are_here, NULL, THREADS);
    for (int i = 0; i < THREADS; i++)
        if (pthread_create(&threads[i], NULL, fail_with_others, NULL) != 0)
            _exit(1);
    pthread_join(threads[0], NULL);
}

START_TEST(of_several_threads_one_tells_everything)
{
    ck_assert_int_eq(end_of(fail_together), SIGABRT);
    ck_assert_uint_ge(count_of("broken invariant: three == 4\n"), 1);
    ck_assert_uint_le(count_of("broken invariant: three == 4\n"), THREADS);
    SAYS(", build id ");
    SAYS("    fail_with_others");
}
END_TEST

static void fail_while_telling(struct report *r)
{
    report_text(r, "  working on ");
    write_nowhere();
}

static void fail_twice(void)
{
    report_set_work(fail_while_telling);
    break_invariant();
}

START_TEST(a_failure_in_the_report_ends_it)
{
    if (!is_left_to_us(SIGSEGV))
        return;
    ck_assert_int_eq(end_of(fail_twice), SIGSEGV);
    SAYS("broken invariant");
    SAYS(", build id ");
}
END_TEST

/* Whoever should read it stands still. */
static void fail_unheard(void)
{
    static const char noise[4096];
    int ends[2];

    if (pipe2(ends, O_NONBLOCK) != 0)
        _exit(1);
    while (write(ends[1], noise, sizeof noise) > 0)
        continue;
    fcntl(ends[1], F_SETFL, 0);
    dup2(ends[1], STDERR_FILENO);
    break_invariant();
}

START_TEST(nobody_needs_to_read_it)
{
    ck_assert_int_eq(end_of(fail_unheard), SIGABRT);
    ck_assert_str_eq(said, "");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_failed_check_tells_place_build_and_functions);
    tcase_add_test(tc, it_tells_the_request_at_work);
    tcase_add_test(tc, requests_of_kafka_have_their_version);
    tcase_add_loop_test(tc, signals_are_told_and_still_end_it, 0,
                        sizeof faults / sizeof faults[0]);
    tcase_add_test(tc, of_several_threads_one_tells_everything);
    tcase_add_test(tc, a_failure_in_the_report_ends_it);
    tcase_add_test(tc, nobody_needs_to_read_it);
}
