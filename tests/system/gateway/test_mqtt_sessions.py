#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT sessions, subscriptions and retained messages, packet by packet, on one broker."""
import concurrent.futures
import json
import pathlib
import struct
import time

from leat_backup import batch
from leat_gateway import ENVELOPES, MQTT, PUBACK, Api, field, packet
from leat_login import PASSWORD, USER, login, secured
from leat_mqtt import (NO_LOCAL, NO_RETAINED, PUBCOMP, PUBREC, PUBREL, RETAIN_AS_PUBLISHED,
                       RETAINED_IF_NEW, SUBSCRIPTIONS, Device, expiry, receive_maximum)
from leat_system import Peer, SystemTest, kafka_frame, main, until
from leat_transactions import Client, TransactionalProducer

CLOSED = (None, b"")


class MqttTest(SystemTest):
    settings = ()
    env = None

    def setUp(self):
        super().setUp()
        self.node = self.broker(args=[*SUBSCRIPTIONS, "--mqtt.rules", "commands/#=commands",
                                      *self.settings], env=self.env)

    @property
    def api(self):
        return Api(self, self.node)

    def device(self, client_id="", version=5, **options):
        return Device(self, self.node, version).open(client_id, **options)

    def publish(self, *messages, **options):
        device = self.device()
        for topic, payload in messages:
            self.assertEqual(device.publish(topic, payload, **options), 0)
        device.leave()

    def produce(self, topic, records):
        self.api.ok("POST", f"/v1/topics/{topic}/records", json.dumps(records), ENVELOPES)

    def metric(self, name):
        return self.node.metrics()[f"leat_mqtt_{name}"]


class Sessions(MqttTest):
    def test_a_session_is_present_until_a_clean_start_or_its_expiry(self):
        for version in 4, 5:
            for keep, present in (True, False), (True, True), (False, False), (True, False):
                device = self.device(f"d{version}", version, keep=keep)
                self.assertEqual(device.present, present)
                device.leave()
        self.device("d5", keep=True).leave(b"\0\5" + expiry(1))
        until(lambda: self.metric("sessions") == 1)
        self.assertFalse(self.device("d5", keep=True).present)

    def test_a_new_connection_ends_the_old_one_and_follows_its_will(self):
        old = self.device("d", will=("state", b"offline"))
        self.assertEqual(self.device("d").publish("state", b"online"), 0)
        self.assertEqual(old.reason(), 0x8E)
        self.assertEqual(self.api.values("mqtt"), ["offline", "online"])

    def test_devices_that_return_with_new_ids_before_their_keep_alive_expires_stay_online(self):
        old = [self.device(f"old{n}", will=(f"state/{n}", b"offline"), keep_alive=2)
               for n in range(8)]
        for n in range(8):
            self.device(f"new{n}", will=(f"state/{n}", b"offline")).publish(f"state/{n}", b"online")
        until(lambda: self.metric("wills_outdated_total") + self.metric("wills_total") == len(old))
        last = {record["key"]: record["value"] for record in self.api.records("mqtt")}
        self.assertEqual(list(last.values()), ["online"] * len(old))

    def test_a_delayed_will_is_dropped_if_the_session_goes_on_and_is_due_if_it_ends(self):
        def connect(payload, delay_s):
            return self.device("d", keep=True, will=("w", payload), will_delay_s=delay_s)

        watcher = self.device()
        watcher.subscribe("w")
        connect("dropped", 600).drop()
        connect("session ended", 600).drop()
        self.device("d").leave()
        connect("delay passed", 1).drop()
        self.assertEqual(watcher.payloads(2), [b"session ended", b"delay passed"])

    def test_wills_are_published_after_a_crash_and_wait_after_a_stop(self):
        self.api.create("mqtt")
        self.device("stopped", will=("w", b"stopped"))
        self.node.restart()
        self.device("stopped", will=("w", b"killed"))
        self.node.kill()
        self.node.start()
        until(lambda: self.api.values("mqtt"))
        self.assertEqual(self.api.values("mqtt"), ["killed"])

    def test_the_time_in_which_the_cluster_is_stopped_is_no_grace_time(self):
        self.api.create("mqtt")
        self.node.leat("config", "set", "mqtt.will.grace.ms=1s", check=True)
        self.device("d", will=("w", b"gone"))
        self.node.stop()
        time.sleep(1)
        started_ms = time.time() * 1000
        self.node.args = [*self.node.args, "--mqtt.will.grace.ms", "1h"]
        self.node.start()
        self.device("d").publish("a", b"back")
        self.assertEqual([record["value"] for record in self.api.records("mqtt")
                          if record["timestamp_ms"] >= started_ms], ["back"])

    def test_qos_2_is_stored_once_through_reconnects_and_a_crash(self):
        device = self.device("d", 4, keep=True)
        message = device.publish_packet("a", b"1", qos=2)
        for end in None, "drop", "kill":
            if end == "kill":
                self.node.kill()
                self.node.start()
            device = self.device("d", 4, keep=True) if end else device
            device.socket.sendall(message)
            device.expect(PUBREC, 1)
        device.acknowledge(PUBREL, 1)
        device.expect(PUBCOMP, 1)
        self.node.kill()
        self.node.start()
        self.device("d", 4, keep=True).publish_once("a", b"2")  # with the same packet id
        self.assertEqual(self.api.values("mqtt"), ["1", "2"])

    def test_clean_connections_in_turn_share_a_producer_id(self):
        for n in range(20):
            device = self.device("d")
            self.assertEqual(device.publish("a", b"%d" % n), 0)
            device.leave()
            until(lambda: not self.api.ok("GET", "/v1/mqtt/sessions")["sessions"])
        until(lambda: self.node.metrics()['leat_memory_bytes{part="producers"}'] == 400)

    def test_a_refused_qos_2_message_leaves_its_id_free(self):
        self.api.create("mqtt", config={"max.message.bytes": 1000})
        device = self.device("d", keep=True)
        self.assertEqual(device.exchange(device.publish_packet("a", b"x" * 1000, qos=2))[1][2],
                         0x83)
        self.assertEqual(device.publish("a", b"1"), 0)
        self.node.kill()
        self.node.start()
        self.device("d", keep=True).publish_once("a", b"2")
        self.assertEqual(self.api.values("mqtt"), ["1", "2"])


