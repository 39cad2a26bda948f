"""Commands in the console, and the layout around them."""

import graphlib
import re

import pytest
from conftest import ROOT
from kit.client_history import HISTORY
from kit.commands import Commands
from kit.console import CONFIG as WITH_USERS
from kit.console import KEYS, SECRET, STRANGER, await_column, deploy_console, go_to, log_in, show
from kit.receipts import DOWN, ON, enqueue

pytestmark = pytest.mark.dunlin
LAPTOP = (1280 - 17, 720)  # without the scroll bar


def fill_in(page, fields):
    page.click("Send command")
    for name, value in fields.items():
        page.write(name, value)


def test_commands_are_sent_listed_and_cancelled(deploy, browser, tmp_path):
    (near, far), page = deploy_console(deploy, ON | KEYS), browser
    lamp = far.client("lamp", 5, keep_alive=0)
    lamp.subscribe("lamp/set", 1)
    log_in(page, near)
    page.run("location.hash = '#/clients/lamp'")
    fill_in(page, {"Topic": "lamp/set", "Payload": "ön\n1", "Response topic": "lamp/reply"})
    show(page, tmp_path, "send", LAPTOP)
    page.click("Send")
    assert lamp.take().payload.decode() == "ön\n1"
    lamp.publish_acked("lamp/reply", STRANGER)
    page.click("Show reply")
    page.see(STRANGER)
    page.click("Close")
    assert page.text().index("Disconnect") < page.text().index("Latest commands")
    show(page, tmp_path, "lamp", LAPTOP)

    page.click("Commands")
    await_column(page, "State", ["Replied"])
    fill_in(page, {"Client ID": STRANGER, "Command ID": STRANGER, "Topic": "a/#"})
    page.choose("The client must have", "nothing")
    page.click("Send")
    page.see("topic is not a valid topic name")
    page.write("Topic", STRANGER)
    page.click("Send")
    page.see("is submitted.")
    page.choose("State", "open")
    await_column(page, "Client ID", [STRANGER])
    show(page, tmp_path, "commands", LAPTOP)
    page.click(f"Cancel {STRANGER}")
    page.click("Cancel command")
    page.see("No command matches.")
    assert Commands(near.api, STRANGER).outcome(STRANGER) == ("cancelled", "", 0)
    page.write("Command ID", STRANGER)
    page.choose("State", "")
    await_column(page, "State", ["Cancelled"])
    assert page.run("document.querySelectorAll('main img').length") == 0

    # The page follows a sent command, although the list's filter hides it.
    fill_in(page, {"Client ID": "lamp", "Topic": "lamp/set", "Response topic": "lamp/reply"})
    page.click("Send")
    page.see("is submitted. Sent.")
    lamp.take()
    page.see("is submitted. Awaiting reply.")
    lamp.publish_acked("lamp/reply", "done")
    page.see("has ended. Replied.")
    show(page, tmp_path, "followed", LAPTOP)
    fill_in(page, {"Client ID": "lamp ", "Topic": "lamp/set"})
    page.click("Send")
    assert lamp.take().topic == "lamp/set", "a pasted space is no part of the client ID"


def test_an_invalid_command_is_in_the_history_of_its_client(make_node, window, tmp_path):
    limit = {"commands": {"enabled": True, "expiry_max_s": 3600}}
    node, page = make_node(KEYS | HISTORY | limit | {"rules": [DOWN]}), window
    node.api.key = SECRET
    enqueue(node, "order-1", mqtt5MsgExpireInterval="7200")
    log_in(page, node)
    go_to(page, "clients/lamp")
    page.see("is over commands.expiry_max_s (3600): order-1")
    show(page, tmp_path, "invalid")
    assert page.run("document.querySelector('td .bad').innerText") == "Invalid"


def test_alerts_and_the_navigation_fit_and_a_configured_user_is_known(make_node, browser, tmp_path):
    rules = [WITH_USERS["rules"][0] | {"id": f"r{i}", "queue": f"q{i}"} for i in range(5)]
    node, page = make_node(WITH_USERS | KEYS | {"rules": rules}), browser
    node.api.key = SECRET
    for rule in rules:
        node.api.queue_put(rule["queue"], "on", {"mqttSecondTopic": "/p2p/absent"})
    log_in(page, node)
    page.click("Overview")
    page.see("5 alerts")
    show(page, tmp_path, "alerts", LAPTOP)
    alerts = "document.querySelector('.alerts')"
    assert page.run(f"{alerts}.scrollHeight") == page.run(f"{alerts}.clientHeight")
    assert len(set(page.run("[...document.querySelectorAll('#nav a')].map(a => a.offsetTop)"))) == 1

    page.run("location.hash = '#/access/app'")
    page.see("This user is defined in the configuration file.")
    page.click("Commands")
    page.see("Commands are disabled.")


def test_the_modules_have_no_import_cycle():
    files = (ROOT / "console").glob("*.js")
    imports = {file.name: re.findall(r"from '\./(.+)'", file.read_text()) for file in files}
    assert list(graphlib.TopologicalSorter(imports).static_order())[-1] == "main.js"
