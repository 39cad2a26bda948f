"""What a viewer sees of commands, and `dunlin commands cancel --all`."""

import json

import pytest

from kit.api_keys import OPERATOR, VIEWER, with_keys
from kit.commands import Commands, search
from kit.receipts import ON, REPLIED, await_state, run_cli
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]


def test_a_viewer_reads_states_but_no_replies(deploy, tmp_path):
    near, far = deploy.pair(ON | with_keys())
    near.api.key = far.api.key = OPERATOR
    device, lamp = Wire.open(near.port, "lamp", 5), Commands(near.api, "lamp")
    lamp.put("1", payload="secret order", responseTopic="r")
    device.take()
    device.publish("r", "secret answer", props={"user": [("pin", "secret")]})
    assert lamp.outcome("1") == REPLIED
    for path in ("/api/v1/commands", lamp.path, lamp.path + "/1", lamp.path + "/1?wait=1s"):
        far.api.key = OPERATOR
        assert "secret answer" in far.api.get(path)[1]
        far.api.key = VIEWER
        status, text = far.api.get(path)
        assert status == 200 and '"replied"' in text and "secret" not in text
    Commands(far.api, "lamp").put("2", 403)
    Commands(far.api, "lamp").cancel("1", 403)
    (tmp_path / "key").write_text(VIEWER)
    listed = run_cli(far, "commands", "list", "lamp", "--key-file", tmp_path / "key")
    assert listed.returncode == 0 and "replied" in listed.stdout


def cancel_all(node, *client):
    done = run_cli(node, "commands", "cancel", "--all", *client, "--json")
    assert done.returncode == 0, done.stderr
    return {s["state"]: s["count"] for s in json.loads(done.stdout)["states"]}


def test_all_open_commands_are_cancelled(deploy, tmp_path):
    near, far = deploy.pair(ON)
    assert cancel_all(far) == {}
    fleet = [f"lock/{n}" for n in range(1100)]  # more than a page
    (tmp_path / "fleet").write_text("\n".join(fleet))
    words = ["--clients", tmp_path / "fleet", "--id", "open", "--requires", "nothing", "t", "x"]
    assert run_cli(near, "commands", "send", *words).returncode == 0
    device, lamp = Wire.open(near.port, "lamp", 5), Commands(near.api, "lamp")
    lamp.put("asks", responseTopic="r")
    device.take()
    lamp.put("sent")
    device.expect("publish")
    await_state(lamp, "asks", "awaiting_reply")
    for name in ("..", "a b"):
        Commands(near.api, "fan").put(name, requires="nothing")

    for wrong in ([""], ["fan", "a b"], ["--id", "open"], ["--clients", tmp_path / "fleet"]):
        assert run_cli(far, "commands", "cancel", "--all", *wrong).returncode == 2
    assert cancel_all(far, "fan") == {"cancelled": 2}
    assert cancel_all(far) == {"cancelled": len(fleet), "withdrawn": 1}
    assert {r["commandId"] for r in search(near.api, open="true")} == {"asks", "sent"}
    device = Wire.open(near.port, "lamp", 5)
    assert lamp.outcome("sent") == ("unconfirmed", "cancelled", 1)
