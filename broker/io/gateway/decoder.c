/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/decoder.h"

#include "broker/core/settings/config.h"
#include "broker/io/net/registry_client.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/fatal.h"
#include "broker/io/sys/small_file.h"
#include "proto/base/memory.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    RUN_MS = 250,      /* then a job ends early, so that others get their turn */
    LOOKUPS_MS = 2000, /* of one job */
    QUEUE_MS_MAX = 5000,
    NICE = 15,
};

struct decoder {
    char *directory;
    struct registry_client *client; /* NULL without a registry */
    struct registry *registry;
    uint64_t queue_bytes_max;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    STAILQ_HEAD(, decoder_ticket) queue;
    uint64_t queue_bytes; /* with the running job's */
    bool has_thread, is_stopping;
    pthread_t thread;
};

/* ---- schema.directory ---- */

/* A file is TOPIC-value.EXTENSION or TOPIC-value@OPTION.EXTENSION, or the same with -key.
 */
static bool decoder_match_file(const char *name, const char *topic, bool is_key,
                               char option[static NAME_MAX + 1])
{
    static const char *const extensions[] = {".avsc", ".json", ".desc", ".pb", ".binpb"};
    const char *role = is_key ? "-key" : "-value", *extension = strrchr(name, '.'), *rest;
    bool is_known = false;

    if (extension == NULL || strncmp(name, topic, strlen(topic)) != 0 ||
        strncmp(name + strlen(topic), role, strlen(role)) != 0)
        return false;
    for (size_t n = 0; n < sizeof extensions / sizeof *extensions; n++)
        is_known |= strcmp(extension, extensions[n]) == 0;
    rest = name + strlen(topic) + strlen(role);
    if (!is_known || rest > extension || (rest < extension && *rest != '@'))
        return false;
    rest += rest < extension;
    (void)snprintf(option, NAME_MAX + 1, "%.*s", (int)(extension - rest), rest);
    return true;
}

/* The option is a Protobuf message, or else the framing. */
static void decoder_load_file(const struct decoder *d, const char *name,
                              const char *option, struct local_schema *out)
{
    struct writer path = writer_growing(), content = writer_growing();
    char why[SCHEMA_WHY] = "the file cannot be read, or has more than 1 MiB", unused[160];
    bool is_valid;

    write_format(&path, "%s/%s%c", d->directory, name, 0);
    CHECK(!path.failed);
    if (!small_file_read((const char *)path.data, &content, unused))
        out->schema = schema_from_file((struct bytes){content.data, content.len}, why);
    is_valid =
        out->schema != NULL &&
        (out->schema->format == SCHEMA_PROTOBUF
             ? local_schema_choose(out, option[0] != '\0' ? option : NULL, NULL, why)
             : local_schema_choose(out, NULL, option[0] != '\0' ? option : NULL, why));
    if (!is_valid)
        (void)snprintf(out->error, sizeof out->error, "%.60s in schema.directory: %.230s",
                       name, why);
    writer_release(&content);
    writer_release(&path);
}

/* The files are small, and are read for each job: so a change applies at once. */
static void decoder_load_files(const struct decoder *d, const char *topic,
                               struct local_schema local[static 2])
{
    DIR *directory = d->directory[0] != '\0' ? opendir(d->directory) : NULL;
    char option[NAME_MAX + 1];
    const struct dirent *entry;

    while (directory != NULL && (entry = readdir(directory)) != NULL) {
        for (int is_key = 0; is_key <= 1; is_key++) {
            if (!decoder_match_file(entry->d_name, topic, is_key, option))
                continue;
            if (local[is_key].schema == NULL && local[is_key].error[0] == '\0')
                decoder_load_file(d, entry->d_name, option, &local[is_key]);
            else
                (void)snprintf(local[is_key].error, sizeof local[is_key].error,
                               "schema.directory has several files for it");
        }
    }
    if (directory != NULL)
        closedir(directory);
}

/* ---- the thread ---- */

static bool decoder_is_late(void *deadline_ms)
{
    return clock_now().mono_ms >= *(const int64_t *)deadline_ms;
}

