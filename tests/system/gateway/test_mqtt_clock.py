#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT sessions on a broker whose wall clock jumps by days."""
from leat_gateway import Api
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_preload import preload_fault
from leat_system import SystemTest, main, until


class ClockJumps(SystemTest):
    def setUp(self):
        super().setUp()
        env, self.ahead = preload_fault(self.directory, "FAULT_CLOCK")
        self.node = self.broker(args=SUBSCRIPTIONS, env=env)
        Api(self, self.node).create("mqtt")

    def wait_for_offline_sessions(self, count):
        until(lambda: self.node.metrics()["leat_mqtt_sessions_offline"] == count)

    def jump_forward(self):
        self.ahead.touch()
        until(lambda: self.node.events("clock_jumped"))

    def drop_device(self, will_delay_s):
        Device(self, self.node).open("d", keep=True, will=("w", "gone"),
                                     will_delay_s=will_delay_s).drop()
        self.wait_for_offline_sessions(1)

    def check_device_resumes(self):
        device = Device(self, self.node).open("d", keep=True)
        self.assertTrue(device.present)
        self.assertEqual(device.publish("w", b"back"), 0)
        self.assertEqual(Api(self, self.node).values("mqtt"), ["back"])

    def test_a_jump_forward_neither_ends_a_session_nor_makes_its_will_due(self):
        self.drop_device(600)
        self.jump_forward()
        self.check_device_resumes()

    def test_a_jump_forward_does_not_count_after_a_restart(self):
        self.drop_device(600)
        self.jump_forward()
        self.node.restart()
        self.wait_for_offline_sessions(1)
        self.check_device_resumes()

    def test_a_restart_with_an_earlier_clock_does_not_postpone_a_will_by_the_difference(self):
        self.jump_forward()
        self.drop_device(3)
        self.node.kill()
        self.ahead.unlink()
        self.node.start()
        until(lambda: Api(self, self.node).values("mqtt") == ["gone"])

    def test_a_jump_forward_keeps_the_session_that_fences_a_lost_connection(self):
        Device(self, self.node).open("d")
        self.node.kill()
        self.node.start()
        self.wait_for_offline_sessions(1)
        self.jump_forward()
        device = Device(self, self.node).open("d")
        self.wait_for_offline_sessions(0)
        device.leave()
        self.wait_for_offline_sessions(1)

    def test_the_time_in_which_the_broker_is_down_counts(self):
        self.drop_device(600)
        Device(self, self.node).open("lost")
        self.node.kill()
        self.node.start()
        self.wait_for_offline_sessions(2)
        self.node.kill()
        self.ahead.touch()
        self.node.start()
        until(lambda: Api(self, self.node).values("mqtt") == ["gone"])
        self.assertFalse(Device(self, self.node).open("d", keep=True).present)
        until(lambda: self.node.metrics()["leat_mqtt_sessions"] == 1)
        self.wait_for_offline_sessions(0)


if __name__ == "__main__":
    main()
