/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/screen.h"

#include "proto/base/check.h"
#include "proto/base/bytes.h"

#include <linux/magic.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { COLUMNS_USUAL = 80, COLUMNS_MOST = 10000 };

static atomic_bool is_unlimited;

void screen_set_unlimited(bool is_on)
{
    atomic_store(&is_unlimited, is_on);
}

bool screen_is(int fd)
{
    static atomic_schar known[3] = {-1, -1, -1}; /* reach.c asks, too */

    if (fd == STDOUT_FILENO && atomic_load(&is_unlimited))
        return true;
    if (atomic_load(&known[fd]) < 0)
        atomic_store(&known[fd], isatty(fd) == 1);
    return atomic_load(&known[fd]) == 1;
}

size_t screen_columns(void)
{
    const char *text = getenv("COLUMNS");
    struct winsize size;
    long columns;

    if (atomic_load(&is_unlimited))
        return COLUMNS_MOST;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
        return size.ws_col;
    columns = text != NULL ? strtol(text, NULL, 10) : 0;
    return columns > 0 && columns <= COLUMNS_MOST ? (size_t)columns : COLUMNS_USUAL;
}

/* As mkfifo makes them. */
static bool has_name(int pipe)
{
    struct stat file;
    struct statfs system;

    return fstat(pipe, &file) == 0 && S_ISFIFO(file.st_mode) &&
           fstatfs(pipe, &system) == 0 && system.f_type != PIPEFS_MAGIC;
}

bool screen_is_gone(void)
{
    struct pollfd p = {.fd = STDOUT_FILENO};

    return poll(&p, 1, 0) == 1 && (p.revents & (POLLERR | POLLHUP)) != 0 &&
           !has_name(STDOUT_FILENO);
}

/* ---- characters ---- */

/* Ranges of characters, in order. */
struct range {
    uint32_t first, last;
};

static bool is_among(uint32_t c, const struct range *ranges, size_t count)
{
    for (size_t i = 0; i < count && ranges[i].first <= c; i++)
        if (c <= ranges[i].last)
            return true;
    return false;
}

#define IS_AMONG(c, ranges) is_among(c, ranges, sizeof(ranges) / sizeof(ranges)[0])

/* Controls; what turns the direction of writing or cannot be seen; line separators. */
bool screen_obeys(uint32_t c)
{
    static const struct range obeyed[] = {
        {0x00, 0x1f},     {0x7f, 0x9f},     {0xad, 0xad},       {0x61c, 0x61c},
        {0x180e, 0x180e}, {0x200b, 0x200f}, {0x2028, 0x202e},   {0x2060, 0x206f},
        {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f},
    };

    return IS_AMONG(c, obeyed);
}

static size_t width_of(uint32_t c)
{
    static const struct range none[] = {
        {0x300, 0x36f},   {0x483, 0x489},   {0x591, 0x5bd},   {0x610, 0x61a},
        {0x64b, 0x65f},   {0x1ab0, 0x1aff}, {0x1dc0, 0x1dff}, {0x20d0, 0x20ff},
        {0xfe00, 0xfe0f}, {0xfe20, 0xfe2f},
    };
    static const struct range two[] = {
        {0x1100, 0x115f},   {0x2e80, 0xa4cf},   {0xac00, 0xd7a3},   {0xf900, 0xfaff},
        {0xfe30, 0xfe6f},   {0xff00, 0xff60},   {0xffe0, 0xffe6},   {0x1f300, 0x1f64f},
        {0x1f680, 0x1f6ff}, {0x1f900, 0x1f9ff}, {0x20000, 0x3fffd},
    };

    return IS_AMONG(c, none) ? 0 : IS_AMONG(c, two) ? 2 : 1;
}

size_t screen_width(const char *text, size_t len)
{
    const unsigned char *p = (const unsigned char *)text;
    size_t width = 0;

    for (size_t i = 0; i < len;) {
        uint32_t c;
        size_t n = bytes_character(p + i, len - i, &c);

        width += n > 0 ? width_of(c) : 1;
        i += n > 0 ? n : 1;
    }
    return width;
}

void screen_write(FILE *to, const void *data, size_t len, bool tabs)
{
    const unsigned char *p = data;

    for (size_t i = 0; i < len;) {
        uint32_t c = p[i];
        size_t n = bytes_character(p + i, len - i, &c);

        if (n > 0 && (!screen_obeys(c) || (c == '\t' && tabs)))
            fwrite(p + i, 1, n, to);
        else if (c == '\n')
            fputs("\\n", to);
        else if (n < 2)
            fprintf(to, "\\x%02x", p[i]);
        else
            fprintf(to, "\\u%04x", c);
        i += n > 0 ? n : 1;
    }
}

char *screen_text(const char *text)
{
    char *out = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&out, &size);

    if (f == NULL)
        return NULL;
    screen_write(f, text, strlen(text), false);
    return fclose(f) == 0 ? out : NULL;
}

