#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An MQTT packet may take longer than the 30 s of other requests, unless its memory is needed."""
import concurrent.futures
import contextlib
import time

from test_mqtt_transport import TransportTest

from leat_gateway import PUBACK
from leat_system import main

MIB = 1 << 20


class SlowLinks(TransportTest):
    settings = ("--shards", "1", "--memory.limit", "64MiB", "--mqtt.packet.bytes.max", "16MiB",
                "--max.message.bytes", "16MiB")

    def test_a_packet_takes_longer_than_the_keep_alive_while_its_bytes_arrive(self):
        devices = [make(keep_alive=10) for make in (self.device, self.web_device)]
        data = devices[0].publish_packet("camera", b"x" * 100_000)
        for at in range(0, len(data), 2500):
            for device in devices:
                device.socket.sendall(data[at:at + 2500])
            time.sleep(1)
        self.assertEqual([device.receive()[0] for device in devices], [PUBACK] * 2)

    def assert_makes_way(self, slow, bytes_per_step):
        data, sent = slow.publish_packet("a", b"x" * 6 * MIB), MIB
        slow.socket.sendall(data[:sent])
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            def publish():
                while "stopped in a large request" not in self.node.log():
                    with contextlib.suppress(ConnectionError):
                        self.device().publish("a", b"x" * 6 * MIB)
                    self.assertLess(sent, len(data) - MIB)
                return self.device().publish("a", b"x" * 6 * MIB)

            other = pool.submit(publish)
            while not concurrent.futures.wait([other], 0.1).done:
                with contextlib.suppress(ConnectionError):
                    slow.socket.sendall(data[sent:sent + bytes_per_step])
                sent += bytes_per_step
            self.assertEqual(other.result(), 0)
        self.assert_logged("stopped in a large request", "slow")

    def test_a_stalled_packet_is_closed_when_others_wait(self):
        self.assert_makes_way(self.web_device("slow", keep_alive=600), 0)

    def test_a_late_packet_is_closed_when_others_wait(self):
        self.assert_makes_way(self.device("slow", keep_alive=600), 1000)


if __name__ == "__main__":
    main()
