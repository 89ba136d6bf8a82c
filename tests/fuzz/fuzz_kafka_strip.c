/* SPDX-License-Identifier: Apache-2.0
 *
 * A Produce request arrives in pieces and loses its records. If it was valid, it decodes
 * to the same request without them. Input: the size of a piece, the version, the body. */
#include "broker/io/server/kafka_strip.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/kafka/messages.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/kafka_sample.h"

#include <string.h>

/* Without the records, whose bytes it counts. Empty if the body is invalid. */
static struct writer encode_again(int16_t version, struct bytes body, size_t *records)
{
    struct arena arena;
    struct kafka_writer w = {.out = writer_growing(), .arena = &arena};
    void *decoded;

    *records = 0;
    arena_init(&arena, 1 << 30);
    if (!kafka_decode(&kafka_produce_request_type, version, body, &arena, &decoded)) {
        struct kafka_produce_request *q = decoded;

        for (size_t t = 0; t < q->n_topics; t++)
            for (size_t p = 0; p < q->topics[t].n_partitions; p++) {
                *records += q->topics[t].partitions[p].records.in.len;
                q->topics[t].partitions[p].records = (struct kafka_records){0};
            }
        kafka_encode(&kafka_produce_request_type, version, q, &w);
    }
    arena_release(&arena);
    return w.out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct kafka_api *api = kafka_api(KAFKA_PRODUCE);
    struct reader r = reader_of(data, size);
    const size_t piece = 1 + (size_t)read_u8(&r);
    const int16_t version = (int16_t)(api->min + read_u8(&r) % (api->max - api->min + 1));
    const struct bytes body = read_bytes(&r, reader_left(&r));
    const size_t head = version >= api->flexible ? 15 : 14;
    struct writer frame = writer_growing(), before, after;
    struct kafka_strip strip = {0};
    size_t begin = 0, records;

    if (r.failed)
        return 0;
    memset(write_reserve(&frame, head), 0, head);
    write_bytes(&frame, body.data, body.len);
    store_u32(frame.data, (uint32_t)frame.len - 4);
    store_u16(frame.data + 6, (uint16_t)version);
    for (size_t end = 7; end < frame.len;) {
        end = amount_min(end + piece, frame.len);
        begin += kafka_strip_records(&strip, frame.data + begin, end - begin);
        CHECK(begin + 8 <= end && begin + 4 + load_u32(frame.data + begin) == frame.len);
    }
    begin += head;
    before = encode_again(version, body, &records);
    after = encode_again(version, (struct bytes){frame.data + begin, frame.len - begin},
                         &records);
    CHECK(before.len == 0 || (records == 0 && after.len == before.len &&
                              memcmp(after.data, before.data, after.len) == 0));
    writer_release(&frame);
    writer_release(&before);
    writer_release(&after);
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    const struct kafka_api *api = kafka_api(KAFKA_PRODUCE);
    const unsigned versions = (unsigned)(api->max - api->min + 1);
    const int16_t version = (int16_t)(api->min + (int)(n % versions));
    struct arena arena;
    struct kafka_writer w = {.out = *out, .arena = &arena};
    struct prng random;

    if (n >= 3 * versions)
        return false;
    prng_init(&random, n);
    arena_init(&arena, 1 << 30);
    write_u8(&w.out, (uint8_t)(n / versions * 20));
    write_u8(&w.out, (uint8_t)n);
    kafka_encode(api->request, version,
                 kafka_sample(api->request, version, &random, &arena), &w);
    arena_release(&arena);
    *out = w.out;
    return true;
}
