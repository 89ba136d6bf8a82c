/* SPDX-License-Identifier: Apache-2.0
 *
 * Load through librdkafka, for comparing brokers:
 *
 *     librdkafka_load produce BROKERS TOPIC RECORDS BYTES RATE [PROPERTY=VALUE...]
 *     librdkafka_load consume BROKERS TOPIC RECORDS [PROPERTY=VALUE...]
 *
 * RATE is records per second, 0 for as many as possible. Prints one line of JSON: how
 * long it took, and for produce how long records were on their way to being
 * acknowledged: with a rate, from the time at which they were due. */
#include <librdkafka/rdkafka.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { METADATA_MS = 10000, IDLE_MS = 20000, WARM_PARTITIONS = 3 };

struct load {
    int64_t *latency_us; /* of each acknowledged record */
    size_t acknowledged;
    size_t failed;
};

static int64_t now_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000LL + t.tv_nsec / 1000;
}

static void die(const char *what, const char *why)
{
    fprintf(stderr, "librdkafka_load: %s: %s\n", what, why);
    exit(1);
}

static void set(rd_kafka_conf_t *conf, const char *key, const char *value)
{
    char why[256];

    if (rd_kafka_conf_set(conf, key, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        die(key, why);
}

static void delivered(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    struct load *load = arg;

    if (m->err)
        load->failed++;
    else
        load->latency_us[load->acknowledged++] =
            now_us() - (int64_t)(intptr_t)m->_private;
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* The end of the line. A bucket is 1 % wide, and has the name of its largest value. */
static void print_histogram(struct load *load)
{
    const int64_t *us = load->latency_us;

    qsort(load->latency_us, load->acknowledged, sizeof *us, by_value);
    printf("\"ack_histogram\": {");
    for (size_t first = 0, end = 0; first < load->acknowledged; first = end) {
        while (end < load->acknowledged && us[end] <= us[first] + us[first] / 100)
            end++;
        printf("%s\"%lld\": %zu", first > 0 ? ", " : "", (long long)us[end - 1],
               end - first);
    }
    printf("}}\n");
}

/* Before the clock starts. By itself it asks a second later, if the broker was connected
 * sooner than the first record came. */
static void find_partitions(rd_kafka_t *rk, const char *name)
{
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, name, NULL);
    const struct rd_kafka_metadata *found;

    if (rd_kafka_metadata(rk, 0, topic, &found, METADATA_MS) !=
        RD_KAFKA_RESP_ERR_NO_ERROR)
        die(name, "was not found");
    rd_kafka_metadata_destroy(found);
    rd_kafka_topic_destroy(topic);
}

/* Before the clock starts: connections, logins and the producer id, for which librdkafka
 * asks again only after half a second. */
static void warm_up(rd_kafka_t *rk, const char *topic, struct load *load)
{
    for (int32_t partition = 0; partition < WARM_PARTITIONS; partition++)
        rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
                          RD_KAFKA_V_END);
    if (rd_kafka_flush(rk, METADATA_MS))
        die("the first records", "were not acknowledged");
    load->acknowledged = load->failed = 0; /* the topic may have fewer partitions */
}

static int produce(rd_kafka_conf_t *conf, const char *topic, size_t records, size_t size,
                   int64_t rate)
{
    struct load load = {.latency_us = calloc(records + WARM_PARTITIONS, sizeof(int64_t))};
    char *value = malloc(size), why[256];
    rd_kafka_t *rk;
    int64_t began_us;
    double took;

    for (size_t i = 0; i < size; i++)
        value[i] = (char)('a' + i % 26);
    rd_kafka_conf_set_opaque(conf, &load);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    rk = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof why);
    if (rk == NULL)
        die("a producer", why);
    find_partitions(rk, topic);
    warm_up(rk, topic, &load);
    began_us = now_us();
    for (size_t i = 0; i < records; i++) {
        const int64_t due_us =
            rate > 0 ? began_us + (int64_t)i * 1000000 / rate : now_us();

        while (rate > 0 && now_us() < due_us)
            rd_kafka_poll(rk, 1);
        while (rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(topic),
                                 RD_KAFKA_V_VALUE(value, size),
                                 RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                 RD_KAFKA_V_OPAQUE((void *)(intptr_t)due_us),
                                 RD_KAFKA_V_END) == RD_KAFKA_RESP_ERR__QUEUE_FULL)
            rd_kafka_poll(rk, 1);
        if (i % 64 == 0)
            rd_kafka_poll(rk, 0);
    }
    if (rd_kafka_flush(rk, 120000))
        die("the last records", "were not acknowledged within two minutes");
    took = (double)(now_us() - began_us) / 1e6;
    if (load.acknowledged == 0)
        die("produce", "nothing was acknowledged");
    printf("{\"records\": %zu, \"failed\": %zu, \"seconds\": %.4f, ", load.acknowledged,
           load.failed, took);
    print_histogram(&load);
    rd_kafka_destroy(rk);
    free(load.latency_us);
    free(value);
    return load.failed > 0;
}

static int consume(rd_kafka_conf_t *conf, const char *topic, size_t records)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    int64_t began_us = 0, heard_us = now_us();
    size_t got = 0, bytes = 0;
    char why[256];
    rd_kafka_t *rk;

    snprintf(why, sizeof why, "load-%lld", (long long)heard_us);
    set(conf, "group.id", why);
    set(conf, "auto.offset.reset", "earliest");
    set(conf, "enable.auto.commit", "false");
    /* With a full queue it would stop fetching for a second. */
    set(conf, "queued.min.messages", "10000000");
    set(conf, "queued.max.messages.kbytes", "2097151");
    rk = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why);
    if (rk == NULL)
        die("a consumer", why);
    rd_kafka_poll_set_consumer(rk);
    rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
    if (rd_kafka_subscribe(rk, topics))
        die(topic, "cannot be subscribed to");
    while (got < records && now_us() - heard_us < IDLE_MS * 1000LL) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(rk, 100);

        if (m == NULL)
            continue;
        if (!m->err) {
            heard_us = now_us();
            if (got++ == 0)
                began_us = heard_us; /* joining a group is not reading */
            bytes += m->len;
        }
        rd_kafka_message_destroy(m);
    }
    printf("{\"records\": %zu, \"bytes\": %zu, \"seconds\": %.4f}\n", got, bytes,
           (double)(heard_us - began_us) / 1e6);
    rd_kafka_topic_partition_list_destroy(topics);
    rd_kafka_consumer_close(rk);
    rd_kafka_destroy(rk);
    return got < records;
}

int main(int argc, char **argv)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    bool producing = argc >= 7 && strcmp(argv[1], "produce") == 0;

    if (!producing && (argc < 5 || strcmp(argv[1], "consume") != 0)) {
        fprintf(stderr, "usage: librdkafka_load produce BROKERS TOPIC RECORDS BYTES RATE "
                        "[PROPERTY=VALUE...]\n       librdkafka_load consume BROKERS "
                        "TOPIC RECORDS [PROPERTY=VALUE...]\n");
        return 2;
    }
    set(conf, "bootstrap.servers", argv[2]);
    for (int i = producing ? 7 : 5; i < argc; i++) {
        char *value = strchr(argv[i], '=');

        if (value == NULL)
            die(argv[i], "is not PROPERTY=VALUE");
        *value++ = '\0';
        set(conf, argv[i], value);
    }
    if (!producing)
        return consume(conf, argv[3], strtoul(argv[4], NULL, 10));
    return produce(conf, argv[3], strtoul(argv[4], NULL, 10), strtoul(argv[5], NULL, 10),
                   strtol(argv[6], NULL, 10));
}
