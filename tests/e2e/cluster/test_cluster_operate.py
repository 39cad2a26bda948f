"""What an operator sees and does at one node of a cluster about all of them."""
import json
import re
import subprocess

import pytest

from kit.certificates import Authority
from kit.node import free_ports, port_open, wait_until

pytestmark = pytest.mark.dunlin


def by_url(node, *arguments):
    """dunlin COMMAND ... against this node -> (exit code, standard output, standard error)"""
    done = subprocess.run([node.binary, *arguments, "--url", f"http://127.0.0.1:{node.http_port}"], timeout=60, capture_output=True,
                          text=True)
    return done.returncode, done.stdout, done.stderr


def others(node):
    status, text = node.api.get("/api/v1/cluster")
    assert status == 200, (status, text)
    return {n["name"]: n for n in json.loads(text)["others"]}


def test_a_node_on_all_interfaces_shows_the_address_where_it_found_itself(make_node):
    (port,) = free_ports(1)
    seed = f"127.0.0.1:{port}"
    cluster = {"listen": f"0.0.0.0:{port}", "seeds": [seed], "secret": "s" * 32}
    node = make_node({"cluster": cluster})
    wait_until(lambda: f" {seed} " in by_url(node, "cluster", "status")[1], what="its own host")


def test_the_status_shows_the_links_and_a_node_that_was_killed(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    n2.client("s").subscribe("a/b", 1)
    wait_until(lambda: others(n1)["n2"]["link"]["topics"] == 1 and others(n1)["n2"]["link"]["clients"] == 1, what="n1 knows it")
    wait_until(lambda: others(n3)["n2"]["link"]["topics"] == 1, what="n3 knows it")
    wait_until(lambda: all(n["link"]["roundTripMs"] > 0 for n in others(n1).values()), what="a ping was answered")
    code, out, err = by_url(n1, "cluster", "status")
    assert code == 0, err
    lines = out.splitlines()
    assert [line.split()[0] for line in lines] == ["node", "n1", "n2", "n3"], out
    assert "this node" in lines[1]
    assert re.search(r"alive for \d+ s +both ways +[\d.]+ ms", lines[2]), out
    metrics = n1.api.metrics()
    assert metrics["dunlin_cluster_nodes", (("standing", "alive"),)] == 3
    assert metrics["dunlin_peer_connected", (("node", "n3"),)] == 1

    n3.kill9()
    wait_until(lambda: others(n1)["n3"]["standing"] == "dead", what="n1 knows that n3 is dead")
    wait_until(lambda: re.search(r"^n3 .* none", by_url(n1, "cluster", "status")[1], re.M))
    out = by_url(n1, "cluster", "status")[1]
    assert re.search(r"^n3 .* dead for \d+ s +none", out, re.M), out
    assert "Hint: n3 is dead: " in out
    metrics = n1.api.metrics()
    assert metrics["dunlin_cluster_nodes", (("standing", "dead"),)] == 1
    assert metrics["dunlin_peer_connected", (("node", "n3"),)] == 0

    assert n1.api.call("DELETE", "/api/v1/cluster/nodes/n2")[0] == 409  # it runs
    code, out, err = by_url(n1, "cluster", "remove", "n3")
    assert code == 0 and out == "removed\n", err
    wait_until(lambda: others(n2)["n3"]["standing"] == "left", what="n2 hears of it")
    assert n1.api.metrics()["dunlin_cluster_nodes", (("standing", "dead"),)] == 0


def test_a_node_with_another_secret_serves_nobody_and_says_why(make_cluster):
    n1, stranger = make_cluster(2, {"cluster": {"secret": "s1"}}, no_database=True).nodes
    stranger.stop()
    stranger.config["cluster"]["secret"] = "s2"
    stranger.launch_only()
    refused = "the other nodes refuse this one"
    wait_until(lambda: port_open(stranger.http_port) and refused in stranger.api.get("/readyz")[1], what="n2 is refused")
    out = by_url(stranger, "cluster", "status")[1]
    assert f"the node at {n1.config['cluster']['listen']} does not accept this one: it has another cluster.secret" in out, out
    stranger.stop()


def test_a_node_with_another_tls_serves_nobody_and_says_why(make_cluster, tmp_path):
    n1, stranger = make_cluster(2, no_database=True).nodes
    stranger.stop()
    ca = Authority(tmp_path, "ca")
    pair = ca.server()
    stranger.config["cluster"]["tls"] = {"certificate": str(pair.certificate), "key": str(pair.key), "ca": str(ca.certificate)}
    stranger.launch_only()
    refused = "the other nodes refuse this one"
    wait_until(lambda: port_open(stranger.http_port) and refused in stranger.api.get("/readyz")[1], what=stranger.log_tail)
    out = by_url(stranger, "cluster", "status")[1]
    assert "is cluster.tls the same on both nodes?" in out, out
    stranger.stop()


def test_a_node_that_others_cannot_reach_serves_nobody_and_says_why(make_cluster):
    n1, lost = make_cluster(2, no_database=True).nodes
    lost.stop()
    before = len(n1.log())
    for key in ("listen", "advertise"):  # n1 may still be dialing the former address
        lost.config["cluster"][key] = f"127.0.0.1:{free_ports(1)[0]}"
    lost.launch_only()
    wait_until(lambda: "node_waits for=n1" in lost.log(), what=lost.log_tail)
    assert lost.api.get("/readyz")[0] == 503
    wait_until(lambda: "node_alive node=n2" in n1.log()[before:], what=n1.log_tail)
    news = n1.log()[before:]
    assert news.count("node_alive node=n2") == 1 and "node_dead" not in news, news
    lost.stop()


def test_a_node_alone_says_that_it_has_no_cluster(make_node):
    node = make_node()
    code, _, err = by_url(node, "cluster", "status")
    assert code == 1 and "not part of a cluster" in err, (code, err)
    assert not [name for name, _ in node.api.metrics() if name.startswith("dunlin_cluster")]


def test_a_client_is_shown_and_disconnected_from_any_node(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    c = n2.client("a/c")
    wait_until(lambda: by_url(n1, "clients", "show", "a/c")[0] == 0, what="n1 knows where it is")
    shown = json.loads(by_url(n1, "clients", "show", "a/c", "--json")[1])
    assert (shown["node"], shown["connected"]) == ("n2", True)
    assert by_url(n1, "clients", "disconnect", "a/c") == (0, "disconnected\n", "")
    c.expect_closed()
    assert by_url(n1, "clients", "show", "nobody")[0] == 1


def test_clients_of_all_nodes_are_listed_at_any_node(make_cluster):
    n1, n2 = make_cluster(2, no_database=True).nodes
    n1.client("here").subscribe("a/#", 1)
    n2.client("there").subscribe("a/b", 0)
    n2.client("other")
    code, out, err = by_url(n1, "clients", "list")
    assert (code, err) == (0, ""), err
    assert [line.split()[:3] for line in out.splitlines()] == [
        ["client", "node", "connected"], ["here", "n1", "yes"], ["other", "n2", "yes"], ["there", "n2", "yes"]], out
    assert by_url(n2, "subscribers", "a/b")[1].splitlines()[1:] == [
        "here    a/#     1    yes        n1", "there   a/b     0    yes        n2"]
    n1.client("p").publish_acked("old/1", "x", 1, retain=True)
    wait_until(lambda: "old/1" in by_url(n2, "retained", "list")[1], what="n2 has it")
    assert by_url(n2, "retained", "delete", "old/#")[1] == "1 retained messages deleted\n"
    wait_until(lambda: "no message" in by_url(n1, "retained", "list")[1], what="it is deleted at every node")


def test_a_trace_follows_the_client_to_other_nodes(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    n2.client("c")
    with subprocess.Popen([n1.binary, "trace", "client", "c", "--seconds", "30", "--payload", "9", "--url",
                           f"http://127.0.0.1:{n1.http_port}"], stdout=subprocess.PIPE, text=True) as trace:
        try:
            for node in (n2, n3):  # each has a trace of its own
                wait_until(lambda: json.loads(node.api.get("/api/v1/traces")[1])["traces"], what="traced")
            c = n3.client("c")
            c.publish_acked("a/b", "hello", 1)
            lines = []
            while not lines or "PUBLISH a/b" not in lines[-1]:
                lines.append(trace.stdout.readline())
                assert lines[-1], lines
            assert '"hello"' in lines[-1]
            assert any("connected" in line and "at n3" in line for line in lines), lines
        finally:
            trace.terminate()
    for node in (n2, n3):
        wait_until(lambda: not json.loads(node.api.get("/api/v1/traces")[1])["traces"], what="it ends everywhere")


def test_a_trace_has_the_first_packet_after_the_response_that_starts_it(deploy):
    near, far = deploy.pair()

    def events(trace):
        return near.api.get(f"/api/v1/traces/{trace}/events")[1]

    for n, node in enumerate([near, far] * 4):
        client = node.client(f"c{n}")
        trace = json.loads(near.api.call("POST", "/api/v1/traces", {"clientId": f"c{n}"})[1])["id"]
        client.publish("the/first")
        wait_until(lambda trace=trace: "the/first" in events(trace), what="the packet")


def test_a_ban_holds_at_every_node_and_at_one_that_joins(make_cluster):
    n1, n2, n3 = make_cluster(3, no_database=True).nodes
    c = n2.client("c")
    n3.stop()
    assert by_url(n1, "bans", "add", "--client", "c")[0] == 0
    c.expect_closed()
    n3.start()
    wait_until(lambda: "clientId c" in by_url(n3, "bans", "list")[1], what="n3 has got it")
    assert by_url(n3, "bans", "remove", "--client", "c")[0] == 0
    for node in (n1, n2):
        wait_until(lambda: "no bans" in by_url(node, "bans", "list")[1], what="it is removed everywhere")
    n2.client("c").ping()
