/* SPDX-License-Identifier: Apache-2.0
 *
 * A program for a small machine, which follows all ways through the pattern at once, byte
 * by byte, the preferred ones first (Thompson, 1968; with groups: Pike). So `*?` is only
 * a question of which way comes first, and no text takes long. Jumps are relative: a
 * piece of program may be moved. */
#include "proto/tls/pattern.h"

#include "proto/base/check.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STEPS_MAX = 500, DEPTH_MAX = 60, MARKS = 2 * PATTERN_GROUPS };

enum op {
    OP_BYTE,  /* one of `set` */
    OP_SPLIT, /* to `a`, else to `b` */
    OP_JUMP,  /* to `a` */
    OP_MARK,  /* here begins or ends a group: `a` */
    OP_BEGIN,
    OP_END,
    OP_MATCH,
};

struct set {
    uint8_t bits[32];
};

struct step {
    enum op op;
    int a, b;
    struct set set;
};

struct pattern {
    int count;
    unsigned groups;
    struct step steps[];
};

/* ---- sets of bytes ---- */

static void set_add(struct set *s, unsigned from, unsigned to)
{
    for (unsigned c = from; c <= to; c++)
        s->bits[c / 8] |= (uint8_t)(1u << c % 8);
}

static bool set_has(const struct set *s, uint8_t c)
{
    return s->bits[c / 8] >> c % 8 & 1;
}

/* All but the rest of longer characters, which follows their first byte. */
static void set_invert(struct set *s)
{
    for (size_t i = 0; i < sizeof s->bits; i++)
        s->bits[i] = i >= 0x80 / 8 && i < 0xc0 / 8 ? 0 : (uint8_t)~s->bits[i];
}

/* \d and the like; false: it is none of them. */
static bool set_add_class(struct set *s, uint8_t c)
{
    struct set named = {{0}};

    switch (tolower(c)) {
    case 'd': set_add(&named, '0', '9'); break;
    case 's':
        set_add(&named, '\t', '\r');
        set_add(&named, ' ', ' ');
        break;
    case 'w':
        set_add(&named, '0', '9');
        set_add(&named, 'a', 'z');
        set_add(&named, 'A', 'Z');
        set_add(&named, '_', '_');
        break;
    default: return false;
    }
    if (isupper(c))
        set_invert(&named);
    for (size_t i = 0; i < sizeof s->bits; i++)
        s->bits[i] |= named.bits[i];
    return true;
}

/* ---- from text to program ---- */

struct compiler {
    const uint8_t *at, *end;
    struct step steps[STEPS_MAX];
    int count, depth;
    unsigned groups;
    const char *wrong; /* the first mistake */
};

static void refuse(struct compiler *c, const char *wrong)
{
    if (c->wrong == NULL)
        c->wrong = wrong;
    c->at = c->end;
}

static bool next_is(const struct compiler *c, char what)
{
    return c->at < c->end && *c->at == (uint8_t)what;
}

static bool take(struct compiler *c, char what)
{
    const bool is = next_is(c, what);

    c->at += is;
    return is;
}

/* At `where`; what was there and behind it moves on. */
static void insert(struct compiler *c, int where, struct step step)
{
    if (c->count == STEPS_MAX) {
        refuse(c, "it is too long");
        return;
    }
    memmove(&c->steps[where + 1], &c->steps[where],
            (size_t)(c->count - where) * sizeof step);
    c->steps[where] = step;
    c->count++;
}

static void emit(struct compiler *c, struct step step)
{
    insert(c, c->count, step);
}

/* A character that begins with one of `set`, with the rest of it. */
static void emit_character(struct compiler *c, struct set set)
{
    struct set rest = {{0}};
    bool is_long = false;

    set_add(&rest, 0x80, 0xbf);
    for (unsigned b = 0xc0; b <= 0xff; b++)
        is_long = is_long || set_has(&set, (uint8_t)b);
    emit(c, (struct step){.op = OP_BYTE, .set = set});
    if (!is_long)
        return;
    emit(c, (struct step){.op = OP_SPLIT, .a = 1, .b = 3});
    emit(c, (struct step){.op = OP_BYTE, .set = rest});
    emit(c, (struct step){.op = OP_JUMP, .a = -2});
}

static void emit_byte(struct compiler *c, uint8_t byte)
{
    struct step s = {.op = OP_BYTE};

    set_add(&s.set, byte, byte);
    emit(c, s);
}

/* Behind the backslash. */
static void compile_escape(struct compiler *c, struct set *set)
{
    if (c->at == c->end)
        refuse(c, "it ends in a backslash");
    else if (!isalnum(*c->at))
        set_add(set, *c->at, *c->at);
    else if (!set_add_class(set, *c->at))
        refuse(c, "of letters and digits, only d, w and s may follow a backslash");
    c->at += c->at < c->end;
}

