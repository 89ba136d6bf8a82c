/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/controllers_watch.h"

#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/shard/problems.h"
#include "broker/io/controllers.h"
#include "broker/io/options.h"
#include "broker/io/sys/reload.h"
#include "proto/base/memory.h"

#include <pthread.h>
#include <stdlib.h>

struct controllers_watch {
    const struct options *options;
    pthread_mutex_t lock; /* of the list */
    struct voter *list;
    size_t count;
};

/* An invalid list changes nothing. */
static void controllers_watch_take(struct controllers_watch *w,
                                   const struct config *config)
{
    struct voter *list;
    size_t count;
    char why[256];

    if (controllers_parse(config_text(config, CONFIG_CONTROLLERS), &list, &count, why))
        return;
    pthread_mutex_lock(&w->lock);
    free(w->list);
    w->list = list;
    w->count = count;
    pthread_mutex_unlock(&w->lock);
}

static void controllers_watch_on_file_changed(void *ctx)
{
    struct controllers_watch *w = ctx;
    struct options next;
    char why[320];

    if (options_read(&next, w->options->argc, w->options->argv, w->options->environment,
                     why))
        return;
    controllers_watch_take(w, &next.config);
    options_release(&next);
}

struct controllers_watch *controllers_watch_new(const struct options *options,
                                                struct reload *reload)
{
    struct controllers_watch *w = must_zalloc(sizeof *w);

    w->options = options;
    pthread_mutex_init(&w->lock, NULL);
    controllers_watch_take(w, &options->config);
    if (options->file != NULL)
        reload_watch(reload, options->file, controllers_watch_on_file_changed, w);
    return w;
}

void controllers_watch_free(struct controllers_watch *w)
{
    pthread_mutex_destroy(&w->lock);
    free(w->list);
    free(w);
}

void controllers_watch_update_problem(struct controllers_watch *w, struct node *n)
{
    const struct image *image = node_image(n);
    size_t others = 0, named = 0;

    if (w == NULL)
        return;
    const int64_t self = config_number(&w->options->config, CONFIG_NODE_ID);

    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < image->voter_count; i++) {
        if (image->voters[i].node_id == self)
            continue;
        others++;
        for (size_t k = 0; k < w->count; k++)
            named += w->list[k].node_id == image->voters[i].node_id;
    }
    pthread_mutex_unlock(&w->lock);
    if (others > 0 && named == 0)
        problem_begin(n, PROBLEM_CONTROLLERS_OUTDATED, "", NULL);
    else
        problem_end(n, PROBLEM_CONTROLLERS_OUTDATED, "");
}