class Subscriptions(MqttTest):
    def test_filters_and_the_lower_qos_decide(self):
        self.publish(("a/b", b"before"))
        for version in 4, 5:
            device = self.device(version=version)
            self.assertEqual(device.subscribe("a/+", "+/c/#", "$x/y", qos=1), [1, 1, 1])
            self.assertEqual(device.subscribe("a/#", qos=2), [2])
            writer = self.device()
            for name in "b", "$y/c", "b/c", "$x/y":
                writer.publish(name, b"")
            writer.socket.sendall(writer.publish_packet("a", b"", qos=0))
            writer.publish_once("a/c", b"")
            self.assertEqual([(m.topic, m.qos) for m in (device.message() for _ in range(4))],
                             [("b/c", 1), ("$x/y", 1), ("a", 0), ("a/c", 2)])
            device.unsubscribe("a/#")
            self.publish(("a", b"no"), ("a/z", b"yes"))
            self.assertEqual(device.payloads(1), [b"yes"])

    def test_records_of_other_producers_arrive_by_their_key(self):
        device = self.device()
        device.subscribe("#", qos=1)
        self.api.create("commands", 3)
        producer = TransactionalProducer(self.enterContext(Client(self.node.address)), "x")
        producer.send("commands", (b"commands/7", b"aborted"))
        producer.abort()
        self.produce("commands", [
            {"key": "other/rule", "value": "no", "partition": 0},
            {"key": "commands/+", "value": "no", "partition": 0}, {"value": "no", "partition": 0},
            {"key": "commands/7", "value": "open", "partition": 0,
             "headers": [{"name": "by", "value": "me"}, {"name": "mqtt.qos", "value": "x"}]}])
        message = device.message()
        self.assertEqual((message.topic, message.payload, message.qos, message.properties),
                         ("commands/7", b"open", 1, b"\x26" + field("by") + field("me")))
        self.api.ok("DELETE", "/v1/topics/commands")
        self.publish(("commands/7", b"new topic"))
        self.assertEqual(device.payloads(1), [b"new topic"])

    def test_options_and_properties_of_version_5(self):
        device = self.device("d")
        device.subscribe("own", options=NO_LOCAL)
        device.subscribe("p", options=RETAIN_AS_PUBLISHED, properties=b"\x0b\x07")
        self.assertEqual(device.subscribe("$share/g/p"), [0x9E])
        device.publish("own", b"no")
        properties = (b"\1\1\3" + field("text/csv") + b"\x08" + field("r")
                      + b"\x09" + field(b"\xff")
                      + b"\x26" + field("mqtt.will") + field("true"))
        self.publish(("p", b"1"), retain=True, properties=properties)
        message = device.message()
        self.assertEqual((message.retain, message.properties), (True, properties + b"\x0b\x07"))
        self.assertNotIn("mqtt.will", [h["name"] for h in self.api.records("mqtt")[-1]["headers"]])

    def test_a_returning_client_gets_what_it_missed_once_and_in_order(self):
        self.api.create("mqtt", 4)
        device = self.device("d", keep=True)
        device.subscribe("a/#", qos=1)
        device.leave()
        self.publish(("a/0", b"lost"), qos=1, properties=b"\2\0\0\0\0")  # it has expired
        self.produce("mqtt", [{"key": f"{'ab'[n % 2]}/{n % 6}", "value": str(n)}
                              for n in range(24000)])
        self.node.restart()
        device = self.device("d", keep=True)
        device.socket.sendall(packet(0x82, b"\0\1\0" + field("b/#") + b"\1"))  # not for the backlog
        found = {}
        while sum(map(len, found.values())) < 12000:
            if device.input.peek(1)[0] >> 4 == 9:
                device.receive()
            message = device.message()
            found.setdefault(message.topic, []).append(int(message.payload))
        self.assertEqual(found, {f"a/{n}": list(range(n, 24000, 6)) for n in (0, 2, 4)})

    def test_unacknowledged_messages_come_again_with_their_ids(self):
        device = self.device("d", keep=True, properties=receive_maximum(3))
        device.subscribe("a", qos=2)
        writer = self.device()
        writer.publish("a", b"1")
        for payload in b"2", b"3", b"4":
            writer.publish_once("a", payload)
        first = [device.message(acknowledge=False) for _ in range(3)]
        device.acknowledge(PUBREC, first[1].packet_id)
        device.expect(PUBREL, first[1].packet_id)
        device.ping()
        self.node.kill()
        self.node.start()
        device = self.device("d", keep=True, properties=receive_maximum(3))
        device.expect(PUBREL, first[1].packet_id)
        again = [device.message(acknowledge=False) for _ in range(2)]
        self.assertEqual([(m.payload, m.packet_id, m.duplicate) for m in again],
                         [(m.payload, m.packet_id, True) for m in (first[0], first[2])])
        device.acknowledge(PUBACK, first[0].packet_id)
        self.assertEqual(device.message(acknowledge=False).payload, b"4")

    def test_a_slow_client_delays_no_other_and_misses_nothing(self):
        slow, fast = self.device(), self.device()
        slow.subscribe("a", qos=1)
        fast.subscribe("a")
        values = [f"{n:0999}" for n in range(5000)]
        self.produce("mqtt", [{"key": "a", "value": value} for value in values])
        for device in fast, slow:
            self.assertEqual(device.payloads(5000), [value.encode() for value in values])

    def test_deleted_and_too_large_messages_are_counted(self):
        device = self.device("d", keep=True)
        device.subscribe("a", qos=1)
        device.leave()
        self.publish(("a", b"1"), ("a", b"2"))
        self.node.leat("topic", "trim", "mqtt", "--before", "latest", "-y", check=True)
        self.publish(("a", b"x" * 100), ("a", b"3"))
        device = self.device("d", keep=True, properties=b"\x27\0\0\0\x40")
        self.assertEqual((device.payloads(1), self.metric("skipped_total")), ([b"3"], 3))

    def test_limits_of_filters(self):
        device = self.device()
        self.assertEqual(device.subscribe("x" * 1024, "x" * 1025, "/" * 63, "/" * 64),
                         [0, 0x8F, 0, 0x8F])
        self.assertEqual(device.subscribe(*map(str, range(4095)))[-2:], [0, 0x97])
        self.assertEqual(self.device().subscribe(*(f"{n:01024}" for n in range(257)))[-2:],
                         [0, 0x97])
        self.assertEqual(self.device().subscribe(*(f"{n}" + "/" * 49 for n in range(401)))[-2:],
                         [0, 0x97])

    def test_a_session_spans_at_most_10000_partitions(self):
        for topic in "mqtt", "commands":
            self.api.create(topic, 5001)
        self.assertEqual(self.device().subscribe("a", "commands/a"), [0, 0x97])

    def restart(self, *args):
        self.node.stop()
        self.node.args = list(args)
        self.node.start()

    def test_a_filter_that_the_settings_forbid_delivers_nothing_and_keeps_its_backlog(self):
        device = self.device("d", keep=True)
        device.subscribe("a", qos=1)
        device.leave()
        self.publish(("a", b"1"))
        for args, code in (MQTT, 0x83), ([*SUBSCRIPTIONS, "--mqtt.acl", "read=b"], 0x87):
            self.restart(*args)
            device = self.device("d", keep=True)
            self.assertEqual((device.present, device.subscribe("a")), (True, [code]))
            self.node.event("mqtt.filter_suspended")
            device.ping()
            device.leave()
        self.restart(*SUBSCRIPTIONS)
        self.assertEqual(self.device("d", keep=True).payloads(1), [b"1"])

    def test_after_a_change_of_the_rules_a_session_gets_what_came_since_it_left(self):
        self.produce("other", [{"key": "a", "value": "old", "timestamp_ms": 1}])
        device = self.device("d", keep=True)
        device.subscribe("a", qos=1)
        device.leave()
        self.restart(*SUBSCRIPTIONS, "--mqtt.rules", "a=other")
        self.publish(("a", b"new"))
        self.restart(*SUBSCRIPTIONS, "--mqtt.rules", "a=other", "--mqtt.acl", "read=b")
        self.device("d", keep=True).leave()
        self.restart(*SUBSCRIPTIONS, "--mqtt.rules", "a=other")
        self.assertEqual(self.device("d", keep=True).payloads(1), [b"new"])

    def test_a_suspended_filter_does_not_move_the_start_of_another(self):
        device = self.device("d", keep=True)
        device.subscribe("a", qos=1)
        device.subscribe("b", qos=1)
        device.leave()
        acl = "--mqtt.acl", "read=a,write=#"
        self.restart(*SUBSCRIPTIONS, *acl, "--mqtt.rules", "b=other")
        self.publish(("a", b"1"))
        device = self.device("d", keep=True)
        self.assertEqual(device.payloads(1), [b"1"])
        device.leave()
        self.restart(*SUBSCRIPTIONS, *acl, "--mqtt.rules", "b=other,a=third")
        self.device("d", keep=True).leave()
        self.restart(*SUBSCRIPTIONS, *acl, "--mqtt.rules", "b=other")
        self.publish(("a", b"2"))
        self.assertEqual(self.device("d", keep=True).payloads(1), [b"2"])

    def test_a_restored_topic_is_not_delivered_again_and_a_new_one_is(self):
        def leat(*args):
            done = self.node.leat(*args)
            self.assertEqual(done.returncode, 0, done.stderr)

        away, here, slow = (self.device(name, keep=True, properties=receive_maximum(1))
                            for name in ("away", "here", "slow"))
        for device in away, here, slow:
            device.subscribe("a", qos=1)
        self.publish(("a", b"1"), ("a", b"2"))
        self.assertEqual(away.payloads(2), [b"1", b"2"])
        away.leave()
        self.produce("mqtt", [{"key": "a", "value": "3",
                               "timestamp_ms": int(time.time() + 600) * 1000}])
        self.assertEqual(here.payloads(3), [b"1", b"2", b"3"])
        slow.message(False)
        backup = f"{self.directory}/backup"
        leat("backup", "-f", backup)
        leat("topic", "delete", "mqtt", "-y")
        self.device("away", keep=True).leave()
        slow.leave()
        new = self.device()
        new.subscribe("a")
        leat("restore", "-f", backup, "-y")
        self.produce("mqtt", [{"key": "a", "value": "4", "timestamp_ms": 1}])
        away, slow = (self.device(name, keep=True) for name in ("away", "slow"))
        self.assertEqual([device.payloads(1) for device in (away, here, slow, new)], [[b"4"]] * 4)
        new.subscribe("k0")
        copy = batch(0, [0], 1, epoch=-2)  # as a tool would send it that copies whole batches
        head = struct.pack(">hhiih4siii", -1, -1, 5000, 1, 4, b"mqtt", 1, 0, len(copy))
        with Peer(self.node, greet=False) as kafka:
            kafka.send(kafka_frame(0, 3, head + copy))
            self.assertEqual(new.payloads(1), [b"v0"])
        away.leave()
        leat("topic", "delete", "mqtt", "-y")
        self.produce("mqtt", [{"key": "a", "value": "5",
                               "timestamp_ms": int(time.time() - 60) * 1000}])
        self.assertEqual((self.device("away", keep=True).payloads(1), here.payloads(1)),
                         ([b"5"], [b"5"]))


