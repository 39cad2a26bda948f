"""HTTP requests whose responses are left unread."""

import contextlib
import http.client
import json
import resource
import select

import pytest

from kit.node import wait_until
from kit.slow import HANG_S


@pytest.fixture
def begin():
    """Sends a request on a connection of its own, and leaves its response unread."""
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (before[1], before[1]))
    with contextlib.ExitStack() as stack:

        def send(node, method, path, body=None):
            call = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=HANG_S)
            stack.callback(call.close)
            call.request(method, f"/api/v1/{path}", body and json.dumps(body))
            return call

        yield send
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


def answered(calls):
    poll = select.poll()
    for call in calls:
        poll.register(call.sock, select.POLLIN)
    ready = dict(poll.poll(0))
    return [call for call in calls if call.sock.fileno() in ready]


def await_one_refusal(calls):
    wait_until(lambda: answered(calls), what="a refusal")
    assert [call.getresponse().status for call in answered(calls)] == [503]