/* ---- sentences ---- */

STATIC_CHECK(sizeof(size_t) == sizeof(long));

struct conversion {
    bool left, zeros;
    int width, precision; /* precision -1: none given */
    char length;          /* l, L for ll, z, or 0 */
    char what;
};

static int number_at(const char **at, va_list *args)
{
    int n = 0;

    if (**at == '*') {
        ++*at;
        return va_arg(*args, int);
    }
    for (; **at >= '0' && **at <= '9'; ++*at)
        n = n * 10 + (**at - '0');
    return n;
}

/* After the percent sign. */
static struct conversion read_conversion(const char **at, va_list *args)
{
    struct conversion c = {.precision = -1};

    for (; **at == '-' || **at == '0'; ++*at) {
        c.left = c.left || **at == '-';
        c.zeros = c.zeros || **at == '0';
    }
    c.width = number_at(at, args);
    if (**at == '.') {
        ++*at;
        c.precision = number_at(at, args);
    }
    for (; **at == 'l' || **at == 'z'; ++*at)
        c.length = c.length == 'l' ? 'L' : **at;
    c.what = *(*at)++;
    return c;
}

static long long signed_of(char length, va_list *args)
{
    if (length == 'l' || length == 'z') /* of one size wherever Leat runs */
        return va_arg(*args, long);
    return length == 'L' ? va_arg(*args, long long) : va_arg(*args, int);
}

static unsigned long long unsigned_of(char length, va_list *args)
{
    if (length == 'l' || length == 'z')
        return va_arg(*args, unsigned long);
    return length == 'L' ? va_arg(*args, unsigned long long) : va_arg(*args, unsigned);
}

static void pad(FILE *to, int count, char with)
{
    while (count-- > 0)
        fputc(with, to);
}

static void put(FILE *to, const struct conversion *c, const char *text, size_t len,
                size_t width)
{
    int missing = c->width > (int)width ? c->width - (int)width : 0;

    pad(to, c->left ? 0 : missing, c->zeros && !c->left ? '0' : ' ');
    fwrite(text, 1, len, to);
    pad(to, c->left ? missing : 0, ' ');
}

static void put_text(FILE *to, const struct conversion *c, bool terminal,
                     const char *text)
{
    char *cut = strndup(text, c->precision >= 0 ? (size_t)c->precision : SIZE_MAX);
    char *safe = terminal && cut != NULL ? screen_text(cut) : cut;

    if (safe != NULL)
        put(to, c, safe, strlen(safe), screen_width(safe, strlen(safe)));
    if (safe != cut)
        free(safe);
    free(cut);
}

static void put_conversion(FILE *to, const struct conversion *c, bool terminal,
                           va_list *args)
{
    char text[400]; /* a double has up to 309 digits before its point */
    int len;

    switch (c->what) {
    case 's': put_text(to, c, terminal, va_arg(*args, const char *)); return;
    case 'c':
        text[0] = (char)va_arg(*args, int);
        text[1] = '\0';
        put_text(to, c, terminal, text);
        return;
    case 'd':
        len = snprintf(text, sizeof text, "%lld", signed_of(c->length, args));
        break;
    case 'u':
        len = snprintf(text, sizeof text, "%llu", unsigned_of(c->length, args));
        break;
    case 'x':
        len = snprintf(text, sizeof text, "%llx", unsigned_of(c->length, args));
        break;
    case 'f':
        len = snprintf(text, sizeof text, "%.*f", c->precision >= 0 ? c->precision : 6,
                       va_arg(*args, double));
        break;
    default: /* '%', or what the compiler has refused */ fputc(c->what, to); return;
    }
    len = len < (int)sizeof text ? len : (int)sizeof text - 1;
    put(to, c, text, (size_t)len, (size_t)len);
}

void screen_vprint(FILE *to, bool terminal, const char *format, va_list given)
{
    va_list args;

    va_copy(args, given);
    while (*format != '\0') {
        size_t plain = strcspn(format, "%");

        fwrite(format, 1, plain, to);
        format += plain;
        if (*format == '%') {
            struct conversion c;

            format++;
            c = read_conversion(&format, &args);
            put_conversion(to, &c, terminal, &args);
        }
    }
    va_end(args);
}

void print(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    screen_vprint(stdout, screen_is(STDOUT_FILENO), format, args);
    va_end(args);
}

void print_error_line(const char *begin, const char *format, va_list args)
{
    char *text = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);

    if (f == NULL)
        return;
    fputs(begin, f);
    screen_vprint(f, screen_is(STDERR_FILENO), format, args);
    fputc('\n', f);
    if (fclose(f) == 0)
        fwrite(text, 1, size, stderr);
    free(text);
}

void print_error(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    print_error_line("", format, args);
    va_end(args);
}
