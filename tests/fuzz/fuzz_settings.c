/* SPDX-License-Identifier: Apache-2.0
 *
 * What operators write: settings files, quantities, addresses, lists of controllers and
 * listeners, and the identity file of a data directory. The first byte says which. */
#include "broker/core/settings/config.h"
#include "broker/core/settings/listeners.h"
#include "broker/io/controllers.h"
#include "broker/io/datadir/data_dir.h"
#include "proto/base/check.h"
#include "proto/base/conf_lint.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

enum { FILE_TEXT, QUANTITY, ADDRESS, CONTROLLERS, IDENTITY, LISTENERS, KINDS };

static char why[256];

static void count_warning(void *count, struct bytes section, const char *text)
{
    CHECK(++*(unsigned *)count <= CONF_LINT_WARNINGS_MAX);
}

/* What a setting says can be set again, and says the same. */
static void try_file(const char *text)
{
    struct config c, again;
    unsigned warnings = 0;

    conf_lint(bytes_of(text), count_warning, &warnings);
    config_init(&c);
    config_init(&again);
    if (config_parse(&c, bytes_of(text), CONFIG_FROM_FILE, why) == STATUS_OK)
        for (int key = 0; key < CONFIG_COUNT; key++) {
            const struct config_row *row = config_row((enum config_key)key);
            char shown[512];

            if (unit_is_text(row->quantity.unit))
                continue;
            config_format(&c, (enum config_key)key, shown, sizeof shown);
            CHECK(!config_set(&again, bytes_of(row->name), shown, CONFIG_FROM_FILE, why));
            CHECK(config_number(&c, (enum config_key)key) ==
                  config_number(&again, (enum config_key)key));
        }
    config_release(&c);
    config_release(&again);
}

/* The first letter says of which unit. */
static void try_quantity(const char *text)
{
    static const char *const choices[] = {"none", "zstd", "producer", NULL};
    const struct quantity q = {.unit = UNIT_BYTES + (unsigned)*text % 7,
                               .min = -1,
                               .max = INT64_MAX,
                               .choices = choices};
    char shown[128];
    int64_t value, again;

    if (*text == '\0' || quantity_parse(&q, text + 1, &value, why) != STATUS_OK)
        return;
    quantity_format(&q, value, shown, sizeof shown);
    CHECK(!quantity_parse(&q, shown, &again, why));
    CHECK(value == again);
}

static void try_address(const char *text)
{
    char shown[ENDPOINT_TEXT];
    struct endpoint a, again;

    if (endpoint_parse(text, &a) != STATUS_OK)
        return;
    endpoint_format(&a, shown);
    CHECK(!endpoint_parse(shown, &again));
    CHECK(a.port == again.port && strcmp(a.host, again.host) == 0);
}

/* What clients would be told has a place for each listener. */
static void try_listeners(const char *text)
{
    struct listeners l, told;

    if (listeners_parse(text, &l, why) != STATUS_OK)
        return;
    CHECK(l.count > 0 && l.count <= LISTENERS_MAX && l.list[0].name[0] == '\0');
    told = l;
    (void)!listeners_advertise(&told, text, "here", why);
    CHECK(told.count == l.count);
}

static void try_controllers(const char *text)
{
    struct voter *list = NULL;
    size_t count = 0;

    if (controllers_parse(text, &list, &count, why) == STATUS_OK)
        controllers_are_others(list, count, 1);
    free(list);
}

static void try_identity(const char *text)
{
    struct uuid cluster_id, directory;
    int32_t node_id;
    int version;

    if (identity_parse(text, strlen(text), &version, &cluster_id, &directory, &node_id,
                       why) == STATUS_OK)
        CHECK(node_id >= 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[KINDS])(const char *text) = {
        [FILE_TEXT] = try_file,    [QUANTITY] = try_quantity,
        [ADDRESS] = try_address,   [CONTROLLERS] = try_controllers,
        [IDENTITY] = try_identity, [LISTENERS] = try_listeners,
    };
    char *text;

    if (size < 1)
        return 0;
    text = malloc(size);
    CHECK(text != NULL);
    memcpy(text, data + 1, size - 1);
    text[size - 1] = '\0';
    tries[data[0] % KINDS](text);
    free(text);
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static const struct {
        uint8_t kind;
        const char *text;
    } rows[] = {
        {FILE_TEXT, "# ours\nlisten = 0.0.0.0:9092\nshards=2\n"
                    "retention.ms = 7d\nlog.level = warn\n"},
        {FILE_TEXT, "memory.hot = 64MiB\nmin.cleanable.dirty.ratio = 0.25\n"
                    "cleanup.policy = compact,delete"},
        {FILE_TEXT, "\ufeffdata: \u201c/x #1\u201d # a\r\nrack = 'b'\r\n[c]"},
        {QUANTITY, "01GiB"},
        {QUANTITY, "11h30m"},
        {QUANTITY, "2-1"},
        {QUANTITY, "3true"},
        {QUANTITY, "4zstd"},
        {QUANTITY, "5none,zstd"},
        {QUANTITY, "60.123456"},
        {ADDRESS, "[::1]:9092"},
        {ADDRESS, "broker-1.example.com:19092"},
        {ADDRESS, ":0"},
        {LISTENERS, "0.0.0.0:9092, EXTERNAL://[::1]:9093,in-2://:0"},
        {FILE_TEXT, "listener.external.tls = required"},
        {CONTROLLERS, "1@a:9092,2@b:9092,3@[fe80::1]:9093"},
    };
    char text[512];

    if (n < sizeof rows / sizeof rows[0]) {
        write_u8(out, rows[n].kind);
        write_text(out, rows[n].text);
        return true;
    }
    if (n > sizeof rows / sizeof rows[0])
        return false;
    write_u8(out, IDENTITY);
    write_bytes(out, text,
                identity_format(1, (struct uuid){{1, 2}}, (struct uuid){{3, 4}}, 5, text,
                                sizeof text));
    return true;
}
