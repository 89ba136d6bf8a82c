/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_value.h"

#include <string.h>

/* Only the process that wrote a value, or its relatives, read it: host byte order. */
enum { AT_RUN = 0, AT_NUMBER = 8, AT_WRITER = 16, HEAD = 20, WORD = 8 };
enum { PURPOSE_CLASS = 1000, PURPOSE_LENGTH, PURPOSE_BYTES, SMALLEST_CLASS = 256 };

/* The finalizer of SplitMix64. */
static uint64_t value_mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

uint64_t value_hash(struct value_id id, uint64_t purpose)
{
    return value_mix(value_mix(id.run ^ purpose << 32 ^ id.writer) + id.number);
}

size_t value_length(struct value_id id, size_t largest)
{
    size_t limit = SMALLEST_CLASS;

    if (id.number < 2)
        return id.number == 0 ? VALUE_BYTES_MIN : largest;
    /* Each class has four times the size and a third of the records of the one before. */
    for (uint64_t h = value_hash(id, PURPOSE_CLASS); limit < largest && h % 3 == 0;
         h /= 3)
        limit *= 4;
    if (limit > largest)
        limit = largest;
    return VALUE_BYTES_MIN +
           value_hash(id, PURPOSE_LENGTH) % (limit - VALUE_BYTES_MIN + 1);
}

/* Two bits of each byte are fixed: no byte is zero, and compression gains a little. */
static uint64_t value_word(uint64_t seed, size_t at)
{
    return (value_mix(seed + at) & 0x3f3f3f3f3f3f3f3f) | 0x4040404040404040;
}

void value_write(void *out, size_t len, struct value_id id)
{
    const uint64_t seed = value_hash(id, PURPOSE_BYTES);
    uint8_t *bytes = out;
    uint64_t word;
    size_t at = HEAD;

    memcpy(bytes + AT_RUN, &id.run, sizeof id.run);
    memcpy(bytes + AT_NUMBER, &id.number, sizeof id.number);
    memcpy(bytes + AT_WRITER, &id.writer, sizeof id.writer);
    for (; at + WORD <= len; at += WORD) {
        word = value_word(seed, at);
        memcpy(bytes + at, &word, WORD);
    }
    word = value_word(seed, at);
    memcpy(bytes + at, &word, len - at);
}

bool value_read(uint64_t run, const void *value, size_t len, struct value_id *id)
{
    const uint8_t *bytes = value;
    uint64_t seed, word;
    size_t at = HEAD;

    if (value == NULL || len < VALUE_BYTES_MIN)
        return false;
    memcpy(&id->run, bytes + AT_RUN, sizeof id->run);
    memcpy(&id->number, bytes + AT_NUMBER, sizeof id->number);
    memcpy(&id->writer, bytes + AT_WRITER, sizeof id->writer);
    seed = value_hash(*id, PURPOSE_BYTES);
    for (; at + WORD <= len; at += WORD) {
        memcpy(&word, bytes + at, WORD);
        if (word != value_word(seed, at))
            return false;
    }
    word = value_word(seed, at);
    return id->run == run && memcmp(bytes + at, &word, len - at) == 0;
}
