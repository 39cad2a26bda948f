"""Mosquitto as a bridge: it joins its own clients with those of the node, in both directions."""

import pytest

from kit.node import Process, free_ports, wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


@pytest.fixture
def bridge(broker, tmp_path):
    """The port of a Mosquitto that passes on plant/#."""
    (port,) = free_ports(1)
    file = tmp_path / "mosquitto.conf"
    file.write_text(
        f"listener {port} 127.0.0.1\nallow_anonymous true\n"
        f"connection dunlin\naddress 127.0.0.1:{broker.port}\n"
        "remote_clientid site\ntopic plant/# both 1\n"
    )
    mosquitto = Process(tmp_path, "mosquitto")
    mosquitto.launch(["mosquitto", "-v", "-c", str(file)])
    wait_until(lambda: "Received SUBACK" in mosquitto.log(), what=mosquitto.log_tail)
    yield port
    mosquitto.terminate()


def test_a_bridge_gets_no_message_back_and_keeps_the_retain_flag(broker, bridge):
    here, there = Wire.open(broker.port, "here", 5), Wire.open(bridge, "there", 5)
    here.subscribe("plant/#", 1)
    there.subscribe("plant/#", 1)
    there.publish("plant/one/there", "1")
    assert here.take().payload == b"1"
    here.publish("plant/one/here", "2", retain=True)
    assert [there.take().payload for _ in range(2)] == [b"1", b"2"], (
        "what came back would be the second"
    )
    late = Wire.open(bridge, "late", 5)
    late.subscribe("plant/#", 1)
    kept = late.take()
    assert (kept.payload, kept.retain) == (b"2", True)
