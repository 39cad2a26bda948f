"""The console's page for the certificate registry, in a real browser."""

import json
import shlex

import pytest

import kit.console
from kit.certificates import Authority, openssl
from kit.console import SECRET, STRANGER, await_column, column, log_in
from kit.identities import connect
from kit.node import wait_until

pytestmark = pytest.mark.dunlin
CONFIG = kit.console.CONFIG
node, page = kit.console.node, kit.console.page


def register(page, ca, name):
    """Fills in the form, with the proof from the command that it shows."""
    page.click("Register a CA")
    command = page.wait("document.querySelector('dialog[open] pre')?.innerText", "command")
    openssl(*shlex.split(command)[1:], cwd=ca.folder)
    page.write("Name", name)
    page.write("CA certificate", ca.certificate.read_text())
    page.write("Verification certificate", (ca.folder / "proof.pem").read_text())


def test_cas_and_certificates_are_registered_filtered_and_deleted(make_node, page, tmp_path):
    plant, depot = Authority(tmp_path, "plant"), Authority(tmp_path, "depot")
    other = make_node({"http": CONFIG["http"], "access": CONFIG["access"]}, start=False)
    other.add_tls(
        plant.server(), client_certificate="required", user_name_from="cn", registry=True
    ).start()
    other.api.key = SECRET

    def listed(what):
        return json.loads(other.api.get(f"/api/v1/{what}")[1]).get(what, [])

    log_in(page, other)
    page.click("Certificates")
    register(page, plant, "plant")
    page.write("CA certificate", depot.certificate.read_text())
    page.click("Register")
    page.see("the verification certificate is not signed by this CA")
    assert "400" in page.failed_requests.pop()
    page.write("CA certificate", plant.certificate.read_text())
    page.click("Register")
    await_column(page, "Name", ["plant"])
    register(page, depot, STRANGER)
    page.click("Register")
    page.see("CN=Test depot")
    ids = {ca["name"]: ca["id"] for ca in listed("authorities")}
    assert set(ids) == {"plant", STRANGER}

    devices = {}
    for ca, name in ((plant, "lamp"), (plant, "fan"), (depot, "truck")):
        context = plant.client_context(ca.issue(name, name))
        devices[name], reason = connect(other, context, client_id=name)
        assert reason == 0
    wait_until(lambda: len(listed("certificates")) == 3, what="registered certificates")
    page.choose("CA", ids["plant"])
    await_column(page, "CA", ["plant", "plant"])
    for part, names in (("fan", ["fan"]), ("lamp", ["lamp"])):
        page.write("Subject or serial", part)
        page.press("Enter")
        await_column(page, "Common name", names)
    page.write("Subject or serial", "CN=")
    page.press("Enter")
    page.click("Delete fan")
    page.click("Delete")
    await_column(page, "Common name", ["lamp"])
    devices["fan"].ping()

    page.choose("CA", ids[STRANGER])
    await_column(page, "Common name", ["truck"])
    assert page.run("document.images.length") == 1, "the console's own one"
    page.click(f"Delete {STRANGER}")
    page.see("This deletes:\n1 registered device certificate")
    page.click("Delete")
    assert devices["truck"].expect_closed()[-1].reason == 0x87
    await_column(page, "Common name", ["lamp"])  # the filter is back at all CAs
    assert column(page, "Name") == ["plant"]
    assert [c["name"] for c in listed("certificates")] == ["lamp"]