class Shards(MqttTest):
    settings = ("--shards", "4")

    def test_a_client_that_disconnects_and_returns_at_once_causes_no_will(self):
        self.api.create("mqtt", 1)
        for _ in range(100):
            device = self.device("d", will=("a", b"will"))
            device.socket.sendall(packet(0xC0) * 100 + packet(0xE0))
            device.drop()
        self.device("d").publish("a", b"last")
        self.assertEqual(self.api.values("mqtt"), ["last"])

    def test_a_connection_stays_on_the_shard_that_has_its_session(self):
        self.api.create("mqtt", 1)
        devices = [self.device(f"d{n}", keep=True) for n in range(4)]
        for n, device in enumerate(devices):
            device.subscribe(f"to/{n}", qos=1)
        for number in range(20):
            for n, device in enumerate(devices):
                self.assertEqual(device.publish(f"to/{(n + 1) % 4}", b"%d" % number), 0)
                self.assertEqual(devices[(n + 1) % 4].payloads(1), [b"%d" % number])
        self.assertEqual(self.node.metrics()["leat_connections_moved_total"], 0)


class Retained(MqttTest):
    def test_the_newest_of_each_name_outlives_its_record_and_a_restart(self):
        self.publish(("a/1", b"old"), ("a/1", b"new"), ("a/2", b"gone"), ("a/2", b""),
                     ("a", b"top"),
                     ("ab", b"other"), retain=True)
        self.publish(("a/1", b"not retained"))
        self.device().subscribe("x")
        self.node.leat("topic", "trim", "mqtt", "--before", "latest", "-y", check=True)
        self.node.restart()
        device = self.device()
        device.subscribe("a/#", qos=2)
        self.assertEqual([(m.payload, m.qos, m.retain)
                          for m in (device.message(), device.message())],
                         [(b"top", 1, True), (b"new", 1, True)])
        device.subscribe("a/#", options=RETAINED_IF_NEW)
        device.subscribe("ab", options=NO_RETAINED)
        self.publish(("a", b"live"), retain=True)
        message = device.message()
        self.assertEqual((message.payload, message.retain), (b"live", False))
        device.subscribe("a")
        self.assertEqual(device.payloads(1), [b"live"])

    def test_a_large_unacknowledged_one_is_read_again_unless_it_was_replaced(self):
        large = b"x" * 5000
        self.publish(("a", large), ("b", large), ("c", b"small"), retain=True)
        device = self.device("d", keep=True)
        device.subscribe("+", qos=1)
        first = [device.message(False) for _ in range(3)]
        device.leave()
        self.publish(("b", b"new"), retain=True)
        watcher = self.device()
        watcher.subscribe("b")  # PUBACK does not wait for the replacement; SUBSCRIBE does
        self.assertEqual(watcher.payloads(1), [b"new"])
        device = self.device("d", keep=True)
        again = [device.message() for _ in range(3)]
        self.assertEqual([(m.payload, m.duplicate) for m in again],
                         [(large, True), (b"small", True), (b"new", False)])
        self.assertEqual(again[0].packet_id, first[0].packet_id)

    def test_many_come_in_pages_before_newer_messages(self):
        self.device().subscribe("x")
        names = [f"n/{n:05}" for n in range(20000)]
        self.produce("mqtt", [{"key": name, "value": "1",
                               "headers": [{"name": "mqtt.retain", "value": "true"}]}
                              for name in names])
        device = self.device()
        device.subscribe("+/19999", qos=1)
        self.assertEqual(device.message().topic, names[-1])
        device.subscribe("n/#", qos=1)
        self.publish((names[-1], b"2"), retain=True)
        self.assertEqual([device.message().topic for _ in names[:-1]], names[:-1])
        while device.message().payload != b"2":
            pass