/* One character of a set, or a class: then there can be no range. */
static bool set_item(struct compiler *c, struct set *set, uint8_t *first)
{
    if (take(c, '\\')) {
        const bool is_class = c->at < c->end && isalnum(*c->at);

        *first = c->at < c->end ? *c->at : 0;
        compile_escape(c, set);
        return !is_class;
    }
    if (next_is(c, '[') || next_is(c, '&') || *c->at >= 0x80)
        refuse(c, "[, & and non-ASCII letters are not allowed within [ ]");
    *first = c->at < c->end ? *c->at++ : 0;
    set_add(set, *first, *first);
    return true;
}

static void compile_set(struct compiler *c)
{
    const bool is_inverted = take(c, '^');
    struct set set = {{0}};
    uint8_t from, to;

    do {
        if (c->at == c->end)
            break;
        if (!set_item(c, &set, &from) || !next_is(c, '-') || c->at + 1 >= c->end ||
            c->at[1] == ']')
            continue;
        c->at++;
        if (!set_item(c, &set, &to) || to < from)
            refuse(c, "a range within [ ] is reversed");
        else
            set_add(&set, from, to);
    } while (!next_is(c, ']'));
    if (!take(c, ']'))
        refuse(c, "a [ is not closed");
    if (is_inverted)
        set_invert(&set);
    emit_character(c, set);
}

static void compile_ways(struct compiler *c);

static void compile_group(struct compiler *c)
{
    const bool is_silent = take(c, '?');
    const int group = (int)c->groups + 1;

    if (is_silent && !take(c, ':'))
        refuse(c, "only : is supported after (?");
    if (!is_silent && ++c->groups >= PATTERN_GROUPS)
        refuse(c, "it has more than 9 groups");
    if (!is_silent)
        emit(c, (struct step){.op = OP_MARK, .a = 2 * group});
    compile_ways(c);
    if (!is_silent)
        emit(c, (struct step){.op = OP_MARK, .a = 2 * group + 1});
    if (!take(c, ')'))
        refuse(c, "a ( is not closed");
}

static void compile_atom(struct compiler *c)
{
    struct set set = {{0}};
    const uint8_t first = *c->at++;

    switch (first) {
    case '(': compile_group(c); break;
    case '[': compile_set(c); break;
    case '^': emit(c, (struct step){.op = OP_BEGIN}); break;
    case '$': emit(c, (struct step){.op = OP_END}); break;
    case '.':
        set_invert(&set);
        emit_character(c, set);
        break;
    case '\\':
        compile_escape(c, &set);
        emit_character(c, set);
        break;
    case '*':
    case '+':
    case '?': refuse(c, "there is nothing before a *, + or ? to repeat"); break;
    case '{':
    case '}': refuse(c, "{ } is not supported: write the repetition out, or \\{"); break;
    default:
        emit_byte(c, first);
        while (first >= 0xc0 && c->at < c->end && (*c->at & 0xc0) == 0x80)
            emit_byte(c, *c->at++);
    }
}

/* What begins at `from` may be left out, or come again. */
static void compile_repeat(struct compiler *c, int from)
{
    const int len = c->count - from;
    const char how =
        next_is(c, '*') || next_is(c, '+') || next_is(c, '?') ? (char)*c->at++ : '\0';
    const bool is_lazy = how != '\0' && take(c, '?');
    struct step split = {.op = OP_SPLIT, .a = 1, .b = how == '*' ? len + 2 : len + 1};

    if (how == '\0')
        return;
    if (next_is(c, '+') || next_is(c, '*') || next_is(c, '?'))
        refuse(c, "two repetitions follow each other");
    if (how == '+')
        split = (struct step){.op = OP_SPLIT, .a = -len, .b = 1};
    if (is_lazy)
        split = (struct step){.op = OP_SPLIT, .a = split.b, .b = split.a};
    insert(c, how == '+' ? c->count : from, split);
    if (how == '*')
        emit(c, (struct step){.op = OP_JUMP, .a = -(len + 1)});
}

static void compile_way(struct compiler *c)
{
    while (c->at < c->end && *c->at != '|' && *c->at != ')') {
        const int from = c->count;

        compile_atom(c);
        compile_repeat(c, from);
    }
}

/* one|other */
static void compile_ways(struct compiler *c)
{
    const int from = c->count;
    int jump;

    if (++c->depth > DEPTH_MAX)
        refuse(c, "it has too many | or nested groups");
    compile_way(c);
    if (take(c, '|')) {
        insert(c, from, (struct step){.op = OP_SPLIT, .a = 1, .b = c->count - from + 2});
        jump = c->count;
        emit(c, (struct step){.op = OP_JUMP});
        compile_ways(c);
        if (c->wrong == NULL)
            c->steps[jump].a = c->count - jump;
    }
    c->depth--;
}

static struct pattern *pattern_of(const struct compiler *c)
{
    const size_t size = (size_t)c->count * sizeof c->steps[0];
    struct pattern *p = malloc(sizeof *p + size);

    if (p == NULL)
        return NULL;
    p->count = c->count;
    p->groups = c->groups;
    memcpy(p->steps, c->steps, size);
    return p;
}

