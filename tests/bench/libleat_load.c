/* SPDX-License-Identifier: Apache-2.0
 *
 * libleat_load SERVERS TOPIC RECORDS
 *
 * Produces records of 1 KiB with distinct keys through libleat, and prints one line of
 * JSON: how long that took, and the processor time of this process. */
#include "proto/base/check.h"
#include "tools/leat/bench/probe.h"

#include <leat/leat.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { VALUE_BYTES = 1024, PATIENCE_MS = 60000, WARM_UP_RECORDS = 100000 };

static void load_on_delivery(const leat_delivery *d, void *arg)
{
    CHECK(d->code == LEAT_OK);
}

static void load_produce(leat_client *client, leat_producer *producer, const char *topic,
                         uint64_t records)
{
    static const char value[VALUE_BYTES];

    for (uint64_t key = 0; key < records; key++) {
        const leat_record record = {.size = sizeof record,
                                    .topic = topic,
                                    .partition = LEAT_PARTITION_ANY,
                                    .key = {&key, sizeof key},
                                    .value = {value, sizeof value}};
        int code;

        while ((code = leat_producer_send(producer, &record, NULL, NULL)) ==
               LEAT_E_QUEUE_FULL)
            leat_client_wait(client, PATIENCE_MS);
        CHECK(code == LEAT_OK);
        if (key % 256 == 0)
            leat_client_dispatch(client, 4096);
    }
    CHECK(leat_producer_flush(producer, PATIENCE_MS) == LEAT_OK);
}

int main(int argc, char **argv)
{
    leat_conf *conf = leat_conf_new();
    leat_producer *producer;
    leat_client *client;
    uint64_t began_us;
    clock_t cpu;

    if (argc != 4) {
        (void)fputs("usage: libleat_load SERVERS TOPIC RECORDS\n", stderr);
        return 2;
    }
    CHECK(leat_conf_set(conf, "bootstrap.servers", argv[1], NULL) == LEAT_OK);
    CHECK((client = leat_client_open(conf, NULL)) != NULL);
    CHECK((producer = leat_producer_open(client, NULL, load_on_delivery, NULL, NULL)) !=
          NULL);
    load_produce(client, producer, argv[2], WARM_UP_RECORDS);
    began_us = now_us();
    cpu = clock();
    load_produce(client, producer, argv[2], strtoull(argv[3], NULL, 10));
    printf("{\"records\": %s, \"seconds\": %.4f, \"client_cpu_s\": %.4f}\n", argv[3],
           (double)(now_us() - began_us) / 1e6, (double)(clock() - cpu) / CLOCKS_PER_SEC);
    leat_producer_close(producer, PATIENCE_MS);
    leat_client_close(client, PATIENCE_MS);
    leat_conf_free(conf);
    return 0;
}