class Limits(MqttTest):
    settings = ("--mqtt.retained.bytes.max", "2000", "--mqtt.sessions.max", "16",
                "--mqtt.session.expiry.max.ms", "1m", "--mqtt.packet.bytes.max", "2M")

    def test_retained_messages(self):
        device = self.device()
        self.assertEqual(device.publish("a", b"x" * 1500, retain=True), 0)
        self.device().subscribe("x")
        self.assertEqual([device.publish(name, b"x" * 1000, retain=True) for name in "ba"],
                         [0, 0])
        until(lambda: self.metric("retained_dropped_total") == 1)
        until(lambda: self.metric("retained_messages") == 1)
        self.assertIn(b"1 MiB", device.exchange(
            device.publish_packet("a", b"x" * (2**20 + 1), retain=True))[1])
        for n in range(9):  # other producers are not refused
            self.produce("mqtt", [{"key": f"other/{n}", "value": "x" * 10**6,
                                   "headers": [{"name": "mqtt.retain", "value": "true"}]}])
        until(lambda: self.metric("retained_dropped_total") == 2)

    def test_a_session_that_holds_nothing_makes_room(self):
        for n in range(100):
            until(lambda n=n: (device := Device(self, self.node)).try_open(f"d{n}", keep=True) == 0
                  and not device.leave())

    def connect_burst(self, first=()):
        """Those of `first` and 200 new devices that are accepted, by name."""
        names = [*first, *(f"new{len(first)}-{n}" for n in range(200))]
        burst = {name: Device(self, self.node) for name in names}
        for name, device in burst.items():
            device.socket.sendall(device.connect_packet(name, properties=expiry(60)))
        return {name: device for name, device in burst.items() if device.receive()[1][1] == 0}

    def test_sessions_that_are_being_stored_or_resumed_count_against_the_limit(self):
        accepted = self.connect_burst()
        self.assertEqual(len(accepted), 16)
        for device in accepted.values():
            device.leave()
        until(lambda: self.metric("sessions_offline") == 16)
        self.assertEqual(len(self.connect_burst(accepted)), 16)

    def test_an_evicted_session_makes_room_for_one_and_still_fences_its_lost_connection(self):
        for n in range(200):
            Device(self, self.node).try_open(f"d{n}", keep=True)
        self.node.kill()
        self.node.start()
        until(lambda: self.metric("sessions_offline") == 16)
        self.assertEqual(len(self.connect_burst()), 16)
        until(lambda: self.metric("sessions") == 32)

    def test_sessions(self):
        _, body = Device(self, self.node).exchange(
            Device(self, self.node).connect_packet("first", properties=expiry(3600)))
        self.assertIn(expiry(60), body)
        codes = [Device(self, self.node).try_connect(client_id=f"d{n}", properties=expiry(60))
                 for n in range(40)]
        self.assertEqual(set(codes), {0, 0x97})
        self.assertLessEqual(codes.count(0), 15)
        self.device("clean")


