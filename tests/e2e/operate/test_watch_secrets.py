"""`dunlin serve --watch` reloads after a change of a secret file."""

import json

import pytest

from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import dunlin, rewrite

pytestmark = pytest.mark.dunlin
OLD, NEW = "o" * 32, "n" * 32


def mount(folder, **files):
    """Replaces the files as the kubelet does: all at once, behind links that stay."""
    folder.mkdir(exist_ok=True)
    version = folder / f"..{len(list(folder.iterdir()))}"
    version.mkdir()
    for name, text in files.items():
        (version / name).write_text(text)
    (folder / "..next").symlink_to(version)
    (folder / "..next").rename(folder / "..data")
    for name in files:
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")


def watching(deploy, config):
    node = deploy.single(config, start=False)
    node.config_path.write_text(json.dumps(node.config))
    node.launch([node.binary, "serve", "--watch", "--config", node.config_path], cwd=node.folder)
    return node.await_ready()


def accepts(node, key):
    node.api.key = key
    return node.api.get("/api/v1/node")[0] == 200


def is_refused(node):
    return node.api.metrics()["dunlin_configuration_refused", ()] == 1


def test_an_api_key_is_rotated_and_survives_an_empty_file(deploy, tmp_path):
    keys = tmp_path / "keys"
    mount(keys, ops=OLD)
    ops = {"name": "ops", "role": "admin", "secret_file": str(keys / "ops")}
    node = watching(deploy, {"http": {"keys": [ops]}})
    mount(keys, ops="")
    wait_until(lambda: is_refused(node), what=node.log_tail)
    assert accepts(node, OLD)
    mount(keys, ops=NEW)
    wait_until(lambda: accepts(node, NEW), what=node.log_tail)
    assert not accepts(node, OLD) and dunlin(node, "status")[0] == 0


@pytest.mark.parametrize("deploy", ["disk"], indirect=True)
def test_the_file_of_a_new_key_may_arrive_after_the_configuration(deploy, tmp_path):
    node, keys = watching(deploy, {}), tmp_path / "keys"
    ops = {"name": "ops", "role": "admin", "secret_file": str(keys / "ops")}
    rewrite(node, http=node.config["http"] | {"keys": [ops]})
    wait_until(lambda: is_refused(node), what=node.log_tail)
    mount(keys, ops=NEW)
    wait_until(lambda: not accepts(node, OLD), what=node.log_tail)
    mount(keys)
    wait_until(lambda: is_refused(node), what="the missing file is reported")
    assert accepts(node, NEW)


@pytest.fixture
def webhook():
    with MockWebhook() as server:
        yield server


@pytest.mark.parametrize("deploy", ["disk"], indirect=True)
def test_a_connector_gets_new_headers_but_not_empty_ones(deploy, tmp_path, webhook):
    secrets = tmp_path / "secrets"
    url = f"http://127.0.0.1:{webhook.server_port}/"
    mount(secrets, url=url, headers=f"Token: {OLD}")
    files = {"url_file": str(secrets / "url"), "headers_file": str(secrets / "headers")}
    hook = {"name": "hook", "webhook": files}
    rule = {"id": "up", "type": "outbound", "topic": "a", "connector": "hook"}
    node = watching(deploy, {"connectors": [hook], "rules": [rule]})

    def token():
        before = len(webhook.requests)
        node.client("door").publish_acked("a", "open")
        wait_until(lambda: len(webhook.requests) > before, what="the rule delivers")
        return webhook.requests[before][0]["Token"]

    mount(secrets, url=url, headers="\n")
    node.await_log("secret_file_empty")
    assert token() == OLD
    mount(secrets, url=url, headers=f"Token: {NEW}")
    node.await_log("reloaded")
    assert token() == NEW
