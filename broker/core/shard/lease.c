/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/shard/lease.h"

#include "broker/core/metadata/image.h"

bool lease_has_joined(const struct node *n)
{
    return n->view.has_joined;
}

bool lease_may_answer(const struct node *n)
{
    return n->now.mono_ms < n->view.leads_until_ms;
}

bool lease_may_answer_for(const struct node *n, struct uuid topic_id, int32_t partition)
{
    if (lease_may_answer(n))
        return true;
    const struct topic *topic = image_topic_by_id(n->image, topic_id);

    return n->now.mono_ms < n->view.heard_until_ms && topic != NULL &&
           topic->partitions[partition].replica_count == 1;
}

bool lease_may_delete(const struct node *n)
{
    return n->now.mono_ms < n->view.settings_until_ms;
}

bool lease_must_redirect(const struct node *n)
{
    return lease_must_redirect_after(n, GRACE_NONE);
}

bool lease_must_redirect_after(const struct node *n, enum lease_grace grace)
{
    return n->view.redirect_ms != 0 && n->now.mono_ms - grace >= n->view.redirect_ms;
}
