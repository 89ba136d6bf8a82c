/* SPDX-License-Identifier: Apache-2.0
 *
 * Copy one topic to another exactly once, until interrupted:
 *
 *     copy BROKERS GROUP ID FROM TO [KEY=VALUE...]
 *
 * The copies and the offsets of their originals are committed in one transaction, so the
 * program may be killed at any moment. Several instances share the work if they have the
 * same GROUP; each needs an ID of its own, and keeps it when it is restarted. Read TO
 * with isolation.level=read_committed. */
#include <leat/leat.h>

#include <signal.h>
#include <stdio.h>
#include <string.h>

enum { WAIT_MS = 10000, BATCHES_PER_TRANSACTION = 16 };

struct copier {
    leat_client *client;
    leat_consumer *consumer;
    leat_producer *producer;
    const char *to;
    leat_error error;
};

static volatile sig_atomic_t stopping;

static void on_signal(int sig)
{
    (void)sig;
    stopping = 1;
}

static void print_error(const leat_error *error)
{
    fprintf(stderr, "%s: %s\n", error->where, error->text);
}

/* Init, commit and abort are repeated until their outcome is known. */
static int retry_step(struct copier *c, int (*step)(leat_producer *, int, leat_error *))
{
    int code;

    while ((code = step(c->producer, WAIT_MS, &c->error)) != LEAT_OK &&
           c->error.retriable && !stopping)
        print_error(&c->error);
    return code;
}

static int send_batch(struct copier *c, const leat_batch *batch)
{
    int code = LEAT_OK;

    for (size_t i = 0; i < leat_batch_len(batch) && code == LEAT_OK; i++) {
        leat_record record = *leat_batch_at(batch, i);

        record.topic = c->to;
        record.partition = LEAT_PARTITION_ANY;
        if (record.timestamp_ms < 0)
            record.timestamp_ms = 0;
        while ((code = leat_producer_send(c->producer, &record, NULL, &c->error)) ==
               LEAT_E_QUEUE_FULL)
            leat_client_wait(c->client, 100);
    }
    return code;
}

/* One transaction, with the records that have arrived. An empty one costs no request. */
static int copy_some(struct copier *c)
{
    int code = leat_producer_begin(c->producer, &c->error);
    int batches = 0;

    for (; code == LEAT_OK && batches < BATCHES_PER_TRANSACTION; batches++) {
        leat_batch *batch;
        const int n =
            leat_consumer_poll(c->consumer, &batch, batches == 0 ? 200 : 0, &c->error);

        if (n < 0 && !c->error.retriable)
            return c->error.code;
        if (n < 0)
            print_error(&c->error);
        if (n <= 0)
            break;
        code = send_batch(c, batch);
        leat_batch_free(batch);
    }
    if (code == LEAT_OK && batches > 0)
        code = leat_producer_send_offsets(c->producer, c->consumer, NULL, 0, WAIT_MS,
                                          &c->error);
    return code == LEAT_OK ? retry_step(c, leat_producer_commit) : code;
}

/* The same records would fail again. */
static bool is_permanent(int cause)
{
    return cause == LEAT_E_MESSAGE_TOO_LARGE || cause == LEAT_E_INVALID_ARGUMENT ||
           cause == LEAT_E_INVALID_TOPIC || cause == LEAT_E_TOPIC_AUTHORIZATION_FAILED ||
           cause == LEAT_E_GROUP_AUTHORIZATION_FAILED || cause == LEAT_E_INVALID_RECORD ||
           cause == LEAT_E_INVALID_TIMESTAMP || cause == LEAT_E_RECORD_LIST_TOO_LARGE ||
           cause == LEAT_E_POLICY_VIOLATION;
}

static int copy_until_stopped(struct copier *c, const char *from)
{
    /* This aborts what a killed instance with the same ID has left open. */
    int code = retry_step(c, leat_producer_init_transactions);

    if (code == LEAT_OK)
        code = leat_consumer_subscribe(c->consumer, &from, 1, &c->error);
    while (code == LEAT_OK && !stopping) {
        code = copy_some(c);
        if (code != LEAT_E_TRANSACTION_ABORTABLE ||
            is_permanent(leat_producer_abort_cause(c->producer)))
            continue;
        print_error(&c->error);
        code = retry_step(c, leat_producer_abort);
        if (code == LEAT_OK)
            code = leat_consumer_rewind(c->consumer, &c->error);
    }
    return code;
}

static int apply_settings(leat_conf *conf, int argc, char **argv, leat_error *error)
{
    const char *const settings[][2] = {
        {"bootstrap.servers", argv[1]},
        {"group.id", argv[2]},
        {"transactional.id", argv[3]},
        {"group.instance.id", argv[3]}, /* a restart gets the same partitions */
        {"isolation.level", "read_committed"},
        {"enable.auto.commit", "false"},
    };
    int code = LEAT_OK;

    for (size_t i = 0; i < sizeof settings / sizeof *settings && code == LEAT_OK; i++)
        code = leat_conf_set(conf, settings[i][0], settings[i][1], error);
    for (int i = 6; i < argc && code == LEAT_OK; i++) {
        char *value = strchr(argv[i], '=');

        if (value)
            *value++ = '\0';
        code = leat_conf_set(conf, argv[i], value ? value : "", error);
    }
    return code;
}

int main(int argc, char **argv)
{
    leat_conf *conf = argc >= 6 ? leat_conf_new() : NULL;
    struct copier c = {0};
    bool failed;

    if (!conf) {
        fprintf(stderr, "usage: copy BROKERS GROUP ID FROM TO [KEY=VALUE...]\n");
        return 2;
    }
    c.to = argv[5];
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    failed = apply_settings(conf, argc, argv, &c.error) != LEAT_OK ||
             !(c.client = leat_client_open(conf, &c.error)) ||
             !(c.producer = leat_producer_open(c.client, NULL, NULL, NULL, &c.error)) ||
             !(c.consumer = leat_consumer_open(c.client, NULL, &c.error)) ||
             copy_until_stopped(&c, argv[4]) != LEAT_OK;
    if (failed)
        print_error(&c.error);
    leat_client_close(c.client, WAIT_MS); /* aborts an open transaction */
    leat_conf_free(conf);
    return failed;
}
