/* SPDX-License-Identifier: Apache-2.0
 *
 * Publish the lines of a log file as it grows, each under its first word as the key:
 *
 *     follow BROKERS TOPIC /var/log/nginx/access.log STATE
 *
 * STATE is a small file that says how far everything was acknowledged. The program may be
 * killed at any time and goes on from there: no line is lost, the last ones may come
 * twice. When the log is renamed and begun anew, also while nothing runs here, the rest
 * of the old file comes first: it is found by its number, among the files whose names
 * begin alike. After several such rotations, the files in between are not read.
 * Rotate by renaming: a truncation is noticed only while the file is shorter. */
#include <leat/leat.h>

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINES_AT_ONCE = 10000, PATIENCE_MS = 60000, PAUSE_MS = 200 };

struct follower {
    leat_client *client;
    leat_producer *producer;
    const char *topic;
    const char *path;
    const char *state;
    FILE *log;
    uint64_t inode; /* of `log` */
    char *line;
    size_t size;
};

/* Ending is always safe here: what was not acknowledged will be read again. */
static void must(bool done, const char *what)
{
    if (done)
        return;
    perror(what);
    exit(1);
}

static uint64_t inode_of(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? st.st_ino : 0;
}

static void open_log(struct follower *f, const char *path, long position)
{
    struct stat st;

    f->log = fopen(path, "r");
    must(f->log && fstat(fileno(f->log), &st) == 0, path);
    f->inode = st.st_ino;
    must(fseek(f->log, position <= st.st_size ? position : 0, SEEK_SET) == 0, path);
}

/* Under its old name or another one; if it is gone, the new file from its beginning. */
static void go_on(struct follower *f)
{
    FILE *state = fopen(f->state, "r");
    uint64_t inode = 0;
    long position = 0;
    char pattern[4096];
    glob_t found = {0};
    size_t i = 0;

    if (state) {
        must(fscanf(state, "%" SCNu64 " %ld", &inode, &position) == 2, f->state);
        fclose(state);
    }
    snprintf(pattern, sizeof pattern, "%s*", f->path);
    glob(pattern, 0, NULL, &found);
    while (i < found.gl_pathc && inode_of(found.gl_pathv[i]) != inode)
        i++;
    if (i < found.gl_pathc)
        open_log(f, found.gl_pathv[i], position);
    else
        open_log(f, f->path, 0);
    globfree(&found);
}

/* Everything before `position` is on the brokers' disks: remember that, all or nothing.
 */
static void save(struct follower *f, long position)
{
    char next[4096];
    FILE *state;

    if (leat_producer_flush(f->producer, PATIENCE_MS) > 0) {
        fprintf(stderr, "not everything was acknowledged\n");
        exit(1);
    }
    snprintf(next, sizeof next, "%s.new", f->state);
    state = fopen(next, "w");
    must(state && fprintf(state, "%" PRIu64 " %ld\n", f->inode, position) > 0 &&
             fflush(state) == 0 && fsync(fileno(state)) == 0,
         next);
    fclose(state);
    must(rename(next, f->state) == 0, f->state);
}

static void publish(struct follower *f, size_t len)
{
    const leat_record record = {
        .size = sizeof record,
        .topic = f->topic,
        .partition = LEAT_PARTITION_ANY,
        .key = {f->line, strcspn(f->line, " \t\n")},
        .value = {f->line, len},
    };
    leat_error error;
    int code;

    while ((code = leat_producer_send(f->producer, &record, NULL, &error)) ==
           LEAT_E_QUEUE_FULL)
        leat_client_wait(f->client, 1000);
    if (code != LEAT_OK) {
        fprintf(stderr, "%s: %s\n", error.where, error.text);
        exit(1);
    }
}

/* The whole lines that are there, at most so many. The last one may still be written. */
static int publish_lines(struct follower *f)
{
    long position = ftell(f->log);
    int count = 0;
    ssize_t len;

    while (count < LINES_AT_ONCE && (len = getline(&f->line, &f->size, f->log)) > 0 &&
           f->line[len - 1] == '\n') {
        publish(f, (size_t)len - 1);
        position += len;
        count++;
    }
    must(fseek(f->log, position, SEEK_SET) == 0, f->path);
    if (count > 0)
        save(f, position);
    return count;
}

static void follow(struct follower *f)
{
    for (;;) {
        const uint64_t current = inode_of(f->path);
        struct stat st;

        /* Whoever renamed it may have written until then: look first, read after. */
        if (publish_lines(f) > 0)
            continue;
        must(fstat(fileno(f->log), &st) == 0, f->path);
        if (current != 0 && current != f->inode) {
            fclose(f->log);
            open_log(f, f->path, 0);
            save(f, 0); /* or a restart after the next rotation would skip this file */
        } else if (st.st_size < ftell(f->log)) {
            rewind(f->log); /* emptied in place */
            save(f, 0);
        } else {
            leat_client_wait(f->client, PAUSE_MS);
        }
    }
}

int main(int argc, char **argv)
{
    struct follower f = {0};
    leat_conf *conf = leat_conf_new();
    leat_error error;

    if (argc != 5 || !conf) {
        fprintf(stderr, "usage: follow BROKERS TOPIC LOG STATE\n");
        return 2;
    }
    f.topic = argv[2];
    f.path = argv[3];
    f.state = argv[4];
    if (leat_conf_set(conf, "bootstrap.servers", argv[1], &error) != LEAT_OK ||
        !(f.client = leat_client_open(conf, &error)) ||
        !(f.producer = leat_producer_open(f.client, NULL, NULL, NULL, &error))) {
        fprintf(stderr, "%s: %s\n", error.where, error.text);
        return 1;
    }
    go_on(&f);
    save(&f, ftell(f.log));
    follow(&f);
}
