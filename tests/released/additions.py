"""What the scripts for the data of 0.4 and later share: nodes, certificates and servers.

Ports: PORT_BASE + 9 (PostgreSQL), 12 and 13 (the cluster), 21 and 22 (the second node), and 30 (the
webhook's endpoint).
"""

import contextlib
import glob
import http.server
import json
import os
import shutil
import subprocess
import tempfile
import threading
import time

import kit
import stored

DATABASE, HOOK, SECOND = kit.BASE + 9, kit.BASE + 30, 20


def wait_for(holds, what, seconds=30):
    end = time.time() + seconds
    while not holds():
        assert time.time() < end, f"not within {seconds} s: {what}"
        time.sleep(0.1)


def soon(holds, seconds=30):
    with contextlib.suppress(AssertionError):
        wait_for(holds, "", seconds)
    return holds()


def certificate(folder, name, serial=1, by=None):
    """Writes NAME.pem, valid for 136 years, and NAME.key. Returns the former."""
    issuer = (
        ["-CA", by + ".pem", "-CAkey", by + ".key", "-addext", "basicConstraints=CA:FALSE"]
        if by
        else []
    )
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-384",
            "-sha384",
            "-nodes",
            "-days",
            "50000",
            "-subj",
            "/CN=" + name,
            "-set_serial",
            str(serial),
            "-keyout",
            name + ".key",
            "-out",
            name + ".pem",
            *issuer,
        ],
        cwd=folder,
        check=True,
        capture_output=True,
    )
    with open(f"{folder}/{name}.pem") as f:
        return f.read()


def device(name, pem):
    """Connects with a certificate and its key."""
    tls = kit.client_tls()
    with tempfile.NamedTemporaryFile("w") as f:
        print(pem, file=f, flush=True)
        tls.load_cert_chain(f.name)
    return kit.Client(name, 5, kit.TLS, tls=tls)


def node(program, folder, n=None, **more):
    """A node of the disk mode, or node 0 or 1 of the postgresql mode."""
    os.makedirs(folder, exist_ok=True)
    c = {
        **stored.config(),
        "connectors": [{"name": "hook", "webhook": {"url": f"http://127.0.0.1:{HOOK}/"}}],
        **more,
    }
    if n:
        c["listeners"][0]["address"], c["http"]["address"] = (
            f"127.0.0.1:{port + SECOND}" for port in (kit.MQTT, kit.HTTP)
        )
    else:
        certificate(folder, "localhost")
        c["listeners"].append(
            {
                "name": "devices",
                "transport": "tls",
                "address": f"127.0.0.1:{kit.TLS}",
                "tls": {
                    "certificate": "localhost.pem",
                    "key": "localhost.key",
                    "client_certificate": "required",
                    "user_name_from": "cn",
                    "registry": True,
                },
            }
        )
    if n is not None:
        c["node"]["name"] = f"n{n}"
        c["cluster"] = {
            "listen": f"127.0.0.1:{kit.BASE + 12 + n}",
            "secret": "of-this-test-alone-0123456789abcdef",
        }
        c["store"] = {
            "sessions": "postgresql",
            "postgresql": {"url": f"postgresql://dunlin@127.0.0.1:{DATABASE}/dunlin"},
        }
    return kit.Node(program, folder, c)


def start(nodes):
    for n, one in enumerate(nodes):
        one.start(http_port=kit.HTTP + SECOND * n)


class Endpoint(http.server.ThreadingHTTPServer):
    """Answers with `status`, and keeps the messages and events that it was sent in `got`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            batch, status = (
                json.loads(self.rfile.read(int(self.headers["Content-Length"]))),
                self.server.status,
            )
            self.server.got += batch.get("messages", []) + batch.get("events", [])
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self, status=200):
        super().__init__(("127.0.0.1", HOOK), self.Handler)
        self.status, self.got = status, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):  # a node was killed in the middle of a request
        pass

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class PostgreSQL:
    """A server of its own, with an empty database "dunlin" that a role without privileges owns."""

    def __enter__(self):
        folders = (
            [os.environ["POSTGRESQL_BIN"]]
            if "POSTGRESQL_BIN" in os.environ
            else [
                *sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True),
                *os.get_exec_path(),
            ]
        )
        self.bin = next((f for f in folders if os.path.exists(f + "/initdb")), None)
        assert self.bin, (
            "no initdb: install PostgreSQL 15 or later, or set POSTGRESQL_BIN"
        )
        self.folder, self.user = (
            tempfile.mkdtemp(prefix="postgresql-"),
            "nobody" if os.getuid() == 0 else None,
        )  # it does not run as root
        try:
            if self.user:
                shutil.chown(self.folder, self.user)
            self.tool(
                "initdb",
                "-D",
                "db",
                "-A",
                "trust",
                "-U",
                "postgres",
                "-E",
                "UTF8",
                "--no-locale",
                "--no-sync",
            )
            self.tool(
                "pg_ctl",
                "start",
                "-w",
                "-D",
                "db",
                "-l",
                "log",
                "-o",
                f"-p {DATABASE} -c listen_addresses=127.0.0.1 -c unix_socket_directories=''"
                " -c fsync=off -c timezone=UTC",
            )
            self.load(b"CREATE ROLE dunlin LOGIN; CREATE DATABASE dunlin OWNER dunlin;", "postgres")
        except BaseException:
            self.__exit__()
            raise
        return self

    def tool(self, name, *words, stdin=b""):
        p = subprocess.run(
            [f"{self.bin}/{name}", *words],
            input=stdin,
            capture_output=True,
            cwd=self.folder,
            user=self.user,
            env={k: v for k, v in os.environ.items() if not k.startswith("PG")},
        )
        assert p.returncode == 0, f"{name}: {p.stderr.decode(errors='replace')[-400:]}"
        return p.stdout

    def load(self, sql, name="dunlin"):
        self.tool(
            "psql",
            "-qX",
            "-v",
            "ON_ERROR_STOP=1",
            f"postgresql://{name}@127.0.0.1:{DATABASE}/{name}",
            stdin=sql,
        )

    def dump(self):
        """Without the two commands that psql knows only from 15.14 on."""
        lines = self.tool(
            "pg_dump", "--no-owner", f"postgresql://dunlin@127.0.0.1:{DATABASE}/dunlin"
        ).splitlines(True)
        return b"".join(
            line for line in lines if not line.startswith((b"\\restrict ", b"\\unrestrict "))
        )

    def __exit__(self, *_):
        if os.path.exists(self.folder + "/db/postmaster.pid"):
            self.tool("pg_ctl", "stop", "-w", "-D", "db", "-m", "immediate")
        shutil.rmtree(self.folder, ignore_errors=True)
