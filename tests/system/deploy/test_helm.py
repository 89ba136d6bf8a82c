#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Helm chart and the plain manifest, by the steps of docs/deploy/kubernetes.md.

Helm, the API server, controllers and DNS are real (leat_kubernetes.py). leat_kubelet.py runs the
pods from the real image. All of it is in a network namespace without a route to the outside."""
import base64
import json
import os
import pathlib
import re
import subprocess
import tempfile
import textwrap
import unittest
import urllib.request

import yaml
from test_image import PROGRAM, Container, may_isolate

from leat_build import build
from leat_certificates import Authority
from leat_kubelet import GATEWAY, Kubelet, add_nodes, isolate
from leat_kubernetes import ControlPlane, programs
from leat_pages import Page
from leat_root import run
from leat_system import ROOT, SystemTest, clean_environment, main, program, until

CHART = ROOT / "deploy/helm/leat"
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text())
PAGE = "deploy/kubernetes.md"
SECTIONS = dict(re.findall(r"^##+ (.*?)\n(.*?)(?=^##|\Z)", (ROOT / "docs" / PAGE).read_text(),
                           re.S | re.M))
SECURE = "TLS, users and outside access"
# Set by the chart, or secret: `settings` refuses them.
RESERVED = {"data", "listen", "advertise", "http.listen", "http.tls", "node.id", "rack", "tls",
            "controllers", "login", "acl", "cluster.secret.file", "ssl.keystore.certificate.chain",
            "ssl.keystore.key", "ssl.truststore.certificates", "client.auth", "first.users.file",
            "super.users", "memory.limit", "stop.timeout.ms", "ssl.key.password",
            "ssl.truststore.password", "schema.registry.basic.auth.user.info"}
# `kubectl exec [-i] POD -- COMMAND` needs a kubelet's server.
KUBECTL = """#!/bin/sh
[ "$1" = exec ] || exec {kubectl} "$@"
[ "$2" != -i ] || shift
pod=$2
shift 3
exec sh {pods}/"$pod".exec "$@"
"""


def example(section):
    return yaml.safe_load(textwrap.dedent(re.search(r"```yaml\n(.*?)```", SECTIONS[section],
                                                    re.S)[1]))


def everything():
    """Values that render every template."""
    values = example(SECURE)
    values["external"]["brokers"][2].update(host="192.0.2.3", annotations={"a": "b"})
    values["external"].update(sourceRanges=["192.0.2.0/24"], annotations={"c": "d"})
    return {**values, "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
            "image": {"pullSecrets": ["registry"]}, "storage": {"className": "fast"},
            "podAnnotations": {"a": "b"}, "podLabels": {"c": "d"}, "nodeSelector": {"e": "f"},
            "tolerations": [{"key": "g", "operator": "Exists"}],
            "extraEnv": [{"name": "LEAT_SSL_KEY_PASSWORD",
                          "valueFrom": {"secretKeyRef": {"name": "h", "key": "i"}}}],
            "extraVolumes": [{"name": "keys", "configMap": {"name": "keys"}}],
            "extraVolumeMounts": [{"name": "keys", "mountPath": "/keys"}]}


def named(objects, kind):
    return {o["metadata"]["name"]: o for o in objects if o["kind"] == kind}


class Helm(SystemTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.directory)
        self.env = {"PATH": f"{self.folder}/bin:{programs()}:{os.environ['PATH']}",
                    "HOME": self.directory, "KUBECONFIG": os.devnull}

    def command(self, *words, text=None, fails=False):
        """Its stdout, or its stderr if it `fails`."""
        done = subprocess.run(words, input=text or "", capture_output=True, text=True, check=False,
                              env=clean_environment(**self.env), cwd=self.folder, timeout=600)
        self.assertEqual(done.returncode != 0, fails, f"{words}\n{done.stdout}{done.stderr}")
        return done.stderr if fails else done.stdout

    def render(self, values, release="leat"):
        text = self.command("helm", "template", release, CHART, "-f", "-", text=json.dumps(values))
        return [o for o in yaml.safe_load_all(text) if o]

    def pod_template(self, values):
        return named(self.render(values), "StatefulSet")["leat"]["spec"]["template"]


class Templates(Helm):
    def test_lint_and_versions(self):
        for values in ({}, everything()):
            self.command("helm", "lint", "--strict", CHART, "-f", "-", text=json.dumps(values))
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        version = run(program("leatd"), "--version").split()[1]
        self.assertEqual((chart["version"], chart["appVersion"]), (version, version))

    def test_wrong_values_are_refused_by_name(self):
        user = "auth.adminSecret=a,auth.users[0].secret=s,auth.users[0].name="
        acl = f"{user}app,auth.users[0].acls[0].operations[0]="
        broker = "replicas=1,voters=1,external.brokers[0].host=a,external.brokers[0].port="
        for wrong, reason in {
            "replica=3": "replica", "replicas=0": "replicas", "replicas=three": "replicas",
            "voters=2": "voters", "replicas=1": "at least voters", "tls.secrets=a": "secrets",
            "tls.mode=on": "mode", "tls.issuerRef.kind=Issuer": "issuerRef",
            "tls.secret=a,tls.issuerRef.name=b": "not both", "storage.size=100": "size",
            "resources.limits.memory=64Mi": "memory", "resources.limits.memory=null": "memory",
            "resources.requests.cpu=0": "cpu", "rack.names={a,b}": "each of the 3",
            r"settings.retention\.mss=1d": "retention.mss", r"settings.node\.id=7": "node.id",
            r"settings.ssl\.key\.password=a": "ssl.key.password", "settings.shards=65": "shards",
            r"settings.metrics\.names=true": "metrics.names",
            "podSecurityContext.runAsUser=0": "runAsUser",
            "auth.users[0].name=a,auth.users[0].secret=s": "needs auth.adminSecret",
            f"{user}admin": "users/0/name", f"{user}o'hara": "users/0/name",
            f"{user}a,auth.users[0].password=b": "password",
            f"{acl}raed,auth.users[0].acls[0].resources[0]=t": "operations",
            f"{acl}read,auth.users[0].acls[0].resources[0]=group:it's": "resources",
            f"{broker}9094": "allowAnonymous", f"{broker}70000": "port",
        }.items():
            with self.subTest(wrong):
                self.assertIn(reason, self.command("helm", "template", CHART, "--set", wrong,
                                                   fails=True))

    def test_the_schema_lists_the_settings_of_leatd(self):
        schema = json.loads((CHART / "values.schema.json").read_text())
        listed = {name for name in schema["definitions"]["setting"]["enum"]
                  if not name.startswith("listener.")}
        known = re.findall(r"^(\w\S*) =", self.command(program("leatd"), "--dev", "--print-config"),
                           re.M)
        self.assertEqual(listed, set(known) - RESERVED)

    def test_an_existing_cluster_secret_makes_the_output_repeatable(self):
        values = {**everything(), "clusterSecret": "mine"}
        self.assertEqual(self.render(values), self.render(values))
        self.assertEqual(named(self.render(values), "Secret"), {})
        self.assertIn("mine", [volume.get("secret", {}).get("secretName")
                               for volume in self.pod_template(values)["spec"]["volumes"]])

    def test_leaderships_do_not_return_within_the_readiness_delay(self):
        key = "leader.balance.interval.ms"
        for values, expected in (({}, []), ({"readinessDelaySeconds": 3600}, ["1800000"]),
                                 ({"readinessDelaySeconds": 90, "settings": {key: "5m"}}, ["5m"])):
            args = self.pod_template(values)["spec"]["containers"][0]["args"]
            self.assertEqual([arg.split("=")[1] for arg in args if key in arg], expected)

    def test_addresses_and_racks_restart_the_pods_and_replicas_do_not(self):
        values = everything()
        before = self.pod_template(values)
        values["external"]["brokers"][0]["port"] = 9095
        self.assertNotEqual(self.pod_template(values), before)
        racks = {"rack": {"names": ["a", "b", "c", "d"]}}
        self.assertNotEqual(self.pod_template(racks)["metadata"], self.pod_template({})["metadata"])
        self.assertEqual(self.pod_template(racks), self.pod_template({**racks, "replicas": 4}))


def unpack_images(folder):
    """{image: its root}"""
    run(ROOT / "deploy/archive/build", "--build", build(), "--out", folder)
    image = run(ROOT / "deploy/image/build", next(folder.glob("leat-*.tar.gz"))).split()[0]
    container = Container(image, folder)
    tag = container.config["Labels"]["org.opencontainers.image.version"]
    if subprocess.run(["apt-get", "download", "-qq", "busybox-static"], cwd=folder, check=False,
                      capture_output=True, timeout=600).returncode:
        raise unittest.SkipTest("NOT RUN: busybox-static cannot be installed")
    run("dpkg-deb", "-x", next(folder.glob("busybox-static*.deb")), folder / "deb")
    shell = folder / "busybox"
    for name in ("bin", "proc", "dev", "etc"):
        (shell / name).mkdir(parents=True)
    next(folder.glob("deb/**/bin/busybox")).rename(shell / "bin/busybox")
    return {f"{example('Install')['image']['repository']}:{tag}": container.root,
            f"leat:{tag}": container.root, DEFAULTS["auth"]["shellImage"]: shell}


@unittest.skipUnless(PROGRAM.exists(), "NOT RUN: this build has no static program")
@unittest.skipUnless(may_isolate(), "NOT RUN: namespaces need root")
class Cluster(Helm):
    @classmethod
    def setUpClass(cls):
        programs()
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory("", "leat-test-")))
        cls.images = unpack_images(folder)
        isolate(folder / "hosts")
        cls.addClassCleanup(run, "umount", "/etc/hosts")
        cls.plane = ControlPlane(folder)
        cls.addClassCleanup(cls.plane.stop)
        cls.plane.start()
        cls.plane.serve_dns(GATEWAY)
        add_nodes(cls.plane)
        for verb in (["apply"], ["wait", "--for=condition=Established", "--timeout=5m"]):
            run(programs() / "kubectl", "--kubeconfig", cls.plane.kubeconfig("default"),
                "--cache-dir", folder / "cache", *verb, "-f",
                pathlib.Path(__file__).with_name("helm_crds.yaml"))

    def setUp(self):
        super().setUp()
        self.namespace = self._testMethodName.replace("_", "-")[5:45].strip("-")
        self.plane.call("POST", "/api/v1/namespaces", {"metadata": {
            "name": self.namespace,
            "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.env["KUBECONFIG"] = str(self.plane.kubeconfig(self.namespace))
        self.kubelet = Kubelet(self.plane, self.namespace, self.folder / "pods", self.images)
        self.addCleanup(self.stop_kubelet)
        until(lambda: self.kubelet.get("serviceaccounts/default"), 600, "a service account")
        (self.folder / "deploy").symlink_to(ROOT / "deploy")
        (self.folder / "bin").mkdir()
        (self.folder / "bin/kubectl").write_text(
            KUBECTL.format(kubectl=programs() / "kubectl", pods=self.kubelet.directory))
        (self.folder / "bin/kubectl").chmod(0o755)
        self.values = {**example("Install"), "minReadySeconds": 1, "readinessDelaySeconds": 0,
                       "resources": {"requests": {"cpu": "500m", "memory": "256Mi"},
                                     "limits": {"memory": "256Mi"}}}
        self.records = [str(n) for n in range(300)]
        self.password = "it's a $ecret # \"of\" the app"
        (self.folder / "app.password").write_text(self.password + "\n")

    def stop_kubelet(self):
        self.kubelet.stop()
        if self._failed():
            for log in sorted(self.kubelet.directory.glob("*.log")):
                print(f"---- {log.name} ----\n{log.read_text()[-5000:]}")
        self.assertEqual(self.kubelet.errors, [])

    def page(self, section, **variables):
        page = Page(self, PAGE, **self.env, **variables)
        page.blocks[:] = [block for block in page.blocks if block in SECTIONS[section]]
        return page

    def apply(self, **changes):
        """Edit values.yaml and run the page's command; what happened to the brokers meanwhile."""
        self.values.update(changes)
        (self.folder / "values.yaml").write_text(yaml.safe_dump(self.values))
        self.kubelet.events.clear()
        self.page("Install").run(600)
        until(lambda: len(self.brokers_running()) == self.values.get("replicas", 3), 120,
              "the number of pods")
        return [event for event in self.kubelet.events if re.match(r"leat-\d+ ", event)]

    def brokers_running(self):
        return self.kubelet.get("pods?labelSelector=app.kubernetes.io/component=broker")["items"]

    def upgrade(self, fails=False, **changes):
        """Without waiting, and without changing values.yaml."""
        return self.command("helm", "upgrade", "--install", "leat", CHART, "-f", "-",
                            text=json.dumps({**self.values, **changes}), fails=fails)

    def leat(self, words, text=None):
        return self.command("kubectl", "exec", "-i", "leat-1", "--", "leat", *words.split(),
                            text=text)

    def rows(self, words):
        return json.loads(self.leat(f"{words} -o json"))["items"]

    def setting(self, name):
        return self.rows(f"config get {name}")[0]["value"]

    def fill(self):
        self.leat("topic create orders -p 6")
        self.leat("produce orders", "\n".join(self.records) + "\n")

    def assert_intact(self, count):
        self.leat(f"cluster wait --count {count} --healthy --timeout 5m")
        self.assertEqual(len(self.rows("broker list")), count)
        self.assertCountEqual(self.leat("consume orders -O earliest -e").split(), self.records)

    def assert_rolled(self, events):
        self.assertEqual(events, [f"leat-{n} {what}" for n in (3, 2, 1)
                                  for what in ("stopping", "ready")])

    def voters(self):
        return [row["node"] for row in self.rows("broker list") if row["voter"]]

    def issue_certificate(self, secret, names):
        self.authority = Authority(self.directory)
        pair = self.authority.issue("leat", ",".join(f"DNS:{name}" for name in names))
        self.command("kubectl", "create", "secret", "generic", secret,
                     f"--from-file=tls.crt={pair.chain}", f"--from-file=tls.key={pair.key}",
                     f"--from-file=ca.crt={self.authority.chain}")

    def kcat(self, *words, **options):
        return self.command(
            "kcat", "-b", "leat-2.example.org:9094", "-X", "security.protocol=sasl_ssl",
            "-X", f"ssl.ca.location={self.authority.chain}", "-X", "sasl.mechanism=SCRAM-SHA-512",
            "-X", "sasl.username=app", "-X", f"sasl.password={self.password}", *words, **options)

    def test_the_api_server_accepts_every_variant(self):
        def dry_run(objects, **options):
            return self.command("kubectl", "create", "--dry-run=server", "--validate=strict",
                                "-f", "-", text=yaml.safe_dump_all(objects), **options)

        node_ports = {"type": "NodePort", "allowAnonymous": True,
                      "brokers": [{"host": "nodes", "port": 30090 + n} for n in range(5)]}
        variants = [self.render(values, release) for release, values in {
            "leat": {}, "all": everything(),
            "x" * 53: {**everything(), "replicas": 1, "voters": 1, "antiAffinity": "preferred"},
            "five": {"replicas": 5, "voters": 5, "external": node_ports, "podSecurityContext":
                     dict.fromkeys(["runAsUser", "runAsGroup", "fsGroup"])}}.items()]
        variants.append(list(yaml.safe_load_all((ROOT / "deploy/kubernetes.yaml").read_text())))
        for objects in variants:
            dry_run(objects)
            for owner in (o for o in objects if o["kind"] in ("StatefulSet", "Job")):
                pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"},
                       "spec": owner["spec"]["template"]["spec"]}
                pod["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
                dry_run([pod])
        del pod["spec"]["securityContext"]
        self.assertIn("violates PodSecurity", dry_run([pod], fails=True))

    def test_the_plain_manifest_forms_a_cluster(self):
        self.page("Without Helm").run(600)
        self.fill()
        self.assert_intact(3)

    def test_one_broker_becomes_three(self):
        settings = {"retention.bytes": 10_000_000_001, "min.cleanable.dirty.ratio": 0.25,
                    "ssl.principal.mapping.rules": "RULE:^CN=(a$$|b)$/$1 #$(POD)/"}
        self.apply(replicas=1, voters=1, settings=settings)
        for name, value in {**settings, "shards": 1, "memory.limit": "256MiB"}.items():
            self.assertEqual(self.setting(name), str(value))
        self.fill()
        secret = self.kubelet.get("secrets/leat-cluster")["data"]
        self.assertIn("raise replicas first", self.upgrade(fails=True, replicas=3, voters=3))
        self.command("helm", "uninstall", "leat", "--wait")
        until(lambda: not self.brokers_running(), 120, "the end of the pod")
        self.assertIn("earlier installation", self.upgrade(fails=True, replicas=3, voters=3))
        self.apply()
        self.assert_intact(1)

        self.assertCountEqual(self.apply(replicas=3), ["leat-2 ready", "leat-3 ready"])
        self.page("From one broker to three").run()
        self.assert_rolled(self.apply(voters=3))
        self.assertEqual(self.voters(), [1, 2, 3])
        self.assertEqual(self.kubelet.get("secrets/leat-cluster")["data"], secret)
        self.assertIn("cannot return to 1", self.upgrade(fails=True, voters=1))
        self.assert_intact(3)
        self.assertEqual({(len(row["in_sync"]), row["min_in_sync"])
                          for row in self.rows("partition list")}, {(3, 2)})

        self.kubelet.events.clear()
        self.page("Replace a volume", ID=1, OTHER=2, COUNT=3).run(600)
        until(lambda: "leat-1 ready" in self.kubelet.events, 300, "a ready broker 1")
        self.assert_intact(3)

    def test_one_broker_has_users_without_tls(self):
        self.page(SECURE).run()
        self.apply(replicas=1, voters=1, auth=example(SECURE)["auth"])
        self.assertEqual({row["user"] for row in self.rows("user list")}, {"admin", "app"})
        self.command("kubectl", "exec", "leat-1", "--", "leat", "-X", "security.protocol=plaintext",
                     "topic", "list", fails=True)

    def test_three_voters_become_five_and_three_again(self):
        self.apply(replicas=5)
        self.fill()
        for broker in (4, 5):
            self.leat(f"cluster quorum --add {broker}")
        self.apply(voters=5)
        self.assertEqual(self.voters(), [1, 2, 3, 4, 5])
        page = self.page("Remove a broker", ID=5)
        page.run()
        self.apply(voters=3)
        for broker in (5, 4):
            self.leat(f"cluster quorum --remove {broker}")
        self.apply(replicas=4)
        page.run()
        self.assertEqual(self.voters(), [1, 2, 3])
        self.assert_intact(4)

    def test_a_secure_cluster_serves_outside_clients_and_scales(self):
        self.page(SECURE).run()
        self.values.update(example(SECURE), serviceMonitor={"enabled": True})
        self.values["auth"]["users"][0]["acls"] += [
            {"operations": ["write", "create"], "resources": ["logs-*"], "host": "10.244.0.0/24"},
            {"operations": ["write"], "resources": ["logs-audit"], "deny": True}]
        self.values["external"]["brokers"].append({"host": "leat-4.example.org", "port": 9094})
        objects = self.render(self.values)
        wanted = named(objects, "Certificate")["leat"]["spec"]
        self.issue_certificate(wanted["secretName"], wanted["dnsNames"])
        self.apply()
        self.assertEqual(self.leat("cluster problems -o tsv --no-header"), "")
        self.assertEqual([row["rack"] for row in self.rows("broker list")],
                         ["zone-1", "zone-2", "zone-0"])
        self.leat(f"-b leat.{self.namespace}.svc:9092 topic create orders logs-audit other -p 6")
        self.kcat("-P", "-t", "orders", "-K:", text="".join(f"{r}:{r}\n" for r in self.records))
        self.kcat("-P", "-t", "logs-web", text="allowed\n")
        for topic in ("other", "logs-audit"):
            self.assertIn("authorization failed",
                          self.kcat("-P", "-t", topic, text="a\n", fails=True))
        self.check_monitoring_and_evictions(objects)
        stored = self.command("kubectl", "get", "all,configmaps", "-o", "json")
        stored += self.command("helm", "get", "all", "leat")
        self.assertNotIn((self.folder / "cluster/password").read_text().strip(), stored)
        self.assertNotIn("$ecret", stored)

        self.kubelet.call("PATCH", "secrets/app-password",
                          {"data": {"password": base64.b64encode(b"another").decode()}})
        self.assertEqual(self.apply(replicas=4), ["leat-4 ready"])
        self.assertIn("SASL authentication error", self.kcat("-L", fails=True))
        self.password = "another"
        self.page("Add a broker").run()
        self.assertIn(4, {n for row in self.rows("partition list") for n in row["replicas"]})
        self.assertEqual(self.voters(), [1, 2, 3])
        self.assertIn("broker 4 at leat-4.example.org:9094", self.kcat("-L"))
        self.assertCountEqual(self.kcat("-G", "billing", "-o", "beginning", "-e", "orders").split(),
                              self.records)

        page = self.page("Remove a broker", ID=4)
        page.run()
        self.assertEqual(self.apply(replicas=3), ["leat-4 stopping"])
        page.run()
        self.assert_intact(3)

    def check_monitoring_and_evictions(self, objects):
        monitor = named(objects, "ServiceMonitor")["leat"]["spec"]
        service, = (s for s in named(objects, "Service").values() if
                    monitor["selector"]["matchLabels"].items() <= s["metadata"]["labels"].items())
        endpoint, = monitor["endpoints"]
        port, = (p["port"] for p in service["spec"]["ports"] if p["name"] == endpoint["port"])
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://leat-1.example.org:{port}{endpoint['path']}", timeout=60) as page:
            self.assertIn("\nleat_ready 1\n", page.read().decode())
        budget = f"/apis/policy/v1/namespaces/{self.namespace}/poddisruptionbudgets/leat"
        until(lambda: {"expectedPods": 3, "disruptionsAllowed": 1}.items() <=
              self.plane.call("GET", budget)["status"].items(), 120, "one allowed eviction")

    def test_a_running_cluster_is_changed_and_secured(self):
        self.apply(rack={"names": ["a", "b", "c"]})
        self.assertEqual([row["rack"] for row in self.rows("broker list")], ["a", "b", "c"])
        self.fill()
        self.kubelet.events.clear()
        self.upgrade(settings={"retention.ms": "soon"})
        until(lambda: self.kubelet.events.count("leat-3 exited with 2") > 1, 120, "the refusal")
        self.assertEqual({event.split()[0] for event in self.kubelet.events}, {"leat-3"})
        self.assertIn("retention.ms", (self.kubelet.directory / "leat-3.log").read_text()[-500:])

        self.issue_certificate("mine", [f"*.leat.{self.namespace}.svc"])
        self.apply(settings={"retention.ms": "3d"}, tls={"secret": "mine", "mode": "optional"})
        self.assertEqual(self.setting("retention.ms"), "3d")
        self.assert_rolled(self.apply(tls={"secret": "mine", "mode": "required"}))
        self.page(SECURE).run()
        self.page("Secure a running cluster").run()
        self.assert_rolled(self.apply(auth=example(SECURE)["auth"]))
        self.assertEqual({row["user"] for row in self.rows("user list")}, {"admin", "app"})
        self.assertEqual((self.setting("tls"), self.setting("acl")), ("required", "enforce"))
        self.assert_intact(3)


if __name__ == "__main__":
    main()
