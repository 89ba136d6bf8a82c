/* SPDX-License-Identifier: Apache-2.0
 *
 * UpdateFeatures: the cluster's feature level (levels.h), under the name that ApiVersions
 * tells. Kafka's own names mean something to its tools and are left alone. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/settings/levels.h"

#include <string.h>

enum upgrade_type { UPGRADE = 1 };
enum { WITHOUT_RESULTS = 2 }; /* from this version on there is only one error */

struct updates {
    struct kafka_rows rows;
    struct kafka_update_features_result *results;
};

static void on_upgraded(struct kafka_call *c, struct kafka_ask *a)
{
    struct updates *work = c->work;
    struct kafka_update_features_result *out = &work->results[a->index];
    struct kafka_update_features_response *whole = work->rows.answer;

    out->error = kafka_change_error(a, &out->error_message);
    if (c->version >= WITHOUT_RESULTS && !whole->error) {
        whole->error = out->error;
        whole->error_message = out->error_message;
    }
    kafka_rows_go_on(c, &work->rows);
}

static const char *objection(struct kafka_call *c, const struct kafka_feature_update *f)
{
    if (strcmp(f->name, LEVEL_NAME) != 0)
        return kafka_format(c, "there is no feature %.100s here, only " LEVEL_NAME,
                            f->name);
    if (f->max_level < LEVEL_OLDEST)
        return LEVEL_NAME " cannot be disabled";
    if (c->version >= 1 && f->upgrade_type != UPGRADE)
        return "a feature level cannot be downgraded: the upgrade type must be 1";
    return NULL;
}

static void begin(struct kafka_call *c, size_t row)
{
    const struct kafka_update_features_request *q =
        KAFKA_BODY(update_features_request, c);
    struct updates *work = c->work;
    struct kafka_update_features_result *out = &work->results[row];
    Leat__UpgradeClusterRequest *wish;

    out->name = q->features[row].name;
    wish = KAFKA_NATIVE(Leat__UpgradeClusterRequest, leat__upgrade_cluster_request, c);
    wish->level = q->features[row].max_level;
    wish->validate_only = q->validate_only;
    kafka_ask(c, RPC_UPGRADE_CLUSTER, &wish->base, on_upgraded)->index = row;
}

/* One that is not possible keeps the others from being tried. */
static bool is_refused(struct kafka_call *c, struct kafka_update_features_response *a)
{
    const struct kafka_update_features_request *q =
        KAFKA_BODY(update_features_request, c);

    for (size_t i = 0; i < q->n_features && a->error_message == NULL; i++)
        a->error_message = objection(c, &q->features[i]);
    if (a->error_message != NULL)
        a->error = STATUS_INVALID_UPDATE_VERSION;
    return a->error != 0;
}

KAFKA_HANDLER(update_features)
{
    const struct kafka_update_features_request *q =
        KAFKA_BODY(update_features_request, c);
    struct kafka_update_features_response *a =
        KAFKA_ANSWER(update_features_response, c, 1);
    struct updates *work = c->work = kafka_alloc(c, sizeof *work);

    a->error = kafka_may_cluster(c);
    if (a->error)
        a->error_message = status_text((enum status)a->error);
    if (a->error || is_refused(c, a)) {
        kafka_answer(c, a);
        return;
    }
    a->results = work->results = KAFKA_ANSWER(update_features_result, c, q->n_features);
    a->n_results = q->n_features;
    work->rows = (struct kafka_rows){.count = q->n_features, .begin = begin, .answer = a};
    kafka_rows_go_on(c, &work->rows);
}
