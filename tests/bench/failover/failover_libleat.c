/* SPDX-License-Identifier: Apache-2.0
 *
 * The libleat client. failover_load.py describes its arguments, input and output. */
#include "proto/base/check.h"

#include <leat/leat.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { POLL_MS = 10 };

static void failover_on_delivery(const leat_delivery *d, void *unused)
{
    printf("%s %s\n", (char *)d->arg, d->code == LEAT_OK ? "" : d->error->text);
    free(d->arg);
}

static void *failover_dispatch(void *client)
{
    while (leat_client_wait(client, -1) >= 0)
        continue;
    return NULL;
}

static void failover_produce(leat_client *client, const char *topic)
{
    leat_producer *producer =
        leat_producer_open(client, NULL, failover_on_delivery, NULL, NULL);
    char number[16], partition[16];
    pthread_t dispatcher;

    CHECK(producer != NULL);
    CHECK(pthread_create(&dispatcher, NULL, failover_dispatch, client) == 0);
    while (scanf("%15s %15s", number, partition) == 2) {
        const leat_record record = {.size = sizeof record,
                                    .topic = topic,
                                    .partition = (int32_t)strtol(partition, NULL, 10),
                                    .value = {number, strlen(number)}};

        CHECK(leat_producer_send(producer, &record, strdup(number), NULL) == LEAT_OK);
    }
}

static bool failover_try_commit(leat_consumer *consumer, const char *topic)
{
    const leat_offset start = {.topic = topic};
    const leat_record *record;
    leat_offset assigned;
    leat_error error;

    if (leat_consumer_next(consumer, &record, POLL_MS, &error) >= 0) {
        if (leat_consumer_assignment(consumer, &assigned, 1) == 0)
            return false;
        if (leat_consumer_commit(consumer, &start, 1, -1, &error) == LEAT_OK)
            return true;
    }
    (void)fprintf(stderr, "%s\n", error.text);
    CHECK(!error.fatal);
    return false;
}

static void failover_commit(leat_client *client, const char *topic)
{
    leat_consumer *consumer = leat_consumer_open(client, NULL, NULL);
    char number[16];

    CHECK(consumer != NULL);
    CHECK(leat_consumer_subscribe(consumer, &topic, 1, NULL) == LEAT_OK);
    while (scanf("%15s %*s", number) == 1) {
        while (!failover_try_commit(consumer, topic))
            continue;
        puts(number);
    }
}

int main(int argc, char **argv)
{
    leat_conf *conf = leat_conf_new();
    leat_client *client;

    CHECK(argc >= 3 && argc % 2 == 1);
    for (int i = 3; i < argc; i += 2)
        CHECK(leat_conf_set(conf, argv[i], argv[i + 1], NULL) == LEAT_OK);
    CHECK((client = leat_client_open(conf, NULL)) != NULL);
    leat_conf_free(conf);
    CHECK(setvbuf(stdout, NULL, _IOLBF, 0) == 0);
    if (strcmp(argv[1], "produce") == 0)
        failover_produce(client, argv[2]);
    else
        failover_commit(client, argv[2]);
    return 0;
}
