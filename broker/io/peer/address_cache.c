/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/peer/address_cache.h"

#include "proto/base/check.h"

#include <pthread.h>

enum { ADDRESS_CACHE_NAMES = 256 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct cached_name {
    struct endpoint name;
    struct addresses addresses;
} cache[ADDRESS_CACHE_NAMES];
static size_t added;

static struct cached_name *address_cache_find(const struct endpoint *name)
{
    for (size_t i = 0; i < added && i < ADDRESS_CACHE_NAMES; i++)
        if (endpoint_equal(&cache[i].name, name))
            return &cache[i];
    return NULL;
}

void address_cache_put(const struct endpoint *name, const struct addresses *found)
{
    struct cached_name *entry;

    CHECK(found->count > 0);
    pthread_mutex_lock(&lock);
    if ((entry = address_cache_find(name)) == NULL)
        entry = &cache[added++ % ADDRESS_CACHE_NAMES];
    *entry = (struct cached_name){*name, *found};
    pthread_mutex_unlock(&lock);
}

struct addresses address_cache_get(const struct endpoint *name)
{
    const struct cached_name *entry;
    struct addresses found = {0};

    pthread_mutex_lock(&lock);
    if ((entry = address_cache_find(name)) != NULL)
        found = entry->addresses;
    pthread_mutex_unlock(&lock);
    return found;
}
