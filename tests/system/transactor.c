/* SPDX-License-Identifier: Apache-2.0
 *
 * transactor [KEY VALUE]...: libleat's producer and consumer, driven by one command for
 * each line of stdin (leat_transactor.py). Everything goes to partition 0. */
#include <leat/leat.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WAIT_MS = 60000, POLL_MS = 50 };

static leat_producer *producer;
static leat_consumer *consumer;
static leat_error error;

/* The result is in `error.text`. */
static int run_consumer_command(const char *command, const char *topic, const char *value)
{
    const leat_offset start = {.topic = topic, .offset = strtoll(value, NULL, 10)};
    const leat_record *r;
    int64_t position = -1;

    if (strcmp(command, "assign") == 0)
        return leat_consumer_assign(consumer, &start, 1, &error);
    if (strcmp(command, "rewind") == 0)
        return leat_consumer_rewind(consumer, &error);
    if (strcmp(command, "position") == 0) {
        if (leat_consumer_position(consumer, topic, 0, &position) == LEAT_OK)
            snprintf(error.text, sizeof error.text, "%" PRId64, position);
        return LEAT_OK;
    }
    if (strcmp(command, "next") != 0)
        return LEAT_E_INVALID_ARGUMENT;
    if (leat_consumer_next(consumer, &r, POLL_MS, &error) > 0)
        snprintf(error.text, sizeof error.text, "%.*s", (int)r->value.len,
                 (const char *)r->value.data);
    return error.code;
}

static int run_command(const char *command, const char *topic, const char *value)
{
    const leat_record record = {
        .size = sizeof record, .topic = topic, .value = {value, strlen(value)}};

    if (strcmp(command, "init") == 0)
        return leat_producer_init_transactions(producer, WAIT_MS, &error);
    if (strcmp(command, "begin") == 0)
        return leat_producer_begin(producer, &error);
    if (strcmp(command, "send") == 0)
        return leat_producer_send_sync(producer, &record, NULL, NULL, WAIT_MS, &error);
    if (strcmp(command, "offsets") == 0)
        return leat_producer_send_offsets(producer, consumer, NULL, 0, WAIT_MS, &error);
    if (strcmp(command, "commit") == 0)
        return leat_producer_commit(producer, WAIT_MS, &error);
    if (strcmp(command, "abort") == 0)
        return leat_producer_abort(producer, WAIT_MS, &error);
    if (strcmp(command, "cause") == 0)
        return leat_producer_abort_cause(producer);
    return run_consumer_command(command, topic, value);
}

int main(int argc, char **argv)
{
    leat_conf *conf = leat_conf_new();
    leat_client *client;
    char line[256];
    int code = LEAT_OK;

    for (int i = 1; i + 1 < argc && !code; i += 2)
        code = leat_conf_set(conf, argv[i], argv[i + 1], &error);
    if (code || !(client = leat_client_open(conf, &error)) ||
        !(producer = leat_producer_open(client, NULL, NULL, NULL, &error)) ||
        !(consumer = leat_consumer_open(client, NULL, &error))) {
        fprintf(stderr, "%s: %s\n", error.where, error.text);
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    while (fgets(line, sizeof line, stdin)) {
        char command[64] = "", topic[64] = "", value[64] = "";

        error = (leat_error){0};
        code = sscanf(line, "%63s %63s %63s", command, topic, value) > 0
                   ? run_command(command, topic, value)
                   : LEAT_E_INVALID_ARGUMENT;
        printf("%s%s\t%s\n", error.fatal ? "fatal " : "", leat_code_name(code),
               error.text);
    }
    leat_conf_free(conf);
    return leat_client_close(client, WAIT_MS) != LEAT_OK;
}
