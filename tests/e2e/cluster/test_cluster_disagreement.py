"""Nodes report that they differ, or have no link."""

import ipaddress
import socket
import subprocess

import pytest

from kit.deployment import both_clusters
from kit.node import await_equal, free_ports, wait_until
from kit.operator import dunlin, reload, rewrite
from kit.postgresql_nodes import get, member, troubles
from kit.stranger import ADDRESS, INCARNATION, NAME, REFUSAL, STARTED, Stranger, encode, frame

pytestmark = pytest.mark.dunlin


def rule(name, *topics):
    return {"id": name, "type": "outbound", "connector": "hook", "topics": topics, "paused": True}


def groups(*entries):
    return {"shared_groups": [{"group": name, "filters": filters} for name, *filters in entries]}


def differences(node):
    (other,) = get(node, "cluster")["others"]
    return other["otherRules"], other["otherGroups"]


@both_clusters
def test_a_node_with_other_rules_is_named(deploy):
    hook = {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{free_ports(1)[0]}/"}}
    n1, n2 = deploy({"connectors": [hook], "rules": [rule("a", "x", "y"), rule("b", "z")]})

    def change(*rules):
        rewrite(n2, rules=list(rules))
        assert reload(n2)[0] == 200

    change(rule("a", "x", "y"))
    wait_until(lambda: "n2 has different rules" in troubles(n1), what="a trouble")
    assert "n2 has different rules" in dunlin(n1, "cluster", "status")[1]
    change(rule("b", "z"), rule("a", "y", "x") | {"format": "message"})
    await_equal(lambda: differences(n1), (False, False))
    change(rule("a", "x"), rule("b", "z"))
    await_equal(lambda: differences(n1), (True, False))


def test_a_node_with_other_groups_is_named(database, make_cluster):
    n1, n2 = make_cluster(2, database.config() | {"topics": groups(("a", "x"), ("b", "y"))}).nodes
    rewrite(n2, topics=groups(("a", "y"), ("b", "x")))
    assert reload(n2)[0] == 200
    wait_until(lambda: "n2 has different groups" in troubles(n1), what="a trouble")
    assert "n2 has different groups" in dunlin(n1, "cluster", "status")[1]
    rewrite(n2, topics=groups(("b", "y"), ("a", "x")))
    assert reload(n2)[0] == 200
    await_equal(lambda: differences(n1), (False, False))


def test_nodes_without_a_link_report_each_other(database, make_node):
    def unlinked(node):
        return node.api.metrics()["dunlin_cluster_nodes_unlinked", ()]

    a, b = (
        member(make_node, name, database.config(), advertise=f"127.0.0.1:{port}")
        for name, port in zip("ab", free_ports(2), strict=True)
    )
    for node, other in (a, "b"), (b, "a"):
        node.await_ready()
        text = f"{other} uses the database, but has no link to this node"
        wait_until(lambda n=node, t=text: t in troubles(n), what=text)
        assert text in dunlin(node, "cluster", "status")[1]
        assert unlinked(node) == 1 and node.api.ready()
    b.stop()
    await_equal(lambda: unlinked(a), 0)


def test_a_node_beside_its_database_registers_no_loopback_address(database, make_node):
    own = subprocess.check_output(["hostname", "-I"], text=True).split()
    own = [ip for ip in own if not ipaddress.ip_address(ip).is_link_local]
    if not own:
        pytest.skip("this machine has only loopback")
    member(make_node, "a", database.config(), advertise="0.0.0.0:7946").await_ready()
    registered = wait_until(lambda: database.sql("SELECT address FROM dunlin.node"))
    assert registered.removesuffix(":7946").strip("[]") in own


def test_a_refusal_without_the_secret_ends_no_node(make_cluster):
    n1, n2 = make_cluster(2, {"cluster": {"secret": "s"}}, no_database=True).nodes
    n2.kill9()
    address = n2.config["cluster"]["listen"]
    later = encode({NAME: "n1", INCARNATION: STARTED + 10**9, ADDRESS: "127.0.0.1:9"})
    members, later_has_ended = 9, 13
    with socket.create_server(("127.0.0.1", int(address.rsplit(":", 1)[1]))) as port:
        port.settimeout(0.1)

        def has_refused_the_link():
            """n1 also asks there as at a seed, but only once after a refusal."""
            try:
                caller = Stranger(sock=port.accept()[0])
            except TimeoutError:
                return not n1.running()
            refusal = {REFUSAL: "no", members: later, later_has_ended: 1}
            caller.send(frame(caller.hello("n2", fields=refusal)))
            caller.receive()
            caller.close()
            return False

        wait_until(lambda: has_refused_the_link() or n1.log().count("refused_by_node") >= 2)
    assert n1.api.ready() and "node_too_early" not in n1.log()


def test_check_names_no_embedded_queue_for_a_cluster(database, make_node):
    node = member(make_node, "a", database.config()).await_ready()
    code, out, _ = dunlin(node, "check")
    assert code == 0 and "cluster: dunlin" in out and "queue:" not in out
