"""A node that was closed stays closed, whatever happens to its configuration file.

Commands work meanwhile."""

import subprocess
import time

import pytest

from kit import wire
from kit.deployment import both_clusters
from kit.node import wait_until
from kit.operator import dunlin, rewrite
from kit.wire import Wire

pytestmark = pytest.mark.dunlin

SECRET = "an-operator-of-this-test-0123456789"
TEXT = """\
node:
  name: n1
  data_dir: {data}
http:
  address: "127.0.0.1:{http}"
  keys:
    - name: ops
      role: operator
      secret: {secret}
listeners:
  - name: tcp
    address: "127.0.0.1:{port}"
access:
  anonymous: false
  users:
    - {{name: ann, password: right}}
limits:
  topic_levels_max: 5
"""


@pytest.fixture
def node(make_node):
    """Closed by users and a key, with a configuration as people write it."""
    n = make_node(start=False)
    n.text = TEXT.format(data=n.data_dir, http=n.http_port, port=n.port, secret=SECRET)
    n.config_path.write_text(n.text)
    n.command = [n.binary, "serve", "--watch", "--config", str(n.config_path)]
    n.launch(n.command, cwd=n.folder)
    return n.await_ready()


def lets_in(node, **login):
    client = Wire(node.port)
    client.send(wire.connect("someone", **login))
    code = client.expect("connack").reason
    client.close()
    return code == 0


def cuts(text):
    """Where the file may be valid without what closes the node."""
    after = [
        "  name: n1\n",
        "data_dir: /",
        "  keys",
        'address: "127',
        "listeners:\n",
        "access:\n",
        "anonymous: false",
        "  users:\n",
    ]
    return [text.index(part) + len(part) for part in after]


def test_a_cut_file_does_not_open_a_running_node(node):
    for size in [0, *cuts(node.text)]:
        node.config_path.write_text(node.text[:size])
        assert (
            dunlin(
                node,
                "reload",
                "--url",
                f"http://127.0.0.1:{node.http_port}",
                "--key-file",
                key_file(node),
            )[0]
            == 2
        ), size
        assert not lets_in(node) and node.api.call("GET", "/api/v1/node")[0] == 401
    node.config_path.write_text(node.text.replace("max: 5", "max: 2"))
    wait_until(lambda: "key=limits.topic_levels_max from=5 to=2" in node.log(), what=node.log_tail)
    assert not lets_in(node) and lets_in(node, user="ann", password="right")


def test_a_cut_file_does_not_start_an_open_node(node):
    node.stop()
    for size in [0, *cuts(node.text)]:
        node.config_path.write_text(node.text[:size])
        for command in ("check", "serve"):
            done = subprocess.run(
                [node.binary, command, "--config", str(node.config_path)],
                cwd=node.folder,
                timeout=30,
                capture_output=True,
                text=True,
            )
            assert done.returncode == 2 and "dunlin.yaml" in done.stderr, (size, done)
    node.config_path.write_text(node.text.replace("anonymous: false", "anonymous: true"))
    node.launch(node.command, cwd=node.folder)
    assert lets_in(node.await_ready()), "a written line opens it"


def test_a_file_that_is_written_slowly_is_read_when_it_is_whole(node):
    text = node.text.replace("max: 5", "max: 2")
    with open(node.config_path, "w") as f:
        for at in range(0, len(text), 60):
            f.write(text[at : at + 60])
            f.flush()
            time.sleep(0.5)  # an upload over a slow line; no event to wait for
    wait_until(lambda: "key=limits.topic_levels_max from=5 to=2" in node.log(), what=node.log_tail)
    assert "reload_refused" not in node.log()


def test_a_listener_that_lets_no_stranger_in_stays_closed(make_node):
    node = make_node({"access": {"users": [{"name": "ann", "password": "right"}]}}, start=False)
    (listener,) = node.config["listeners"]
    listener["anonymous"] = False
    node.start()
    del listener["anonymous"]
    rewrite(node)
    code, _, err = dunlin(node, "reload")
    assert code == 2 and "listeners.tcp.anonymous" in err and not lets_in(node), err
    listener["anonymous"] = True
    rewrite(node)
    assert dunlin(node, "reload")[0] == 0 and lets_in(node)


@both_clusters
def test_a_cluster_does_not_lose_its_secret(deploy):
    (node,) = deploy({"cluster": {"secret": "between-the-nodes"}}, count=1)
    del node.config["cluster"]["secret"]
    rewrite(node)
    code, _, err = dunlin(node, "check")
    assert code == 2 and "cluster.secret" in err, err
    node.config["cluster"]["secret"] = ""
    rewrite(node)
    assert dunlin(node, "check")[0] == 0


def key_file(node):
    path = node.folder / "key"
    path.write_text(SECRET + "\n")
    return str(path)


def test_commands_work_while_the_file_is_damaged(node):
    for damaged in (
        node.text + "nodes: {}\n",
        node.text.replace("listeners:", "listeners: ["),
        node.text + "\tx\n",
    ):
        node.config_path.write_text(damaged)
        for arguments in (
            ["health"],
            ["status"],
            ["bans", "add", "--client", "dev7", "--seconds", "60"],
            ["bans", "remove", "--client", "dev7"],
        ):
            code, out, err = dunlin(node, *arguments)
            assert code == 0 and "the configuration is invalid" in err, (arguments, code, out, err)


def test_data_of_a_newer_version_are_not_touched(node):
    node.stop()
    (node.data_dir / "format").write_text("999 9.8.7\n")
    before = {p: p.stat().st_mtime_ns for p in node.data_dir.rglob("*")}
    for command in ("check", "serve", "store check", "store export", "store backup copy"):
        code, _, err = dunlin(node, *command.split())
        assert code == 2 and "dunlin 9.8.7 or later" in err, (command, err)
    assert before == {p: p.stat().st_mtime_ns for p in node.data_dir.rglob("*")}
