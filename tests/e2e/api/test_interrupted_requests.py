"""A timeout, a client that hangs up, and a shutdown during each kind of request.

Each table has the requests that wait for the same thing, and a test sends them side by side.
"""

import contextlib
import http.client
import json
import signal
import time
import uuid
from dataclasses import dataclass
from urllib.parse import quote, urlencode

import pytest

from kit.api_keys import ADMIN
from kit.commands import Commands
from kit.deployment import POSTGRESQL, deployments
from kit.node import free_ports, merge, wait_until
from kit.preload import preload
from kit.product import INSTANCE, KEY, SECRET, sign
from kit.receipts import reload
from kit.sessions import offline
from kit.slow import WAIT_S
from kit.waiting_requests import answered

pytestmark = pytest.mark.dunlin
ROLES = [
    {"name": name, "client_id": "any", "topics": [{"filter": "#"}]}
    for name in ("default", "anonymous")
]
CONFIG = {
    "node": {"drain_s": 1},
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {"roles": ROLES},
    "product": {"keys": [{"id": KEY, "secret": SECRET}], "topics": ["home"], "device_role": ""},
    "commands": {"enabled": True},
}
LONG_LEASE = {"store": {"postgresql": {"lease_ms": 60_000}}}  # outlasts every fault here
COMMAND = {"topic": "lamp/set", "payload": "on", "requires": "nothing"}


@dataclass
class Request:
    """A route with its body, or an Alibaba Cloud action with its parameters.

    In both, WHO becomes the name of the caller, and WAIT the time that a long poll may take.
    """

    target: str
    body: dict | None = None
    statuses: tuple[int, ...] = (200,)
    text: str = ""  # a part of the response


REACTOR_HOPS = [
    Request("GET clients", text="fan"),
    Request("GET clients/fan", text="fan"),
    Request("GET clients/fan/queue"),
    Request("GET retained"),
    Request("GET shares"),
    Request("GET slow-subscribers"),
    Request("GET rules"),
    Request("POST presence", {"userNames": ["ann"]}, text="ann"),
    Request("QuerySessionByClientId", {"ClientId": "fan"}, text="true"),
]
LONG_POLLS = [
    Request("GET queues/empty/messages?group=g&wait=WAIT", text='"messages":[]'),
    Request("GET traces/1/events?after=100&wait=WAIT", text='"events":[]'),
    Request("GET clients/lamp/commands/1?wait=WAIT", text="queued"),
    Request("PUT clients/WHO/commands/1?wait=WAIT", COMMAND, (201,), "queued"),
]
# While the disk or the database is stalled, these time out.
STORE_WAITS = [
    Request("POST messages", {"topic": "home/lamp", "payload": "on"}, (503,), "may still arrive"),
    Request("POST messages/batch", {"topics": ["home/lamp"], "payload": "on"}, text="unconfirmed"),
    Request("SendMessage", {"MqttTopic": "home/lamp", "Payload": "on"}, (503,), "may still arrive"),
    Request("PUT clients/WHO/commands/2", COMMAND, (503,), "the outcome is unknown"),
]
DISK_WAITS = [Request("DELETE clients/WHO/session", None, (504,), "the disk has not confirmed")]
DATABASE_WAITS = [
    Request("DELETE clients/WHO/session", None, (503,), "the database is unavailable"),
    Request("GET clients/unknown", None, (503,), "the database is unavailable"),
    Request("GET audit?cluster=true", text="databaseError"),
]
# These have no timeout, and end when the store has committed.
CATALOG_CHANGES = [
    Request("POST users", {"name": "WHO", "secret": "pw"}, (201,)),
    Request("POST users/former-WHO/purge"),
    Request("CreateGroupId", {"GroupId": "GID_WHO"}),  # takes turns
    Request("CreateGroupId", {"GroupId": "GID_second_WHO"}),
]
# While the node n2, which has the client "fan", is stopped.
FAN_OUTS = [
    Request("GET clients", text='"notHeard":["n2"]'),
    Request("GET slow-subscribers", text='"notHeard":["n2"]'),
    Request("GET clients/fan/events", text='"notHeard":["n2"]'),
    Request("POST presence", {"userNames": ["ann"]}, text='"notHeard":["n2"]'),
    Request("GET clients/fan", None, (502, 504), "node n2"),
    Request("POST users/former-WHO/purge", None, (503,), "node n2"),
    Request("QuerySessionByClientId", {"ClientId": "fan"}, (503,), "node n2"),
]


