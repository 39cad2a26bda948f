"""The package's reload command changes the API key that it logs in with."""

import re
import subprocess

import pytest
from conftest import ROOT
from kit.operator import dunlin, rewrite
from kit.slow import WAIT_S

pytestmark = pytest.mark.dunlin
OLD, NEW = "a1" * 32, "b2" * 32


def systemctl_reload(node):
    (line,) = re.findall("ExecReload=(.*)", (ROOT / "tools/package/dunlin.service").read_text())
    here = {
        "/usr/bin/dunlin": node.binary,
        "/etc/dunlin/dunlin.yaml": node.config_path,
        "$MAINPID": str(node.process.pid),
    }
    command = [here.get(word, word) for word in line.split()]
    return subprocess.run(command, cwd=node.folder, timeout=WAIT_S).returncode


def status_with(node, secret):
    node.api.key = secret
    return node.api.get("/api/v1/node")[0]


def test_the_only_key_is_rotated_and_removed(deploy, tmp_path):
    file = tmp_path / "ops.key"
    file.write_text(OLD)
    key = {"name": "ops", "role": "operator", "secret_file": str(file)}
    node = deploy.single({"http": {"keys": [key]}})
    device = node.client("device", keep_alive=0)

    file.write_text(NEW)
    rewrite(node, limits={"nonsense": 1})
    assert systemctl_reload(node) == 2 and status_with(node, OLD) == 200
    rewrite(node, limits={})
    assert systemctl_reload(node) == 0
    assert (status_with(node, OLD), status_with(node, NEW)) == (401, 200)

    http = {"address": node.config["http"]["address"]}
    rewrite(node, http=http)  # as in a truncated file
    assert systemctl_reload(node) == 2 and status_with(node, None) == 401
    rewrite(node, http=http | {"keys": []})
    code, _, error = dunlin(node, "reload")
    assert code == 1 and "SIGHUP" in error
    assert systemctl_reload(node) == 0 and status_with(node, None) == 200
    device.ping()
