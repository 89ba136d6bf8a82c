/* SPDX-License-Identifier: Apache-2.0
 *
 * The history test's program for libleat. README.md describes its input and output. */
#include <leat/leat.h>

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const topic = "history";
static leat_error error;

static void exit_unless(bool succeeded)
{
    if (succeeded)
        return;
    fprintf(stderr, "%s: %s\n", error.where, error.text);
    exit(1);
}

static void report_delivery(const leat_delivery *d, void *unused)
{
    char *id = d->arg;

    (void)unused;
    if (d->code == LEAT_OK)
        printf("acknowledged %s %" PRId64 "\n", id, d->offset);
    else
        printf("%s %s %s\n", d->code == LEAT_E_MAYBE_PERSISTED ? "unknown" : "failed", id,
               d->error->text);
    free(id);
}

static void *dispatch_deliveries(void *client)
{
    while (leat_client_wait(client, -1) >= 0)
        continue;
    return NULL;
}

static int send_records(leat_producer *producer, const char *id, char *partitions,
                        void *delivery_arg)
{
    int code = LEAT_OK;

    for (int index = 0; partitions != NULL && code == LEAT_OK; index++) {
        char value[64];
        const int len = snprintf(value, sizeof value, "%s/%d", id, index);
        const leat_record record = {
            .size = sizeof record,
            .topic = topic,
            .partition = (int32_t)strtol(strsep(&partitions, " "), NULL, 10),
            .value = {value, (size_t)len}};

        code = leat_producer_send(producer, &record, delivery_arg, &error);
    }
    return code;
}

static int call_with_retries(int (*call)(leat_producer *, int, leat_error *),
                             leat_producer *producer)
{
    int code;

    while ((code = call(producer, -1, &error)) != LEAT_OK && error.retriable)
        fprintf(stderr, "%s: %s\n", error.where, error.text);
    return code;
}

static void run_transaction(leat_producer *producer, bool commit, const char *id,
                            char *partitions)
{
    int code;

    exit_unless(leat_producer_begin(producer, &error) == LEAT_OK);
    code = send_records(producer, id, partitions, NULL);
    leat_producer_flush(producer, -1);
    puts("flushed");
    exit_unless(scanf(" end") != EOF);
    if (code == LEAT_OK)
        code = call_with_retries(commit ? leat_producer_commit : leat_producer_abort,
                                 producer);
    if (code == LEAT_OK) {
        printf("acknowledged %s -1\n", id);
        return;
    }
    exit_unless(code == LEAT_E_TRANSACTION_ABORTABLE);
    exit_unless(call_with_retries(leat_producer_abort, producer) == LEAT_OK);
    printf("failed %s %s\n", id, leat_code_name(leat_producer_abort_cause(producer)));
}

static void run_operations(leat_client *client, bool is_transactional)
{
    leat_producer *producer = leat_producer_open(
        client, NULL, is_transactional ? NULL : report_delivery, NULL, &error);
    pthread_t dispatcher;
    char kind[16], id[16], partitions[64];

    exit_unless(producer != NULL);
    if (is_transactional)
        exit_unless(call_with_retries(leat_producer_init_transactions, producer) ==
                    LEAT_OK);
    else
        exit_unless(pthread_create(&dispatcher, NULL, dispatch_deliveries, client) == 0);
    while (scanf("%15s %15s %63[^\n]", kind, id, partitions) == 3) {
        if (is_transactional)
            run_transaction(producer, strcmp(kind, "commit") == 0, id, partitions);
        else
            exit_unless(send_records(producer, id, partitions, strdup(id)) == LEAT_OK);
    }
}

static void report_assignment(leat_consumer *consumer, enum leat_rebalance what,
                              const leat_offset *partitions, size_t count, void *unused)
{
    (void)consumer;
    (void)unused;
    for (size_t i = 0; what == LEAT_ASSIGNED && i < count; i++)
        printf("assigned %d\n", partitions[i].partition);
}

static void read_records(leat_client *client)
{
    leat_consumer *consumer = leat_consumer_open(client, NULL, &error);

    exit_unless(consumer != NULL);
    leat_consumer_on_rebalance(consumer, report_assignment, NULL);
    exit_unless(leat_consumer_subscribe(consumer, &topic, 1, &error) == LEAT_OK);
    while (!error.fatal) {
        const leat_record *r;
        const int count = leat_consumer_next(consumer, &r, -1, &error);

        if (count > 0)
            printf("record %d %" PRId64 " %.*s\n", r->partition, r->offset,
                   (int)r->value.len, (const char *)r->value.data);
        else if (count < 0)
            printf("error %s: %s\n", error.where, error.text);
    }
}

static void set_option(leat_conf *conf, const char *key, const char *value)
{
    exit_unless(leat_conf_set(conf, key, value, &error) == LEAT_OK);
}

int main(int argc, char **argv)
{
    leat_conf *conf;
    leat_client *client;
    bool is_reader, is_transactional;

    if (argc != 4) {
        fprintf(stderr, "usage: %s plain|transactional|reader BROKERS NAME\n", argv[0]);
        return 2;
    }
    is_reader = strcmp(argv[1], "reader") == 0;
    is_transactional = strcmp(argv[1], "transactional") == 0;
    conf = leat_conf_new();
    set_option(conf, "bootstrap.servers", argv[2]);
    if (is_transactional)
        set_option(conf, "transactional.id", argv[3]);
    if (is_reader) {
        set_option(conf, "group.id", argv[3]);
        set_option(conf, "auto.offset.reset", "earliest");
        set_option(conf, "isolation.level", "read_committed");
    }
    client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    exit_unless(client != NULL);
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (is_reader)
        read_records(client);
    else
        run_operations(client, is_transactional);
    return error.fatal;
}
