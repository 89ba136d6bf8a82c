/* SPDX-License-Identifier: Apache-2.0
 *
 * Whoever lets other machines in without asking who is there should know it. */
#include "broker/io/net/door.h"
#include "tests/support/suite.h"

#include <stdio.h>

static const struct {
    const char *name, *host;
    const char *settings[4];
    bool is_open;
} doors[] = {
    {"", "127.0.0.1", {0}, false},
    {"", "::1", {0}, false},
    {"", "localhost", {0}, false},
    {"", "0.0.0.0", {0}, true},
    {"", "", {0}, true},
    {"", "10.0.0.1", {"login", "PLAIN"}, false},
    {"OUT", "10.0.0.1", {"listener.in.login", "PLAIN"}, true},
    {"OUT", "10.0.0.1", {"listener.out.login", "PLAIN"}, false},
    {"OUT", "10.0.0.1", {"client.auth", "required"}, true},
    {"OUT", "10.0.0.1", {"client.auth", "required", "tls", "optional"}, true},
    {"OUT", "10.0.0.1", {"client.auth", "required", "tls", "required"}, false},
};

START_TEST(open_doors_are_known)
{
    struct config config;
    struct door d = {.config = &config};
    char why[160];

    config_init(&config);
    for (size_t i = 0; i < 4 && doors[_i].settings[i] != NULL; i += 2)
        ck_assert(!config_set(&config, bytes_of(doors[_i].settings[i]),
                              doors[_i].settings[i + 1], CONFIG_FROM_FILE, why));
    snprintf(d.name, sizeof d.name, "%s", doors[_i].name);
    snprintf(d.at.host, sizeof d.at.host, "%s", doors[_i].host);
    ck_assert(door_is_open(&d) == doors[_i].is_open);
    config_release(&config);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, open_doors_are_known, 0, sizeof doors / sizeof doors[0]);
}
