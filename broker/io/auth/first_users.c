/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/auth/first_users.h"

#include "broker/core/quorum/vote_file.h"
#include "broker/core/settings/config.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/small_file.h"
#include "proto/auth/scram_line.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The next line, without its end and blanks there. */
static struct bytes take_line(struct bytes *rest)
{
    const uint8_t *end = memchr(rest->data, '\n', rest->len);
    const size_t taken = end != NULL ? (size_t)(end - rest->data) + 1 : rest->len;
    struct bytes line = {rest->data, taken};

    while (line.len > 0 && strchr(" \t\r\n", line.data[line.len - 1]) != NULL)
        line.len--;
    rest->data += taken;
    rest->len -= taken;
    return line;
}

static bool take_user(struct first_users *u, struct bytes line)
{
    char name[USER_NAME_MAX + 1];
    struct scram_keys keys;
    struct bytes user;

    if (!scram_line_read(line, &user, &keys))
        return false;
    memcpy(name, user.data, user.len);
    name[user.len] = '\0';
    change_user_keys(&u->change, name, keys.hash, &keys);
    return !u->change.failed;
}

static enum status take_all(struct first_users *u, const char *path, struct bytes text,
                            char why[static 256])
{
    for (unsigned number = 1; text.len > 0; number++) {
        const struct bytes line = take_line(&text);

        if (line.len == 0 || line.data[0] == '#' || take_user(u, line))
            continue;
        snprintf(why, 256,
                 "first.users.file: line %u of %.120s is not a user as 'leat cluster "
                 "format --secure' writes it",
                 number, path);
        return STATUS_INVALID_CONFIG;
    }
    return STATUS_OK;
}

enum status first_users_read(struct first_users *u, const char *path,
                             char why[static 256])
{
    struct writer text = writer_growing();
    char reason[160];
    enum status st;

    arena_init(&u->arena, 4 * SMALL_FILE_MAX);
    u->change = change_of(&u->arena);
    st = small_file_read(path, &text, reason);
    if (st)
        snprintf(why, 256, "first.users.file %.90s: %.140s", path, reason);
    else
        st = take_all(u, path, (struct bytes){text.data, text.len}, why);
    writer_release(&text);
    return st;
}

static bool has_voted(const char *data)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/" VOTE_FILE, data);
    return access(path, F_OK) == 0;
}

bool first_users_open(struct first_users *u, const struct config *config,
                      const char *data)
{
    const char *path = config_text(config, CONFIG_FIRST_USERS);
    char why[256];

    if (path[0] == '\0' || !first_users_read(u, path, why))
        return true;
    first_users_release(u);
    if (has_voted(data))
        return true;
    SAY(ERROR, "broker.start", why);
    return false;
}

void first_users_release(struct first_users *u)
{
    arena_release(&u->arena);
    *u = (struct first_users){0};
}
