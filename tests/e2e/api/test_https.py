"""The HTTP interface with TLS: programs, commands, and who comes without."""

import urllib.request

import pytest
from kit.api import Api
from kit.api_keys import OPERATOR, command, with_keys
from kit.certificates import Authority
from kit.node import free_ports
from kit.slow import WAIT_S

pytestmark = pytest.mark.dunlin


def test_https_for_the_api_and_its_commands(make_node, tmp_path):
    authority = Authority(tmp_path)
    pair = authority.server()
    tls = {"certificate": str(pair.certificate), "key": str(pair.key)}
    (health,) = free_ports(1)
    node = make_node(with_keys({"tls": tls, "health_address": f"127.0.0.1:{health}"}), start=False)
    node.api = Api(health)  # it stays without TLS
    node.start()
    url = f"https://localhost:{node.http_port}"
    with urllib.request.urlopen(
        url + "/healthz", timeout=WAIT_S, context=authority.client_context()
    ) as answer:
        assert answer.status == 200
    assert Api(node.http_port).get("/healthz") == (
        400,
        '{"error":"this address requires HTTPS","hint":"use https:// instead of http://"}\n',
    )
    assert command(node, "bans", "list", "--config", "dunlin.yaml")[0] == 0
    (node.folder / "key").write_text(OPERATOR)
    ask_by_url = ["bans", "list", "--url", url, "--key-file", "key"]
    assert command(node, *ask_by_url, "--ca", str(authority.certificate))[0] == 0
    code, _, errors = command(node, *ask_by_url)
    assert code == 1 and "not trusted" in errors and "--ca" in errors, errors
