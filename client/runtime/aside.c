/* SPDX-License-Identifier: Apache-2.0 */
#include "client/runtime/aside.h"

#include <openssl/crypto.h>
#include <signal.h>

static void *thread_main(void *arg)
{
    struct aside *a = arg;
    struct engine *e = a->engine;

    a->work(a);
    engine_lock(e);
    a->done(a);
    /* Once it has left, the program may end before this thread does, and what OpenSSL
     * keeps for a thread would be a leak. */
    OPENSSL_thread_stop();
    engine_leave(e);
    return NULL;
}

/* Signals are the program's, whose thread this may be. */
bool aside_start(struct aside *a)
{
    sigset_t all, before;
    pthread_t thread;
    int failed;

    engine_expect(a->engine);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    failed = pthread_create(&thread, NULL, thread_main, a);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed) {
        engine_expect_nobody(a->engine);
        return false;
    }
    pthread_detach(thread);
    return true;
}
