# SPDX-License-Identifier: Apache-2.0
"""Records of a given age and committed offsets, for the tests of statistics and metrics."""
import base64
import json
import time
import urllib.parse

from leat_gateway import ENVELOPES

HOUR_MS = 3600 * 1000


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def publish(api, topic, partition, *ages_ms):
    """One batch, with a record of each age."""
    now_ms = int(time.time() * 1000)
    api.ok("POST", f"/v1/topics/{topic}/records", "\n".join(
        json.dumps({"value": "x" * 100, "partition": partition, "timestamp_ms": now_ms - age})
        for age in ages_ms), ENVELOPES)


def commit(api, group, topic, offsets):
    api.ok("POST", f"/v1/groups/{urllib.parse.quote(group, safe='')}/offsets", {"offsets": [
        {"topic": topic, "partition": partition, "offset": offset}
        for partition, offset in offsets.items()]})
