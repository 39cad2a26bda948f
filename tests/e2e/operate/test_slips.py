"""An operator's ordinary mistake loses no acknowledged message."""

import subprocess

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import reload, rewrite
from kit.permissions import ADMIN, call
from kit.rules import FAST, await_rule, check
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin
HTTP = {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]}


def test_a_rule_of_the_api_outlives_the_renaming_of_its_connector(deploy):
    with MockWebhook() as hook:
        right, renamed = [hook.connector()], [hook.connector() | {"name": "renamed"}]
        node = deploy.single({"http": HTTP, "connectors": right})
        node.api.key = ADMIN
        rule = {"type": "outbound", "connector": "remote", "topics": ["up/#"], **FAST}
        for name in ("billing", "unwanted"):
            call(node, "PUT", f"/rules/{name}", rule | {"topics": [f"{name}/#"]})
        rewrite(node, connectors=renamed)
        status, text = reload(node)
        assert status != 200 and "uses the connector" in str(text)

        node.stop()
        node.config["connectors"] = renamed
        meter = node.start().client("meter", 5)
        node.api.key = ADMIN
        for topic in ("billing/1", "unwanted/1"):
            assert meter.publish_acked(topic, topic) == 0
        error = await_rule(node, "billing", state="misconfigured")["lastError"]
        assert 'there is no connector "remote"' in error
        call(node, "PUT", "/rules/other", rule | {"connector": "renamed"})
        call(node, "DELETE", "/rules/unwanted")

        rewrite(node, connectors=right + renamed)
        assert reload(node)[0] == 200
        wait_until(lambda: "billing/1" in hook.payloads())


def test_a_database_url_needs_store_sessions(dunlin_bin, tmp_path):
    store = {"postgresql": {"url": "postgresql://dunlin@127.0.0.1/dunlin"}}
    done = check(dunlin_bin, tmp_path, {"store": store})
    assert done.returncode == 2 and "requires store.sessions" in done.stderr
    assert check(dunlin_bin, tmp_path, {"store": store | {"sessions": "disk"}}).returncode == 0


def test_a_node_does_not_start_empty_in_another_working_directory(make_node, tmp_path):
    node = make_node({"store": {"sessions": "disk"}}, start=False)
    node.config["node"]["data_dir"] = "./kept"
    offline(node.start(), "backend", "up/#")
    clean(node, "meter").publish_acked("up/1", "x")
    node.stop()
    elsewhere = tmp_path / "elsewhere"
    elsewhere.mkdir()

    def run(*words):
        command = [node.binary, *words, "--config", node.config_path]
        return subprocess.run(command, cwd=elsewhere, capture_output=True, text=True, timeout=30)

    for done in (run("check"), run("serve")):
        assert done.returncode == 2
        assert f"{elsewhere}/kept" in done.stderr and f"{node.folder}/kept" in done.stderr
    for other in (elsewhere / "kept", "another"):
        assert run("check", "--set", f"node.data_dir={other}").returncode == 0
    assert stored(node.start(), "backend").take().payload == b"x"


def test_a_command_finds_the_generated_key_from_another_directory(deploy, tmp_path):
    node = deploy.single({"access": {"roles": [{"name": "default"}]}}, start=False)
    node.config["node"]["data_dir"] = "./data"
    node.config["http"].pop("keys", None)
    node.start()
    for words in (["api-key"], ["users", "add", "ann"]):
        command = [node.binary, *words, "--config", node.config_path]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