class ManySessions(MqttTest):
    settings = ("--mqtt.sessions.max", "1600")

    def visit(self, name, *filters):
        device = Device(self, self.node)
        with device.socket, device.input:
            if device.try_open(name, keep=True) != 0:
                return False
            if filters:
                device.subscribe(*filters)
            device.leave()
        return True

    def test_an_empty_session_is_evicted_behind_more_than_64_with_filters(self):
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            self.assertTrue(all(pool.map(lambda n: self.visit(f"subscriber{n}", "x"), range(1100))))
            list(pool.map(lambda n: until(lambda: self.visit(f"publisher{n}")), range(600)))


class Quotas(MqttTest):
    def test_a_new_connection_waits_for_the_debt_of_the_one_before(self):
        self.publish(("a", b"x" * 500_000), retain=True)
        self.node.leat("quota", "set", "--user", "*", "consumer_byte_rate=100", check=True)

        def is_served():
            before = self.metric("delivered_total")
            device = self.device("d")
            device.subscribe("a")
            time.sleep(0.5)
            return self.metric("delivered_total") > before

        first = self.device("d")
        first.subscribe("a")
        first.message()
        until(lambda: not is_served())


class Permissions(SystemTest):
    def test_a_device_is_confined_to_its_topics_and_its_session(self):
        node = self.broker(args=[
            *SUBSCRIPTIONS, *secured(pathlib.Path(self.directory)), "--login.plain.without.tls",
            "true", "--acl", "enforce", "--super.users", f"User:{USER}", "--mqtt.rules",
            "commands/#=commands", "--mqtt.acl",
            "write=data/%u/%c, read=commands/%c/#, bob:read=all"])

        def leat(line, **options):
            node.leat(*line.split(), *login(USER, PASSWORD), check=True, **options)

        def connect(client_id, user="bob", **options):
            return Device(self, node).open(client_id, user=user, password=PASSWORD, **options)

        leat("user add bob", input=PASSWORD)
        leat("topic create mqtt")
        leat("acl add bob write topic:mqtt")
        bob = connect("d1", keep=True)
        self.assertEqual([bob.publish(name, b"") for name in ("data/bob/d1", "data/bob/d2")],
                         [0, 0x87])
        self.assertEqual(bob.subscribe("commands/d1/x"), [0x87])
        leat("acl add bob read topic:commands")
        self.assertEqual(bob.subscribe("commands/d1/+", "commands/+/x", "#", "all", qos=1),
                         [1, 0x87, 0x87, 0x87])
        self.assertEqual(connect("+").subscribe("commands/+/x"), [0x87])
        self.assertEqual(
            Device(self, node).try_connect(user="bob", password=PASSWORD, will=("w", b"")), 0x87)
        self.assertFalse(connect("d1", USER, keep=True).present)
        connect("admin", USER).publish("commands/d1/x", b"go")
        self.assertEqual(bob.payloads(1), [b"go"])
        leat("acl remove bob read topic:commands -y")
        self.assertEqual((bob.reason(), bob.receive()), (0x87, CLOSED))
        connect("admin", USER).publish("commands/d1/x", b"later")
        bob = connect("d1", keep=True)
        self.assertEqual(bob.subscribe("commands/d1/+", qos=1), [0x87])
        bob.ping()
        leat("acl add bob read topic:commands")
        self.assertEqual(bob.payloads(1), [b"later"])
        leat("acl remove bob read topic:commands -y")
        answer = bob.exchange(packet(0x82, b"\0\1\0" + field("commands/d1/y") + b"\1"))
        self.assertIn(0x87, (answer[1][0], answer[1][-1]))  # of DISCONNECT, or of SUBACK

    def test_operators_can_tell_the_sessions_of_one_client_id_apart(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--listener.mqtt.login", "PLAIN",
                                 "--listener.mqtt.login.plain.without.tls", "true",
                                 "--listener.http.login", ""])
        api = Api(self, node)

        def page(query):
            found = api.ok("GET", f"/v1/mqtt/sessions?{query}")
            return [f"{s['client_id']} {s['principal']}" for s in found["sessions"]], found["next"]

        def users(*words):
            output = node.leat("mqtt", *words, "-o", "json", check=True).stdout
            return [item["user"] for item in json.loads(output)["items"]]

        for user in "cy", "al", "bo":
            node.leat("user", "add", user, input=PASSWORD, check=True)
        for client_id, user in ("a", "al"), ("b", "cy"), ("b", "al"), ("b", "bo"), ("c", "al"):
            Device(self, node).open(client_id, user=user, password=PASSWORD, keep=True).leave()
        self.assertEqual(page("limit=2"), (["a User:al"], "a"))
        self.assertEqual(page("limit=1&after=a"), (["b User:cy", "b User:al", "b User:bo"], "b"))
        self.assertEqual(users("list"), ["al", "al", "bo", "cy", "al"])
        self.assertEqual(users("describe", "b") + users("describe", "b", "--user", "bo"),
                         ["cy", "bo"])
        self.assertEqual(api.ok("GET", "/v1/mqtt/sessions/b?principal=User:al")["principal"],
                         "User:al")
        self.assertIn("--user", node.leat("mqtt", "delete", "b", "-y").stderr)
        api.ok("DELETE", "/v1/mqtt/sessions/b?principal=User:al")
        node.leat("mqtt", "delete", "b", "--user", "bo", "-y", check=True)
        self.assertEqual(users("list", "b"), ["cy"])


if __name__ == "__main__":
    main()
