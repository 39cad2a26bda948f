"""A node with the console, and its pages in a browser."""

import os
from pathlib import Path

import pytest

from kit.api import Api
from kit.certificates import Authority
from kit.deployment import DISK, POSTGRESQL
from kit.node import wait_until

PICTURES = os.environ.get("PICTURES")
IN_THE_PAGE = ("client", "rule")
PAGES = Path(__file__).resolve().parents[3] / "docs/pictures"
SECRET = "a-secret-of-the-people-who-run-it"
STRANGER = "<img src=x onerror=alert(1)>"
STAYS = {"session_expiry": 3600}
CONFIG = {
    "http": {"keys": [{"name": "ops", "role": "admin", "secret": SECRET}]},
    "limits": {"queue_messages_max": 5},
    "access": {
        "roles": [{"name": "default", "client_id": "any", "topics": [{"filter": "#"}]}],
        "users": [{"name": "app", "password": "pw"}],
        "anonymous": False,
    },
    "rules": [
        {
            "id": "commands",
            "type": "inbound",
            "queue": "jobs",
            "topic": "home",
            "unroutable": "dead_letter",
        }
    ],
}
APP = {"user": "app", "password": "pw"}
ROLES = [
    {"name": name, "client_id": "any", "topics": [{"filter": f} for f in filters]}
    for name, *filters in (("anonymous", "#", "$SYS/#"), ("default", "home/#"), ("meter", "m/#"))
]
BASE = {
    "http": {"keys": [{"name": "ops", "role": "admin", "secret": SECRET}]},
    "access": {"roles": ROLES, "hash_passwords": True},
}
KEYS = {"http": {"keys": [{"name": "operations-night-shift", "role": "admin", "secret": SECRET}]}}


@pytest.fixture(scope="module")
def node(broker):
    broker.api.key = SECRET
    return broker


@pytest.fixture
def page(node, window):
    window.open(f"{node.api.base}/")
    window.write("Key", SECRET)
    window.press("Enter")
    window.see("Last hour")
    yield window
    assert window.failed_requests == []


# For a test with module_deploy that needs the embedded queue, or asks the node for nothing special.
on_one_node = pytest.mark.parametrize("module_deploy", [DISK], indirect=True)


def deploy_console(deploy, config):
    """Like deploy.pair(), with the key SECRET. The PostgreSQL cluster serves HTTPS."""
    nodes, tls = deploy(config, start=False), None
    if deploy.kind == POSTGRESQL:
        authority = Authority(deploy.folder)
        pair, tls = authority.server(), authority.client_context()
    for one in nodes:
        if tls:
            one.config["http"]["tls"] = {"certificate": str(pair.certificate), "key": str(pair.key)}
        one.api = Api(one.http_port, tls)
        one.api.key = SECRET
    deploy.start()
    return nodes[0], nodes[-1]


def go_to(page, place):
    """Returns when the former page is gone."""
    page.run(f"""location.hash === '#/{place}' || new Promise((done) => {{
      addEventListener('hashchange', () => done(), {{once: true}});
      location.hash = '#/{place}';
    }})""")


def expect_refusal(page, status):
    """Takes the one failed request out of the browser's log."""
    wait_until(lambda: page.text() and page.failed_requests, what="a failed request")
    assert len(page.failed_requests) == 1 and f"status of {status}" in page.failed_requests.pop()


def show(page, tmp_path, name, size=None):
    """Makes a picture, which people can look at after the test."""
    folder = PAGES if PICTURES and name in IN_THE_PAGE else tmp_path
    folder.mkdir(exist_ok=True)
    page.picture(folder / f"{name}.png", *([size] if size else []))


def column(page, name):
    return page.run(
        f"[...document.querySelectorAll('td[data-label=\"{name}\"]')].map((c) => c.innerText)"
    )


def await_column(page, name, expected):
    wait_until(
        lambda: column(page, name) == expected, what=lambda: f"{expected}, not {column(page, name)}"
    )


def log_in(page, node, secret=SECRET):
    page.open(f"{node.api.base}/console/#/rules")
    page.write("Key", secret)
    page.press("Enter")
    page.see("Rules and queues")
