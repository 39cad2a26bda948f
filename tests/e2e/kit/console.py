"""A node with the console, and its pages in a browser."""

import os
from pathlib import Path

import pytest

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
def page(node, browser):
    browser.open(f"http://127.0.0.1:{node.http_port}/")
    browser.write("Key", SECRET)
    browser.press("Enter")
    browser.see("Last hour")
    yield browser
    assert browser.failed_requests == []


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
    page.open(f"http://127.0.0.1:{node.http_port}/console/#/rules")
    page.write("Key", secret)
    page.press("Enter")
    page.see("Rules and queues")
