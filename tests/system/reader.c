/* SPDX-License-Identifier: Apache-2.0
 *
 * reader TOPIC [KEY VALUE]...: prints "OFFSET VALUE" for each record of partition 0, from
 * the group's offset to the end, through libleat; or at last "error NAME". */
#include <leat/leat.h>

#include <inttypes.h>
#include <stdio.h>

enum { POLL_MS = 50 };

static void reader_on_end(leat_consumer *consumer, const leat_offset *end, void *arg)
{
    *(bool *)arg = true;
}

static int reader_print(leat_consumer *consumer, leat_error *error)
{
    bool has_ended = false;
    const leat_record *r;

    leat_consumer_on_end(consumer, reader_on_end, &has_ended);
    while (!has_ended) {
        const int count = leat_consumer_next(consumer, &r, POLL_MS, error);

        if (count > 0)
            printf("%" PRId64 " %.*s\n", r->offset, (int)r->value.len,
                   (const char *)r->value.data);
        if (count < 0 && error->code != LEAT_E_OFFSET_OUT_OF_RANGE) /* it has rewound */
            return error->code;
    }
    return LEAT_OK;
}

int main(int argc, char **argv)
{
    const leat_offset start = {.topic = argv[1], .offset = LEAT_OFFSET_COMMITTED};
    leat_conf *conf = leat_conf_new();
    leat_consumer *consumer = NULL;
    leat_client *client = NULL;
    leat_error error = {0};
    int code = LEAT_OK;

    for (int i = 2; i + 1 < argc && !code; i += 2)
        code = leat_conf_set(conf, argv[i], argv[i + 1], &error);
    if (code || !(client = leat_client_open(conf, &error)) ||
        !(consumer = leat_consumer_open(client, NULL, &error)) ||
        leat_consumer_assign(consumer, &start, 1, &error) ||
        reader_print(consumer, &error))
        printf("error %s\n", leat_code_name(error.code));
    if (client != NULL)
        leat_client_close(client, 0);
    leat_conf_free(conf);
    return 0;
}