enum status pattern_new(struct pattern **out, struct bytes text,
                        char why[static PATTERN_WHY])
{
    struct compiler *c = calloc(1, sizeof *c);
    struct pattern *p = NULL;
    enum status st = STATUS_OK;

    if (c == NULL)
        return STATUS_NO_MEMORY;
    c->at = text.data;
    c->end = text.data + text.len;
    compile_ways(c);
    if (c->at < c->end)
        refuse(c, "a ) has no (");
    emit(c, (struct step){.op = OP_MATCH});
    if (c->wrong != NULL) {
        snprintf(why, PATTERN_WHY, "%s", c->wrong);
        st = STATUS_INVALID_ARGUMENT;
    } else if ((p = pattern_of(c)) == NULL) {
        st = STATUS_NO_MEMORY;
    } else {
        *out = p;
    }
    free(c);
    return st;
}

void pattern_free(struct pattern *p)
{
    free(p);
}

unsigned pattern_groups(const struct pattern *p)
{
    return p->groups;
}

/* ---- the machine ---- */

/* One way through the pattern: where it is, and where its groups began and ended. */
struct way {
    int at;
    uint16_t marks[MARKS]; /* from 1; 0: not yet */
};

/* Those that are alive, the preferred first. */
struct ways {
    int count;
    struct way *way;
    uint16_t *seen; /* by step: the position at which it was there last, from 1 */
};

struct machine {
    const struct pattern *pattern;
    struct bytes text;
    uint16_t marks[MARKS];
};

/* Go on from `at` until a byte is needed. As deep as the pattern is long, at most: where
 * somebody has been before, nobody goes again. */
static void follow(struct machine *m, struct ways *to, int at, size_t position)
{
    const struct step *s = &m->pattern->steps[at];
    uint16_t before;

    if (to->seen[at] == position + 1)
        return;
    to->seen[at] = (uint16_t)(position + 1);
    switch (s->op) {
    case OP_SPLIT:
        follow(m, to, at + s->a, position);
        follow(m, to, at + s->b, position);
        break;
    case OP_JUMP: follow(m, to, at + s->a, position); break;
    case OP_MARK:
        before = m->marks[s->a];
        m->marks[s->a] = (uint16_t)(position + 1);
        follow(m, to, at + 1, position);
        m->marks[s->a] = before;
        break;
    case OP_BEGIN:
        if (position == 0)
            follow(m, to, at + 1, position);
        break;
    case OP_END:
        if (position == m->text.len)
            follow(m, to, at + 1, position);
        break;
    case OP_BYTE:
    case OP_MATCH:
        to->way[to->count].at = at;
        memcpy(to->way[to->count++].marks, m->marks, sizeof m->marks);
        break;
    }
}

static void eat(struct machine *m, const struct ways *from, struct ways *to,
                size_t position)
{
    to->count = 0;
    for (int i = 0; i < from->count; i++) {
        const struct way *w = &from->way[i];
        const struct step *s = &m->pattern->steps[w->at];

        if (s->op != OP_BYTE || !set_has(&s->set, m->text.data[position]))
            continue;
        memcpy(m->marks, w->marks, sizeof m->marks);
        follow(m, to, w->at + 1, position + 1);
    }
}

static bool finish(const struct machine *m, const struct ways *ways,
                   struct bytes groups[static PATTERN_GROUPS])
{
    const struct way *w = ways->way;

    while (w < ways->way + ways->count && m->pattern->steps[w->at].op != OP_MATCH)
        w++;
    if (w == ways->way + ways->count)
        return false;
    groups[0] = m->text;
    for (int i = 1; i < PATTERN_GROUPS; i++) {
        const uint16_t from = w->marks[2 * i], to = w->marks[2 * i + 1];

        groups[i] = from == 0 || to < from
                        ? (struct bytes){0}
                        : (struct bytes){m->text.data + from - 1, (size_t)(to - from)};
    }
    return true;
}

static bool run(struct machine *m, struct way *memory, uint16_t *seen,
                struct bytes groups[static PATTERN_GROUPS])
{
    const int n = m->pattern->count;
    struct ways ways[2] = {{.way = memory, .seen = seen},
                           {.way = memory + n, .seen = seen + n}};

    follow(m, &ways[0], 0, 0);
    for (size_t i = 0; i < m->text.len; i++)
        eat(m, &ways[i % 2], &ways[(i + 1) % 2], i);
    return finish(m, &ways[m->text.len % 2], groups);
}

bool pattern_matches(const struct pattern *p, struct bytes text,
                     struct bytes groups[static PATTERN_GROUPS])
{
    const size_t n = 2 * (size_t)p->count;
    struct machine m = {.pattern = p, .text = text};
    struct way *memory = malloc(n * sizeof *memory);
    uint16_t *seen = calloc(n, sizeof *seen);
    bool matches;

    CHECK(text.len <= PATTERN_TEXT_MAX);
    matches = memory != NULL && seen != NULL && run(&m, memory, seen, groups);
    free(memory);
    free(seen);
    return matches;
}