def signed(action, parameters):
    """The query of an action, with a signature of version 1."""
    fields = parameters | {
        "Action": action,
        "Version": "2020-04-20",
        "InstanceId": INSTANCE,
        "AccessKeyId": KEY,
        "SignatureNonce": uuid.uuid4().hex,
        "Timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
    }
    query = urlencode(sorted(fields.items()), quote_via=quote)
    signature = sign(f"GET&%2F&{quote(query, safe='')}", f"{SECRET}&")
    return f"{query}&Signature={quote(signature, safe='')}"


def send(node, request, who, wait="30s"):
    """Returns the request's connection, with the response unread."""
    text = json.dumps([request.target, request.body]).replace("WHO", who).replace("WAIT", wait)
    target, body = json.loads(text)
    method, _, path = target.partition(" ")
    port = node.http_port if path else node.product_port
    call = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
    if path:
        key = {"Authorization": f"Bearer {ADMIN}"}
        call.request(method, f"/api/v1/{path}", body and json.dumps(body), key)
    else:
        call.request("GET", f"/?{signed(target, body)}")
    return call


def send_all(node, requests, who, wait="30s"):
    calls = [send(node, request, who, wait) for request in requests]
    assert node.api.get("/healthz")[0] == 200  # it has accepted the earlier connections
    return calls


def read(call):
    with contextlib.closing(call):
        response = call.getresponse()
        return response.status, response.read().decode()


def check_responses(requests, calls):
    responses = [(request, *read(call)) for request, call in zip(requests, calls, strict=True)]
    wrong = [
        (request.target, status, text)
        for request, status, text in responses
        if status not in request.statuses or request.text not in text
    ]
    assert wrong == []


def hang_up(node, requests):
    for call in send_all(node, requests, "gone"):
        call.close()


def check_no_slot_is_held(node, requests, seconds=20):
    """With a limit of one request for each route, a slot that is still held causes a refusal."""
    reload(node, {"http": {"connections_max": 2}})
    for request in requests:

        def is_admitted(request=request):
            return "too many requests" not in read(send(node, request, "later", "1ms"))[1]

        wait_until(is_admitted, seconds, f"a free slot for {request.target}")
    assert "api_handler_failed" not in node.log()


def await_ends(calls):
    """During a shutdown, a request gets a complete response, or its connection is closed."""
    for call in calls:
        with contextlib.suppress(ConnectionError):
            json.loads(read(call)[1])


def check_clean_exit(node):
    assert node.process.wait(WAIT_S) == 0, node.fault() or node.log_tail()
    assert "api_handler_failed" not in node.log()


def start(deploy, nodes):
    for node in nodes:
        (node.product_port,) = free_ports(1)
        address = {"product": {"address": f"127.0.0.1:{node.product_port}"}}
        node.config = merge(node.config, address)
        node.api.key = ADMIN
    deploy.start()
    nodes[-1].client("fan")


@pytest.fixture
def node(deploy, tmp_path, monkeypatch):
    """Within `with node.stalled_store():`, neither its disk nor its database responds."""
    with contextlib.ExitStack() as stack:
        if deploy.database:
            link = stack.enter_context(contextlib.closing(deploy.database.link()))
            config = merge(merge(CONFIG, link.config()), LONG_LEASE)
            stall, resume, waits = link.cut, link.heal, DATABASE_WAITS
        else:
            flag = tmp_path / "stalled"
            preload("stalled_sync", tmp_path, monkeypatch)
            monkeypatch.setenv("STALL_FILE", str(flag))
            config, stall, resume, waits = CONFIG, flag.touch, flag.unlink, DISK_WAITS

        @contextlib.contextmanager
        def stalled_store():
            stall()
            try:
                yield
            finally:
                resume()

        node = deploy.single(config, start=False)
        node.stalled_store, node.store_waits = stalled_store, STORE_WAITS + waits
        start(deploy, [node])
        for client_id in ("lamp", "gone", "patient"):
            offline(node, client_id, f"home/{client_id}")
        Commands(node.api, "lamp").put("1", requires="nothing")
        assert node.api.call("POST", "/api/v1/traces", {"clientId": "quiet"})[0] < 300
        yield node
        if node.running():
            node.stop()  # while its link to the database is open


