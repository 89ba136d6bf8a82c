/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/security_change.h"

#include "broker/core/metadata/change_inner.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

/* One that is refused leaves no records behind. */
static void judge(struct security_change *s, struct change *c, size_t i)
{
    Leat__SecurityOutcome *outcome = (*s->outcomes)[i];
    const size_t before = c->count;

    leat__security_outcome__init(outcome);
    c->why[0] = '\0';
    outcome->error = (int32_t)s->judge(s, c, i, outcome);
    if (!outcome->error)
        return;
    c->count = before;
    outcome->error_message = answer_text(
        s->change.request, c->why[0] ? c->why : status_text((enum status)outcome->error));
    c->failed |= outcome->error_message == NULL;
}

static enum status decide(struct proposal *p, struct change *c)
{
    struct security_change *s = container_of(p, struct security_change, change.proposal);

    if (s->change.request->node->image->level < LEVEL_SECURITY)
        return change_refuse(c, STATUS_UNSUPPORTED_VERSION,
                             "users, ACLs and quotas are possible once " LEVEL_WAY);
    for (size_t i = 0; i < s->count; i++)
        judge(s, c, i);
    c->why[0] = '\0';
    if (c->failed)
        return change_refuse(c, STATUS_THROTTLED, "too many changes for one request");
    if (s->validate_only)
        c->count = 0;
    return STATUS_OK;
}

void security_change_start(struct node *n, struct request *r, struct security_change *s,
                           ProtobufCMessage *answer)
{
    if (s != NULL) {
        *s->outcomes =
            ANSWER_ARRAY(Leat__SecurityOutcome, leat__security_outcome, r, s->count);
        *s->n_outcomes = s->count;
    }
    if (s == NULL || *s->outcomes == NULL)
        request_refuse_memory(r);
    else
        topic_change_start(n, r, &s->change, NULL, answer, decide);
}
