#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""schemathesis against the HTTP API: no request gets a server error, and every response is one
that the OpenAPI description allows."""
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_gateway import Api
from leat_system import SystemTest, main
from programs import Missing, pip

PIN = "schemathesis==4.4.4"
CHECKS = ("not_a_server_error", "status_code_conformance", "content_type_conformance",
          "response_schema_conformance", "unsupported_method")


class OpenApi(SystemTest):
    def test_schemathesis(self):
        try:
            python, _ = pip(PIN)(None)
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")
        server = self.broker(args=["--partitions.max", "500"])
        api = Api(self, server)
        api.ok("POST", "/v1/topics/orders/records?lines=true", b'1\n{"a": 1}\n\xff')
        api.ok("POST", "/v1/groups/billing/reset", {"offset": "earliest", "topics": ["orders"]})
        # A stream has no end, and a waiting read would only take time.
        config = pathlib.Path(self.directory) / "schemathesis.toml"
        config.write_text('[parameters]\n"query.wait_ms" = 0\n')
        done = subprocess.run(
            [python.parent / "schemathesis", "--config-file", config, "run",
             "http://{}:{}/v1/openapi.json".format(*api.address), "--checks", ",".join(CHECKS),
             "--exclude-operation-id", "streamRecords", "--max-examples", "50", "--seed", "1",
             "--request-timeout", "60", "--suppress-health-check", "all"],
            cwd=self.directory, check=False)
        self.assertEqual(done.returncode, 0)
        self.assertEqual(server.stop(), 0)


if __name__ == "__main__":
    main()