@pytest.fixture
def pair(deploy):
    nodes = deploy(merge(CONFIG, LONG_LEASE), start=False)
    start(deploy, nodes)
    return nodes


def test_long_polls_time_out_and_end_with_their_clients(node):
    polls = send_all(node, LONG_POLLS, "gone")
    check_responses(LONG_POLLS, send_all(node, LONG_POLLS, "patient", "500ms"))
    assert answered(polls) == []
    for call in polls:
        call.close()
    check_no_slot_is_held(node, LONG_POLLS, seconds=5)  # long before their 30 s are over


def test_hops_to_the_reactors_survive_hang_ups_and_a_shutdown(node):
    """The reactors respond at once, so the interruptions race with many requests."""
    for _ in range(10):
        for request in REACTOR_HOPS:
            send(node, request, "gone").close()
    check_responses(REACTOR_HOPS, send_all(node, REACTOR_HOPS, "patient"))
    check_no_slot_is_held(node, REACTOR_HOPS)

    reload(node, {"http": {"connections_max": 100}})
    node.process.send_signal(signal.SIGTERM)
    with contextlib.suppress(ConnectionError):
        while node.running():
            await_ends([send(node, request, "patient") for request in REACTOR_HOPS])
    check_clean_exit(node)


def test_timeouts_and_hang_ups_while_the_store_is_stalled(node):
    with node.stalled_store():
        hang_up(node, node.store_waits + CATALOG_CHANGES)
        waits = send_all(node, node.store_waits, "patient")
        changes = send_all(node, CATALOG_CHANGES, "patient")
        check_responses(node.store_waits, waits)
        assert answered(changes) == []
        assert node.api.get("/api/v1/clients/fan/online")[0] == 200
    check_responses(CATALOG_CHANGES, changes)
    # A hang-up does not cancel a change.
    assert node.api.get("/api/v1/users/gone")[0] == 200
    groups = read(send(node, Request("ListGroupId", {}), "patient"))[1]
    assert "GID_gone" in groups and "GID_second_gone" in groups
    check_no_slot_is_held(node, node.store_waits + CATALOG_CHANGES)


def test_a_shutdown_while_requests_wait_for_the_store_or_poll(node):
    calls = send_all(node, LONG_POLLS, "patient")
    with node.stalled_store():
        calls += send_all(node, node.store_waits + CATALOG_CHANGES, "patient")
        assert answered(calls) == []
        node.process.send_signal(signal.SIGTERM)
        # The store's results should arrive after the HTTP servers have stopped. But an earlier
        # step of the shutdown may wait for the store itself.
        until = time.monotonic() + 8
        wait_until(lambda: answered(calls) == calls or time.monotonic() > until)
    await_ends(calls)
    check_clean_exit(node)


@deployments(POSTGRESQL)
def test_timeouts_and_hang_ups_while_another_node_is_stopped(pair):
    near, far = pair
    far.freeze()
    calls = send_all(near, FAN_OUTS, "patient")  # at once: a dead node would not be asked
    hang_up(near, FAN_OUTS)
    check_responses(FAN_OUTS, calls)
    far.thaw()  # its responses arrive late
    wait_until(lambda: near.api.get("/api/v1/clients/fan")[0] == 200, what="the other node")
    check_no_slot_is_held(near, FAN_OUTS)


@deployments(POSTGRESQL)
def test_a_shutdown_while_requests_wait_for_another_node(pair):
    near, far = pair
    far.freeze()
    calls = send_all(near, FAN_OUTS, "patient")
    assert answered(calls) == []
    near.process.send_signal(signal.SIGTERM)
    await_ends(calls)
    check_clean_exit(near)
