/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/addresses.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"

/* Such a text was refused when it was set; but `listen` may have changed since, with the
 * broker stopped. */
bool addresses_settle(struct node *n)
{
    const char *advertise = config_text(n->o.config, CONFIG_ADVERTISE);
    const struct listeners before = n->told;
    char why[160];

    n->told = n->o.listeners;
    if (listeners_advertise(&n->told, advertise, n->o.machine, why)) {
        node_log(n, LOG_LEVEL_WARN, "advertise",
                 "advertising the addresses of 'listen': %s", why);
        (void)!listeners_advertise(&n->told, "", n->o.machine, why);
    }
    return !listeners_equal(&before, &n->told);
}

const struct endpoint *address_here(const struct node *n, const char *listener)
{
    const struct listener_at *l =
        listeners_find(&n->told, bytes_of(listener != NULL ? listener : ""));

    return l != NULL ? &l->at : &n->told.list[0].at;
}

const struct endpoint *address_of(const struct node *n, const struct image_broker *b,
                                  const char *listener)
{
    const bool is_known = b->address_count > 0 || b->node_id != n->o.node_id;

    return is_known || listener == NULL ? image_address(b, listener)
                                        : address_here(n, listener);
}
