/* SPDX-License-Identifier: Apache-2.0
 *
 * Work that takes its time, on a thread of its own, so that nobody waits for it: a name
 * that is looked up, a password that is salted. Embedded in what is worked on. */
#pragma once

#include "client/runtime/engine.h"

struct aside {
    struct engine *engine;
    void (*work)(struct aside *a); /* without the lock */
    void (*done)(struct aside *a); /* then, with it, on that thread; may free `a` */
};

/* With the lock held. False if there can be no thread: nothing will run. */
bool aside_start(struct aside *a);
