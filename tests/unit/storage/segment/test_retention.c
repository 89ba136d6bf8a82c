/* SPDX-License-Identifier: Apache-2.0
 *
 * Which segments may go: a table for the cases that one would draw at the whiteboard,
 * then every small case against a slower statement of the same rule. */
#include "storage/segment/retention.h"
#include "tests/support/suite.h"

#include <stdlib.h>

enum { NOW = 1000000000, HOUR = 3600 * 1000, NONE = INT32_MAX };

/* How long ago its newest record was stamped, and when it was last written to. */
struct ages {
    uint64_t bytes;
    int32_t stamp, write;
};

struct row {
    const char *story;
    size_t gone, count;
    struct retention limits;
    struct ages segments[2];
};

static const struct row rows[] = {
    {"no limit keeps everything", 0, 2, {-1, -1, false}, {{9, HOUR, HOUR}, {9, 1, 1}}},
    {"exactly at the limit it stays", 0, 1, {-1, 10, false}, {{9, 10, 10}}},
    {"just over the limit it goes", 1, 1, {-1, 10, false}, {{9, 11, 11}}},
    {"the newest one as well", 2, 2, {-1, 10, false}, {{9, 12, 12}, {9, 11, 11}}},
    {"unless it is to stay", 1, 2, {-1, 10, true}, {{9, 12, 12}, {9, 11, 11}}},
    {"also if it is the only one", 0, 1, {0, 0, true}, {{9, HOUR, HOUR}}},
    {"the old behind the young stay", 0, 2, {-1, 10, false}, {{9, 5, 5}, {9, 11, 11}}},
    {"a stamp ahead makes nothing young", 1, 1, {-1, 10, false}, {{9, -HOUR, 11}}},
    {"without a stamp the write counts", 1, 1, {-1, 10, false}, {{9, NONE, 11}}},
    {"without both nobody knows an age", 0, 1, {-1, 10, false}, {{9, NONE, NONE}}},
    {"old records have come just now", 0, 1, {-1, HOUR, false}, {{9, 2 * HOUR, 300000}}},
    {"and were seen by all", 1, 1, {-1, HOUR, false}, {{9, 2 * HOUR, 300001}}},
    {"what stays is at least the size", 1, 2, {10, -1, false}, {{10, 1, 1}, {10, 1, 1}}},
    {"a byte less and it stays", 0, 2, {11, -1, false}, {{10, 1, 1}, {10, 1, 1}}},
    {"size zero empties it", 2, 2, {0, -1, false}, {{5, 1, 1}, {5, 1, 1}}},
    {"either limit suffices", 1, 2, {15, 10, false}, {{10, 11, 11}, {10, 1, 1}}},
    {"no segment at all", 0, 0, {0, 0, false}, {{0, 0, 0}}},
};

static struct retention_segment segment_of(const struct ages *a)
{
    return (struct retention_segment){a->bytes, a->stamp == NONE ? -1 : NOW - a->stamp,
                                      a->write == NONE ? -1 : NOW - a->write};
}

START_TEST(whiteboard_cases)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct row *r = &rows[i];
        const struct retention_segment s[] = {segment_of(&r->segments[0]),
                                              segment_of(&r->segments[1])};
        size_t gone = retention_choose(&r->limits, s, r->count, NOW);

        ck_assert_msg(gone == r->gone, "%s: %zu go", r->story, gone);
    }
}
END_TEST

/* The larger of the ages that are known, and no more than the limit where something has
 * arrived since. */
static bool is_over(const struct ages *a, int64_t ms)
{
    const int64_t stamp = a->stamp == NONE ? -1 : a->stamp;
    const int64_t write = a->write == NONE ? -1 : a->write;

    if (a->write != NONE && write <= ms && write <= RETENTION_ARRIVAL_MS)
        return false;
    return ms >= 0 && (stamp > ms || write > ms);
}

/* The rule once more: the longest prefix of which every segment is too old, or whose
 * removal leaves enough bytes. */
static size_t slow_choice(const struct retention *r, const struct ages *s, size_t count)
{
    size_t gone = 0;

    for (; gone + r->keeps_newest < count; gone++) {
        uint64_t rest = 0;

        for (size_t i = gone + 1; i < count; i++)
            rest += s[i].bytes;
        if ((r->bytes < 0 || rest < (uint64_t)r->bytes) && !is_over(&s[gone], r->ms))
            break;
    }
    return gone;
}

START_TEST(every_small_case)
{
    static const int32_t stamps[] = {NONE, -1, 10, 11, HOUR + 1};
    static const int32_t writes[] = {NONE, 0, 11, HOUR};
    static const int64_t bytes[] = {-1, 0, 1, 2, 3, 4};
    static const int64_t ages[] = {-1, 0, 10, HOUR};
    enum { KINDS = 2 * 5 * 4 };
    size_t wrong = 0;

    for (unsigned code = 0; code < KINDS * KINDS * KINDS; code++) {
        struct retention_segment s[3];
        struct ages a[3];
        unsigned rest = code;

        for (int i = 0; i < 3; i++, rest /= KINDS) {
            a[i] =
                (struct ages){rest % 2 * 2, stamps[rest / 2 % 5], writes[rest / 10 % 4]};
            s[i] = segment_of(&a[i]);
        }
        for (unsigned limits = 0; limits < 6 * 4 * 2; limits++) {
            const struct retention r = {bytes[limits % 6], ages[limits / 6 % 4],
                                        limits / 24 > 0};

            for (size_t count = 0; count <= 3; count++)
                wrong += retention_choose(&r, s, count, NOW) != slow_choice(&r, a, count);
        }
    }
    ck_assert_uint_eq(wrong, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, whiteboard_cases);
    tcase_add_test(tc, every_small_case);
}
