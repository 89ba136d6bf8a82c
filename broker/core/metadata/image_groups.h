/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of the image that holds the settings of single consumer groups. */
#pragma once

#include "broker/core/settings/group_config.h"
#include "proto/rpc/metadata.pb-c.h"

struct image;
struct image_emission;

/* An entry of image.group_configs; at least one key is set. */
struct image_group {
    char *name;
    struct group_config config;
};

/* NULL if nothing is set for it. */
const struct group_config *image_group_config(const struct image *image,
                                              const char *group);

/* For image.c and image_apply.c. */
STATUS_MUST_CHECK enum status image_apply_group_setting(
    struct image *image, const Leat__Metadata__GroupSetting *r);
void image_emit_groups(struct image_emission *s, const struct image *image);
void image_release_groups(struct image *image);
