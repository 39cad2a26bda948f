"""An authentication service that was written for EMQX 5 (access.http.format: emqx)."""

import time

import pytest
from kit.outside_logins import ROLES, Service, log_in
from kit.permissions import is_thrown_out
from kit.rules import check

pytestmark = pytest.mark.dunlin
ALLOW = {"result": "allow"}


@pytest.fixture
def service():
    started = Service()
    yield started
    started.shutdown()


@pytest.fixture
def node(deploy, service):
    url = f"http://127.0.0.1:{service.server_port}/auth"
    http = {"url": url, "format": "emqx", "superuser_role": "backend", "timeout_ms": 60000}
    return deploy.single({"access": {"anonymous": False, "roles": ROLES, "http": http}})


def test_a_client_gets_no_more_than_the_response_gave(node, service):
    def outcome(user, status, answer):
        service.status, service.answer = status, answer
        c, code = log_in(node, user, "pw", client_id=user)
        return code or (c.subscribe(f"home/{user}/#", 1), c.subscribe("home/#", 1))

    own, everything = (1, 0x87), (1, 1)
    assert outcome("ann", 200, ALLOW) == own
    assert service.asked == [
        {"clientid": "ann", "username": "ann", "password": "pw", "peerhost": "127.0.0.1"}
    ]
    assert outcome("bob", 204, b"") == own
    assert outcome("root", 200, ALLOW | {"is_superuser": True}) == everything
    assert outcome("root", 200, ALLOW | {"allow": True, "role": "backend"}) == own
    assert outcome("eve", 200, {"allow": True, "role": "backend"}) == 0x86
    assert outcome("fred", 200, {"result": "ignore"}) == 0x86
    assert outcome("gina", 404, ALLOW) == 0x86

    rule = {"permission": "deny", "action": "all", "topic": "home/#", "qos": [0]}
    assert outcome("ann", 200, ALLOW | {"acl": [rule]}) == 0x88
    node.await_log("depends on qos")
    assert outcome("root", 200, ALLOW | {"acl": [rule] * 20_000}) == 0x88  # over 1 MiB
    # In an outage, only the admission that no acl has replaced is left.
    assert [outcome(user, 429, b"") for user in ("ann", "root", "bob")] == [0x88, 0x88, own]


def test_an_admission_ends_at_expire_at(node, service):
    service.answer = ALLOW | {"expire_at": int(time.time()) + 3600}
    lasting = log_in(node, "bob", "pw", client_id="bob")[0]

    seconds, code = 1, 0x86
    while code == 0x86:  # on a slow machine, the time has passed before the response arrives
        seconds *= 2
        assert seconds < 60
        user, expire_at = f"ann{seconds}", int(time.time()) + seconds
        service.answer = ALLOW | {"expire_at": expire_at}
        c, code = log_in(node, user, "pw")
    assert code == 0 and is_thrown_out(c) and time.time() > expire_at - 0.5
    lasting.ping()
    time.sleep(max(0, expire_at - time.time()))
    service.status = 500
    assert log_in(node, user, "pw")[1] == 0x88
    assert log_in(node, "bob", "pw", client_id="bob")[1] == 0
    service.status = 200
    assert log_in(node, user, "pw")[1] == 0x86


@pytest.mark.parametrize(
    "http, error",
    [
        ({"format": "emqx", "superuser_role": "root"}, 'there is no role "root"'),
        ({"superuser_role": "backend"}, "applies only to the format emqx"),
    ],
)
def test_a_superuser_role_that_cannot_apply_is_an_error(dunlin_bin, tmp_path, http, error):
    access = {"roles": ROLES, "http": {"url": "http://127.0.0.1:1/", **http}}
    done = check(dunlin_bin, tmp_path, {"access": access})
    assert done.returncode == 2 and error in done.stderr
