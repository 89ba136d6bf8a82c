/* SPDX-License-Identifier: Apache-2.0
 *
 * A consumer's regular expression, and behind the first NUL a topic name. A refusal has a
 * reason; a match takes a bounded number of steps, and gives the same result again. */
#include "broker/core/group/consumer/topic_pattern.h"
#include "proto/base/check.h"
#include "proto/base/name.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

enum { STEPS_MAX = 100000 };

static void match_twice(const struct topic_pattern *p, const uint8_t *data, size_t size)
{
    char *name =
        strndup((const char *)data, size < TOPIC_NAME_MAX ? size : TOPIC_NAME_MAX);
    size_t steps = 0, again = 0;
    const enum topic_pattern_result result = topic_pattern_match(p, name, &steps);

    CHECK(steps > 0 && steps <= STEPS_MAX);
    CHECK(topic_pattern_match(p, name, &again) == result && again == steps);
    free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size), why[160] = "";
    const size_t used = strlen(text) + 1;
    struct topic_pattern *p = topic_pattern_compile(text, why);

    if (p == NULL) {
        CHECK(why[0] != '\0');
    } else {
        if (used < size)
            match_twice(p, data + used, size - used);
        topic_pattern_free(p);
    }
    free(text);
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const char *const patterns[] = {
        "orders\\.(eu|us)-[0-9]{1,3}",
        "(^ord.*)|(^(?i)PAY[[:alpha:]_]+$)",
        "(?!__)(?<name>\\w+?)(?<=s)\\Q.\\E(.|.*)*\\z",
        "(o(?1)?r)++(?>d|de)(?(1)e|f).*",
    };

    if (n >= sizeof patterns / sizeof patterns[0])
        return false;
    write_text(out, patterns[n]);
    write_u8(out, 0);
    write_text(out, "orders.eu-12");
    return true;
}
