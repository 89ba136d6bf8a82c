/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/security/quota.h"

#include "broker/core/security/origin.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MS_PER_S = 1000 };

/* All limits of one who. */
struct entry {
    double rates[QUOTA_KEYS];
    unsigned set; /* bits */
    struct bytes name;
    uint8_t text[];
};

static const char *const names[QUOTA_KEYS] = {
    [QUOTA_PRODUCE] = "producer_byte_rate",
    [QUOTA_FETCH] = "consumer_byte_rate",
    [QUOTA_TIME] = "request_percentage",
    [QUOTA_MUTATIONS] = "controller_mutation_rate",
    [QUOTA_CONNECTIONS] = "connection_creation_rate",
};

const char *quota_name(enum quota_key key)
{
    return names[key];
}

bool quota_key_of(const char *name, enum quota_key *out)
{
    for (unsigned i = 0; i < QUOTA_KEYS; i++)
        if (strcmp(names[i], name) == 0) {
            *out = (enum quota_key)i;
            return true;
        }
    return false;
}

enum status quota_judge(const struct quota_who *who, enum quota_key key, double rate,
                        char why[static 160])
{
    const bool is_address = who->address != NULL;
    const bool is_client = who->user != NULL || who->client_id != NULL;
    struct origin address;
    const char *wrong = NULL;

    if (is_address == is_client)
        wrong = "a quota is for a user, a client id, both, or an address alone";
    else if (is_address != (key == QUOTA_CONNECTIONS))
        wrong = "connection_creation_rate is the only quota for addresses, and applies "
                "only to them";
    else if (is_address && strcmp(who->address, QUOTA_DEFAULT) != 0 &&
             !origin_parse(who->address, &address))
        wrong = "the address is not valid";
    else if (!isfinite(rate) || rate < 0)
        wrong = "a quota must be a number, 0 or more";
    if (wrong == NULL)
        return STATUS_OK;
    snprintf(why, 160, "%s", wrong);
    return STATUS_INVALID_REQUEST;
}

void quota_who_write(struct writer *w, const struct quota_who *who)
{
    const char *const parts[] = {who->user, who->client_id, who->address};

    for (size_t i = 0; i < 3; i++) {
        write_u8(w, parts[i] != NULL);
        write_text(w, parts[i] != NULL ? parts[i] : "");
        write_u8(w, 0);
    }
}

static struct bytes name_of(struct writer *w, const struct quota_who *who)
{
    w->len = 0;
    quota_who_write(w, who);
    CHECK(!w->failed);
    return (struct bytes){w->data, w->len};
}

void quota_table_init(struct quota_table *t)
{
    map_init(&t->entries);
}

void quota_table_release(struct quota_table *t)
{
    struct entry *e;

    for (size_t i = 0; (e = map_next(&t->entries, &i)) != NULL;)
        free(e);
    map_release(&t->entries);
}

void quota_set(struct quota_table *t, const struct quota_who *who, enum quota_key key,
               double rate)
{
    struct writer w = writer_growing();
    const struct bytes name = name_of(&w, who);
    struct entry *e = map_get(&t->entries, name);

    if (e == NULL) {
        e = must_zalloc(sizeof *e + name.len);
        memcpy(e->text, name.data, name.len);
        e->name = (struct bytes){e->text, name.len};
        CHECK(map_put(&t->entries, e->name, e));
    }
    e->rates[key] = rate;
    e->set |= 1u << key;
    writer_release(&w);
}

bool quota_unset(struct quota_table *t, const struct quota_who *who, enum quota_key key)
{
    struct writer w = writer_growing();
    struct entry *e = map_get(&t->entries, name_of(&w, who));
    const bool was_set = e != NULL && (e->set >> key & 1);

    writer_release(&w);
    if (!was_set)
        return false;
    e->set &= ~(1u << key);
    if (e->set == 0) {
        map_remove(&t->entries, e->name);
        free(e);
    }
    return true;
}

static struct quota_who who_of(const struct entry *e)
{
    const char *parts[3], *at = (const char *)e->text;

    for (size_t i = 0; i < 3; i++) {
        parts[i] = *at ? at + 1 : NULL;
        at += strlen(at + 1) + 2;
    }
    return (struct quota_who){parts[0], parts[1], parts[2]};
}

