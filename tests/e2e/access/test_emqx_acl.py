"""Permissions in EMQX's format, from a token or a service, and the requests of such a service."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

import pytest

from kit.outside_logins import ROLES, SECRET, Service, base64url, log_in, token
from kit.rules import check

pytestmark = pytest.mark.dunlin
DENIED = 0x87
OBJECT = {"pub": ["up/${clientid}"], "sub": ["down/${username}/#"]}
LIST = [
    {"permission": "allow", "action": "publish", "topic": "up/${clientid}"},
    {"permission": "allow", "action": "subscribe", "topic": "down/${username}/#"},
    {"permission": "deny", "action": "all", "topic": "#"},
]


@pytest.fixture(params=["token", "service"])
def login_with(request, deploy, tmp_path):
    """login_with(roles) returns the node, and a function that logs in with an acl."""
    keys, service = tmp_path / "keys.json", Service()
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    methods = {
        "token": {
            "jwt": {"keys_file": str(keys), "issuer": "", "audience": "", "acl_claim": "acl"}
        },
        "service": {"http": {"url": f"http://127.0.0.1:{service.server_port}/", "format": "emqx"}},
    }

    def start(roles=ROLES):
        node = deploy.single({"access": {"roles": roles} | methods[request.param]})

        def connect(acl, client_id="c1"):
            service.answer = {"result": "allow", "acl": acl}
            password = token(acl=acl) if request.param == "token" else json.dumps(acl)
            return log_in(node, "ann", password, client_id=client_id)

        return node, connect

    yield start
    service.shutdown()


def test_an_acl_replaces_the_role(login_with):
    node, connect = login_with()
    for acl in (OBJECT, LIST):
        c, code = connect(acl)
        assert code == 0
        assert [c.subscribe(f, 1) for f in ("down/ann/#", "home/ann/#")] == [1, DENIED]
        assert c.publish_acked("up/c1") < 0x80
        assert [c.publish_acked(t) for t in ("up/c2", "down/ann/a", "home/ann/a")] == [DENIED] * 3
    assert connect({})[0].subscribe("home/ann/#", 1) == DENIED
    assert connect(None)[0].subscribe("home/ann/#", 1) == 1

    assert connect([LIST[0] | {"qos": [1]}])[1] in (DENIED, 0x88)
    node.await_log("depends on qos")


def test_the_default_role_decides_the_client_id(login_with):
    _, connect = login_with([{"name": "default", "topics": [{"filter": "#"}]}])
    assert [connect(OBJECT, client_id)[1] for client_id in ("c1", "ann")] == [DENIED, 0]


def test_an_acl_is_not_ignored_for_lack_of_roles(login_with):
    _, connect = login_with([])
    c, code = connect(OBJECT)
    assert code == 0
    assert [c.subscribe(f, 1) for f in ("down/ann/#", "#")] == [1, DENIED]
    assert [c.publish_acked(t) == DENIED for t in ("up/c1", "up/c2")] == [False, True]


class FormHandler(BaseHTTPRequestHandler):
    """Responds with a form, in which a user named root is a superuser."""

    def do_GET(self):
        self.respond("query", dict(parse_qsl(urlsplit(self.path).query)))

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if self.headers["Content-Type"] == "application/json":
            self.respond("json", json.loads(body))
        else:
            self.respond("form", dict(parse_qsl(body)))

    def respond(self, encoding, fields):
        self.server.asked.append((encoding, fields))
        body = f"result=allow&is_superuser={int(fields['login'] == 'root')}".encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.mark.parametrize("encoding", ["json", "form", "query"])
def test_a_request_has_the_configured_fields(deploy, encoding):
    service = ThreadingHTTPServer(("127.0.0.1", 0), FormHandler)
    service.asked = []
    threading.Thread(target=service.serve_forever, daemon=True).start()
    fields = {"login": "${username}", "secret": "${password}", "from": "${clientid}@${peerhost}"}
    http = {
        "url": f"http://127.0.0.1:{service.server_port}/auth",
        "format": "emqx",
        "superuser_role": "backend",
        "encoding": encoding,
        "fields": [{"name": name, "value": value} for name, value in fields.items()],
    }
    node = deploy.single({"access": {"roles": ROLES, "http": http}})
    text = 'ü+%20 #&login=root","login":"root\\${username}'
    assert log_in(node, "ann", text)[0].subscribe("#", 1) == DENIED
    assert service.asked == [(encoding, {"login": "ann", "secret": text, "from": "c1@127.0.0.1"})]
    assert log_in(node, "root", "pw")[0].subscribe("#", 1) == 1
    service.shutdown()


def test_an_unknown_placeholder_is_an_error(dunlin_bin, tmp_path):
    http = {"url": "http://127.0.0.1:1/", "fields": [{"name": "cn", "value": "${cert_subject}"}]}
    done = check(dunlin_bin, tmp_path, {"access": {"http": http}})
    assert done.returncode == 2 and "unknown placeholder" in done.stderr
