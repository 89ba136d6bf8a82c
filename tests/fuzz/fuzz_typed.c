/* SPDX-License-Identifier: Apache-2.0
 *
 * What people type for the tool and for libleat: sizes, durations, times, formats,
 * settings, and their file of profiles. The first byte says which. */
#include "proto/base/check.h"
#include "tests/fuzz/fuzz.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/output/format.h"
#include "tools/leat/cli/password.h"
#include "tools/leat/cli/profile.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WORDS, PROFILES, FORMAT, SETTING, KINDS };

/* For `leat profile create` and `leat profile show`, which nobody runs here. */
bool flag_given(const struct invocation *i, const char *name)
{
    (void)i;
    (void)name;
    return false;
}

int password_new(struct invocation *i, const char *user,
                 char out[static PASSWORD_MAX + 1])
{
    (void)i;
    (void)user;
    out[0] = '\0';
    return EXIT_USAGE;
}

bool change_is_dry_run(const struct invocation *i)
{
    return false;
}

bool change_stops_at_plan(const struct invocation *i, const char *plan, ...)
{
    return false;
}

void session_each(const struct session *s,
                  void (*each)(void *to, const char *key, const char *value,
                               const char *origin),
                  void *to)
{
    (void)s;
    (void)each;
    (void)to;
}

static char folder[] = "/tmp/leat-fuzz-XXXXXX";
static char path[sizeof folder + 32];
static int file = -1; /* in memory; a link leads to it */

static void clean(void)
{
    unlink(path);
    *strrchr(path, '/') = '\0';
    rmdir(path);
    rmdir(folder);
}

/* Complaints about each file are not for this screen; a sanitizer has its own way there.
 */
static void begin(void)
{
    char target[64];

    if (file >= 0)
        return;
    file = memfd_create("profiles", 0);
    CHECK(file >= 0);
    CHECK(mkdtemp(folder) != NULL);
    snprintf(path, sizeof path, "%s/leat", folder);
    CHECK(mkdir(path, 0700) == 0);
    snprintf(path, sizeof path, "%s/leat/profiles.conf", folder);
    snprintf(target, sizeof target, "/proc/self/fd/%d", file);
    CHECK(symlink(target, path) == 0);
    CHECK(setenv("XDG_CONFIG_HOME", folder, 1) == 0);
    atexit(clean);
    stderr = fopen("/dev/null", "w");
    CHECK(stderr != NULL);
}

static void take(void *to, const char *key, const char *value)
{
    *(size_t *)to += strlen(key) + strlen(value);
}

static void try_profiles(const uint8_t *data, size_t size)
{
    const struct output o = {.quiet = true};
    size_t taken = 0;

    begin();
    CHECK(ftruncate(file, 0) == 0);
    CHECK(pwrite(file, data, size, 0) == (ssize_t)size);
    profile_each(&o, NULL, take, &taken);
    profile_each(&o, "home", take, &taken);
    CHECK(taken <= 2 * size);
}

static void try_words(const char *text)
{
    int64_t value;

    parse_bytes(text, &value);
    parse_duration(text, &value);
    parse_time(text, 1700000000000, &value);
    if (parse_number(text, -5, 1000, &value))
        CHECK(value >= -5 && value <= 1000);
}

static void try_format(const char *text)
{
    const leat_header header = {.name = {"from", 4}, .value = {"\x1b[2J", 4}};
    const leat_record record = {.size = sizeof record,
                                .topic = "orders",
                                .timestamp_ms = 1700000000000,
                                .value = {"two\0oranges", 11},
                                .headers = &header,
                                .header_count = 1};
    struct format f;
    char why[160];

    begin();
    if (format_compile(&f, text, why)) {
        CHECK(format_print(&f, &record, stderr, true));
        CHECK(format_print(&f, &record, stderr, false));
    }
    format_release(&f);
}

struct said {
    leat_conf *again;
    const char *key;
};

static void say_again(const char *key, const char *value, const char *fallback,
                      const char *text, void *arg)
{
    const struct said *s = arg;

    if (strcmp(key, s->key) == 0)
        CHECK(leat_conf_set(s->again, key, value, NULL) == LEAT_OK);
}

/* `key=value`: what a setting says can be set again. */
static void try_setting(char *text)
{
    leat_conf *conf = leat_conf_new(), *again = leat_conf_new();
    const struct said said = {again, text};
    char *value = strchr(text, '=');
    leat_error error;

    CHECK(conf != NULL && again != NULL);
    if (value != NULL) {
        *value++ = '\0';
        if (leat_conf_set(conf, text, value, &error) == LEAT_OK)
            leat_conf_each(conf, say_again, (void *)&said);
    }
    leat_conf_free(conf);
    leat_conf_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text;

    if (size < 1)
        return 0;
    if (data[0] % KINDS == PROFILES) {
        try_profiles(data + 1, size - 1);
        return 0;
    }
    text = strndup((const char *)data + 1, size - 1);
    CHECK(text != NULL);
    switch (data[0] % KINDS) {
    case WORDS: try_words(text); break;
    case FORMAT: try_format(text); break;
    case SETTING: try_setting(text); break;
    }
    free(text);
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const char *const rows[] = {
        "\x04"
        "512M",
        "\x04"
        "1h30m",
        "\x04"
        "2026-11-22T08:00:00Z",
        "\x04"
        "-2h",
        "\x04"
        "1700000000",
        "\x01"
        "current = home\n\n[home]\nbootstrap.servers = a:9092,b:9092\n# ours\n"
        "[away]\ngroup.id=x\n",
        "\x02"
        "%t/%p@%o %k=%v %h %T %d %s%%\\n",
        "\x03"
        "linger.ms=1s",
        "\x03"
        "bootstrap.servers=a:9092,[::1]:9092",
    };

    if (n >= sizeof rows / sizeof rows[0])
        return false;
    write_text(out, rows[n]);
    return true;
}
