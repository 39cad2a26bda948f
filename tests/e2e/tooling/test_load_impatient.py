"""The impatient devices of dunlin-load, against a broker that the test plays packet by packet."""

import contextlib
import json
import socket
import subprocess
import time
from pathlib import Path

import pytest

from kit import wire
from kit.node import wait_until
from kit.slow import WAIT_S

pytestmark = pytest.mark.dunlin


class Device(contextlib.ExitStack):
    def start(self, *options):
        self.server = self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.server.settimeout(WAIT_S)
        target = f"--target=127.0.0.1:{self.server.getsockname()[1]}"
        command = [self.program, "driven", "--devices=1", "--client-id=d%n", target, *options]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self.process = self.enter_context(subprocess.Popen([*command, "--quiet"], **pipes))
        self.callback(self.process.kill)

    def instruct(self, line="counts"):
        print(line, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def attempt(self):
        """Reads the next connection's CONNECT."""
        link = self.enter_context(self.server.accept()[0])
        link.settimeout(WAIT_S)
        self.connect = link.recv(4096)
        return wire.Wire(version=5, sock=link)

    def accept(self):
        link = self.attempt()
        link.send(wire.packet("connack", 0, b"\0\0\0"))
        assert link.socket.recv(1) == b"\x82"  # SUBSCRIBE, which needs no response
        link.socket.recv(link.socket.recv(1)[0])
        return link


@pytest.fixture
def device(dunlin_bin):
    with Device() as device:
        device.program = Path(dunlin_bin).parent.parent / "load/dunlin-load"
        yield device


def test_without_a_connack_a_device_retries_after_the_delay(device):
    began = time.monotonic()
    device.start("--connect-timeout=0.1", "--retry-delay=1.5")
    device.attempt().expect_closed(WAIT_S)
    device.attempt()
    assert time.monotonic() - began > 1.6
    assert "--connect-timeout" in device.instruct()["last_error"]


def test_a_fixed_delay_does_not_back_off(device):
    device.start("--retry-delay=0.1")
    began = time.monotonic()
    for _ in range(20):
        device.attempt().close()
    assert time.monotonic() - began < WAIT_S / 2  # with back-off, about 45 s


def test_without_a_puback_a_device_leaves_its_will_and_repeats_the_report(device):
    device.start("--ack-timeout=0.3", "--will-topic=will/%c", "--keep-alive=0")
    link = device.accept()
    assert wire.text("will/d0") in device.connect
    began = time.monotonic()
    device.instruct("report 1")
    (report,) = link.expect_closed(WAIT_S)  # and no DISCONNECT
    (again,) = device.accept().expect_closed(WAIT_S)
    assert time.monotonic() - began > 0.6  # each connection has the whole timeout
    assert (report.dup, again.dup, again.pid) == (False, True, report.pid)
    assert device.instruct()["timeouts"] == 2


def test_without_a_pingresp_a_device_leaves(device):
    device.start("--ping-timeout=0.2", "--keep-alive=2")

    def times_out():  # on a busy machine, the keep-alive time can expire first
        with contextlib.suppress(AssertionError, OSError):
            device.accept().expect_closed(WAIT_S)
        return device.instruct()["timeouts"] > 0

    wait_until(times_out, what="a timeout")


@pytest.mark.parametrize("answers", [1, 3])
def test_a_broker_may_answer_each_retransmission_or_only_one(device, answers):
    device.start("--retransmit=0.1", "--keep-alive=0")
    link = device.accept()
    device.instruct("report 1")
    first, *copies = (link.expect("publish") for _ in range(3))
    assert {(p.dup, p.pid, p.payload) for p in copies} == {(True, first.pid, first.payload)}
    device.instruct("report 1")  # which the further PUBACKs must not acknowledge
    link.send(wire.ack("puback", first.pid) * answers)
    wait_until(lambda: device.instruct()["acknowledged"], what="the PUBACK")
    counts = device.instruct()
    assert (counts["acknowledged"], counts["unexpected"], counts["disconnects"]) == (1, 0, 0)
    assert counts["retransmissions"] >= 2