bool quota_next(const struct quota_table *t, struct quota_limit *limit)
{
    /* `next` counts places: each entry has one for every key. */
    for (size_t entry, i; limit->next / QUOTA_KEYS < t->entries.len; limit->next++) {
        const struct entry *e;

        entry = i = limit->next / QUOTA_KEYS;
        e = map_next(&t->entries, &i);
        limit->key = (enum quota_key)(limit->next % QUOTA_KEYS);
        if (e == NULL || i != entry + 1 || !(e->set >> limit->key & 1))
            continue;
        limit->who = who_of(e);
        limit->rate = e->rates[limit->key];
        limit->next++;
        return true;
    }
    return false;
}

/* Kafka's order. A limit names a part, is the default for it, or does not look at it. */
enum part { NAMED, DEFAULT, WHATEVER };

struct step {
    enum part user, client_id, address;
};

static const struct step steps[] = {
    {NAMED, NAMED, WHATEVER},      {NAMED, DEFAULT, WHATEVER},
    {NAMED, WHATEVER, WHATEVER},   {DEFAULT, NAMED, WHATEVER},
    {DEFAULT, DEFAULT, WHATEVER},  {DEFAULT, WHATEVER, WHATEVER},
    {WHATEVER, NAMED, WHATEVER},   {WHATEVER, DEFAULT, WHATEVER},
    {WHATEVER, WHATEVER, NAMED}, /* of connections, which have no other */
    {WHATEVER, WHATEVER, DEFAULT},
};

static const char *pick(enum part part, const char *name)
{
    switch (part) {
    case NAMED: return name;
    case DEFAULT: return QUOTA_DEFAULT;
    case WHATEVER: break;
    }
    return NULL;
}

bool quota_names_user(const struct quota_table *t, const struct quota_who *connection)
{
    struct writer w = writer_growing();
    bool found = false;

    for (const struct step *step = steps; !found && step->user == NAMED; step++) {
        const struct quota_who who = {connection->user,
                                      pick(step->client_id, connection->client_id), NULL};

        found = map_get(&t->entries, name_of(&w, &who)) != NULL;
    }
    writer_release(&w);
    return found;
}

bool quota_find(const struct quota_table *t, const struct quota_who *connection,
                enum quota_key key, double *rate, struct quota_who *whose)
{
    struct writer w = writer_growing();
    const struct entry *e = NULL;
    const struct step *step = steps;

    for (; t->entries.count > 0 && step < steps + sizeof steps / sizeof *steps; step++) {
        const struct quota_who who = {pick(step->user, connection->user),
                                      pick(step->client_id, connection->client_id),
                                      pick(step->address, connection->address)};

        e = map_get(&t->entries, name_of(&w, &who));
        if (e != NULL && (e->set >> key & 1))
            break;
        e = NULL;
    }
    writer_release(&w);
    if (e == NULL)
        return false;
    *rate = e->rates[key];
    *whose = (struct quota_who){
        step->user != WHATEVER ? connection->user : NULL,
        step->client_id != WHATEVER ? connection->client_id : NULL,
        step->address != WHATEVER ? connection->address : NULL,
    };
    return true;
}

void quota_refill(struct quota_bucket *b, double rate, int64_t now_ms)
{
    const double burst = rate * (double)QUOTA_BURST_S;

    if (!b->is_started) {
        *b = (struct quota_bucket){burst, rate, now_ms, true};
        return;
    }
    if (now_ms > b->refilled_ms) {
        b->balance += b->rate * ((double)(now_ms - b->refilled_ms) / (double)MS_PER_S);
        b->refilled_ms = now_ms;
    }
    b->rate = rate;
    if (b->balance > burst)
        b->balance = burst;
}

static int64_t quota_covered_in_ms(const struct quota_bucket *b, double amount)
{
    double ms;

    if (b->rate <= 0)
        return QUOTA_DELAY_MAX_MS;
    if (b->balance >= amount)
        return 0;
    ms = (amount - b->balance) * (double)MS_PER_S / b->rate; /* may be infinite */
    if (ms >= (double)QUOTA_DELAY_MAX_MS)
        return QUOTA_DELAY_MAX_MS;
    return (int64_t)ms + ((double)(int64_t)ms < ms);
}

int64_t quota_delay_ms(const struct quota_bucket *b, double amount, int64_t patience_ms)
{
    const double burst = b->rate * (double)QUOTA_BURST_S;
    const int64_t whole_ms = quota_covered_in_ms(b, amount);
    const int64_t least_ms = amount > burst ? quota_covered_in_ms(b, burst) : whole_ms;

    if (whole_ms <= patience_ms)
        return whole_ms;
    return least_ms > patience_ms ? least_ms : patience_ms;
}
