"""A node of a cluster that is stopped gives its clients, sessions and wills to the others."""
import json
import subprocess
import time

import pytest

from kit.certificates import Authority
from kit.node import wait_until
from kit.slow import SLOW
from kit.workload import Workload

pytestmark = pytest.mark.dunlin
WILL = {"payload": b"offline", "qos": 1}


def test_only_the_wills_of_clients_that_stay_away_are_published(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    watcher = n2.client("watcher")
    watcher.subscribe("presence/#", 1)
    for name, clean in (("back", True), ("back-later", False), ("lost", True), ("lost-later", False)):
        n1.client(name, clean=clean, will={"topic": f"presence/{name}", **WILL})
    time.sleep(0.3 * SLOW)  # until the other nodes have been told
    n1.stop()
    n3.client("back", will={"topic": "presence/back", **WILL})
    n3.client("back-later", clean=False, will={"topic": "presence/back-later", **WILL})
    assert {watcher.take().topic for _ in range(2)} == {"presence/lost", "presence/lost-later"}
    watcher.expect_nothing(1)


def test_mqtt5_clients_hear_where_to_go_on(make_cluster):
    """At the node that started last. In a rolling restart it is not stopped again."""
    cluster = make_cluster(3, no_database=True)
    n1, n2, n3 = cluster.nodes
    for n in cluster.nodes:
        n.config["cluster"]["client_address"] = f"127.0.0.1:{n.port}"
        n.stop()
        n.start()
    for n, next_one in ((n1, n3), (n2, n1)):
        device = n.client(f"device-{n.port}", version=5)
        n.stop()
        told = device.expect("disconnect")
        assert (told.reason, told.props["server_reference"]) == (0x9C, f"127.0.0.1:{next_one.port}")
        n.start()


def test_a_rolling_restart_loses_nothing(make_cluster):
    nodes = make_cluster(3, no_database=True).nodes
    with Workload([node.port for node in nodes], seed=1) as load:
        for node in nodes:
            with load.history.fault("stop", node.port):
                node.stop()
                node.start()
        found = load.finish("disk", 20 * SLOW)
    assert not found, "\n".join(found)
    assert load.history.counts["deliveries_due"] > 100


def test_the_command_drain_waits_for_the_end(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    s = n1.client("s", clean=False)
    s.subscribe("a/b", 1)
    done = subprocess.run([n1.binary, "drain", "--url", f"http://127.0.0.1:{n1.http_port}"], timeout=60 * SLOW, capture_output=True,
                          text=True)
    assert done.returncode == 0 and "the other nodes have its sessions" in done.stdout.splitlines()[-1], (done.stdout, done.stderr)
    assert n1.process.wait(10 * SLOW) == 0
    assert "sessions_lost" not in n1.log()
    n2.client("p").publish_acked("a/b", "missed", 1)
    s = n2.client("s", clean=False)
    assert s.connack.session_present is True and s.take().payload == b"missed"


def test_new_certificates_of_the_cluster_are_used_without_a_restart(make_cluster, tmp_path):
    ca = Authority(tmp_path, "ca")
    pair = ca.server()
    n1, n2 = make_cluster(
        2,
        {
            "cluster": {
                "tls": {
                    "certificate": str(pair.certificate),
                    "key": str(pair.key),
                    "ca": str(ca.certificate),
                }
            }
        },
        no_database=True,
    ).nodes
    expires = "dunlin_tls_certificate_expires_seconds", (("listener", "cluster"),)
    before = n1.api.metrics()[expires]
    assert 29 < (before - time.time()) / 86400 < 31
    pair.replace(ca.server("renewed", days=60))
    wait_until(lambda: n1.api.metrics()[expires] > before + 86400, what=lambda: n1.log_tail())
    n1.await_log("certificates_reloaded listener=cluster")
    n2.stop()
    n2.start()  # awaits messages between the two
    status, text = n1.api.call("POST", "/api/v1/reload")
    assert status == 200 and "cluster.tls" in [c["key"] for c in json.loads(text)["changed"]]