static void decoder_run_job(struct decoder *d, struct record_job *job)
{
    struct record_decoder decoder = {.registry = d->registry,
                                     .bytes_max = RECORD_JOB_DECODED_MAX};
    int64_t deadline_ms = clock_now().mono_ms + RUN_MS;

    if (job->decodes)
        decoder_load_files(d, job->topic, decoder.local);
    if (d->registry != NULL) {
        registry_renew(d->registry, deadline_ms - RUN_MS);
        registry_client_allow(d->client, LOOKUPS_MS);
    }
    record_job_run(job, &decoder, decoder_is_late, &deadline_ms);
    schema_free(decoder.local[0].schema);
    schema_free(decoder.local[1].schema);
}

static void *decoder_run(void *arg)
{
    struct decoder *d = arg;

    pthread_setname_np(pthread_self(), "decoder");
    fatal_watch_thread();
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICE);
    pthread_mutex_lock(&d->lock);
    while (!d->is_stopping) {
        struct decoder_ticket *ticket = STAILQ_FIRST(&d->queue);

        if (ticket == NULL) {
            pthread_cond_wait(&d->changed, &d->lock);
            continue;
        }
        STAILQ_REMOVE_HEAD(&d->queue, link);
        pthread_mutex_unlock(&d->lock);
        if (clock_now().mono_ms - ticket->queued_ms < QUEUE_MS_MAX)
            decoder_run_job(d, ticket->job);
        pthread_mutex_lock(&d->lock);
        d->queue_bytes -= ticket->job->input.len;
        pthread_mutex_unlock(&d->lock);
        inbox_post(ticket->inbox, &ticket->returned);
        pthread_mutex_lock(&d->lock);
    }
    pthread_mutex_unlock(&d->lock);
    return NULL;
}

static bool decoder_start_thread(struct decoder *d)
{
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    d->has_thread = pthread_create(&d->thread, NULL, decoder_run, d) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return d->has_thread;
}

static void decoder_on_returned(struct inbox_item *item)
{
    record_job_return(container_of(item, struct decoder_ticket, returned)->job);
}

void decoder_submit(struct decoder *d, struct decoder_ticket *ticket)
{
    const size_t bytes = ticket->job->input.len;
    bool is_queued;

    ticket->returned.run = decoder_on_returned;
    ticket->queued_ms = clock_now().mono_ms;
    pthread_mutex_lock(&d->lock);
    is_queued = (d->queue_bytes == 0 || d->queue_bytes + bytes <= d->queue_bytes_max) &&
                (d->has_thread || decoder_start_thread(d));
    if (is_queued) {
        d->queue_bytes += bytes;
        STAILQ_INSERT_TAIL(&d->queue, ticket, link);
        pthread_cond_signal(&d->changed);
    }
    pthread_mutex_unlock(&d->lock);
    if (!is_queued)
        record_job_return(ticket->job);
}

struct decoder *decoder_new(const struct config *config, uint64_t queue_bytes_max,
                            char why[static SCHEMA_WHY])
{
    const struct registry_settings settings = {
        config_text(config, CONFIG_REGISTRY_URL),
        config_text(config, CONFIG_REGISTRY_USER_INFO),
        config_text(config, CONFIG_REGISTRY_CA)};
    const char *directory = config_text(config, CONFIG_SCHEMA_DIRECTORY);
    struct registry_client *client = NULL;
    struct decoder *d;

    if (directory[0] != '\0' && access(directory, R_OK | X_OK) != 0) {
        (void)snprintf(why, SCHEMA_WHY, "schema.directory: %.200s: %s", directory,
                       strerror(errno));
        return NULL;
    }
    if (settings.url[0] != '\0' && (client = registry_client_new(&settings, why)) == NULL)
        return NULL;
    d = must_zalloc(sizeof *d);
    d->directory = must_text(directory);
    d->client = client;
    d->registry = client != NULL ? registry_new(registry_client_get, client) : NULL;
    d->queue_bytes_max = queue_bytes_max;
    pthread_mutex_init(&d->lock, NULL);
    pthread_cond_init(&d->changed, NULL);
    STAILQ_INIT(&d->queue);
    return d;
}

void decoder_free(struct decoder *d)
{
    if (d == NULL)
        return;
    pthread_mutex_lock(&d->lock);
    d->is_stopping = true;
    pthread_cond_signal(&d->changed);
    pthread_mutex_unlock(&d->lock);
    if (d->has_thread)
        pthread_join(d->thread, NULL);
    CHECK(STAILQ_EMPTY(&d->queue));
    pthread_cond_destroy(&d->changed);
    pthread_mutex_destroy(&d->lock);
    registry_free(d->registry);
    registry_client_free(d->client);
    free(d->directory);
    free(d);
}
