# SPDX-License-Identifier: Apache-2.0
"""Debian's Mosquitto on a loopback port, for the length of a test."""
import os
import pathlib
import shutil
import socket
import subprocess

from leat_system import free_port, until


def start_mosquitto(test, *settings):
    """Its address."""
    program = shutil.which("mosquitto", path=os.environ["PATH"] + ":/usr/sbin")
    if program is None:
        test.skipTest("NOT RUN: mosquitto is not installed")
    address = "127.0.0.1", free_port()
    config = pathlib.Path(test.directory) / f"mosquitto-{address[1]}.conf"
    config.write_text("\n".join([f"listener {address[1]} {address[0]}", "allow_anonymous true",
                                 "log_dest none", *settings, ""]))
    process = subprocess.Popen([program, "-c", config])
    test.addCleanup(process.wait)
    test.addCleanup(process.kill)

    def listens():
        test.assertIsNone(process.poll(), "Mosquitto has ended")
        with socket.socket() as peer:
            return peer.connect_ex(address) == 0

    until(listens)
    return address
