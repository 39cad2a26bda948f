"""A real RocketMQ 4.9.7 with ACL and TLS, and its Java client."""

import base64
import json
import os
import queue
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import pytest

from kit.certificates import Authority
from kit.node import free_ports, wait_until
from kit.remoting import Broker
from kit.rocketmq import Received

TOOLS = Path(__file__).resolve().parents[3] / "tools" / "rocketmq4"
ADMIN, STRANGER = ("dunlin-key", "dunlin-secret"), ("stranger-key", "stranger-secret")
ACL = f"""accounts:
- {{accessKey: {ADMIN[0]}, secretKey: {ADMIN[1]}, admin: true}}
- {{accessKey: {STRANGER[0]}, secretKey: {STRANGER[1]},
   defaultTopicPerm: DENY, defaultGroupPerm: DENY}}
"""
MESSAGE_BYTES_MAX = 1 << 20
# Small files let a test reach retention.
BROKER_CONF = f"""maxMessageSize={MESSAGE_BYTES_MAX}
mappedFileSizeCommitLog={2 * MESSAGE_BYTES_MAX}
cleanResourceInterval=500
"""


def broker_port() -> int:
    """A broker also takes the second port below its own, and the next one."""
    while True:
        ports = free_ports(4)
        if ports[3] - ports[0] == 3:
            return ports[2]


class RocketMQ4(Broker):
    def __init__(self, folder: Path, joins: "RocketMQ4 | None" = None):
        """joins: the cluster that gets this one as its second broker."""
        super().__init__(broker_port(), joins.name_server if joins else free_ports(1)[0], ADMIN)
        self.processes = ["broker"] if joins else ["namesrv", "broker"]
        self.authority = Authority(folder)
        pair = self.authority.server()
        tls = {
            "test.mode.enable": "false",
            "server.certPath": pair.certificate,
            "server.keyPath": pair.key,
            "server.authClient": "true",
            "server.need.client.auth": "require",
            "server.trustCertPath": self.authority.certificate,
        }
        self.env = {
            **os.environ,
            "RMQ4_RUN": str(folder),
            "RMQ4_NAMESRV_PORT": str(self.name_server),
            "RMQ4_BROKER_PORT": str(self.port),
            "RMQ4_BROKER": "broker-b" if joins else "broker-a",
            "RMQ4_BROKER_CONF": BROKER_CONF,
            "RMQ4_ACL": ACL,
            "RMQ4_JAVA_OPTIONS": " ".join(f"-Dtls.{name}={value}" for name, value in tls.items()),
            "SIGNAL": "KILL",
        }

    def tool(self, script: str, *arguments: str) -> None:
        done = subprocess.run(
            [TOOLS / script, *arguments], env=self.env, capture_output=True, text=True, timeout=900
        )
        assert done.returncode == 0, done.stdout + done.stderr

    def start(self) -> None:
        self.tool("start.sh", *self.processes)

    def kill(self) -> None:
        self.tool("stop.sh", "broker")

    def stop(self) -> None:
        self.tool("stop.sh")

    def section(self, **more: object) -> dict[str, object]:
        """For the configuration's `rocketmq`."""
        return {
            "name_servers": [f"127.0.0.1:{self.name_server}"],
            "access_key": ADMIN[0],
            "secret_key": ADMIN[1],
            "request_timeout_ms": 30_000,
            **more,
        }


@pytest.fixture(scope="session")
def rocketmq4(java_tools: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RocketMQ4]:
    server = RocketMQ4(tmp_path_factory.mktemp("rocketmq4"))
    try:
        server.start()
        yield server
    finally:
        server.stop()


class JavaBackend:
    """For kit/scenarios.py: the official client 4.9.7 consumes one topic and sends to another."""

    def __init__(self, server: RocketMQ4, consumes: str, sends: str):
        self.server = server
        self.lines: queue.Queue[str] = queue.Queue()
        group = ("--group", server.group(), "--seconds", "900")
        self.consumer = self.launch("RemotingConsume", "--topic", consumes, *group)
        self.sender = self.launch("RemotingSend", "--topic", sends)
        threading.Thread(target=self.read, daemon=True).start()

    def launch(self, *arguments: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [TOOLS / "client.sh", *arguments, "--access-key", ADMIN[0], "--secret-key", ADMIN[1]],
            env=self.server.env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def read(self) -> None:
        for line in self.consumer.stdout or ():
            if line.startswith("{"):
                self.lines.put(line)

    def receive(
        self, topic: str, enough: Callable[[list[Received]], bool], seconds: float
    ) -> list[Received]:
        got: list[Received] = []

        def complete() -> bool:
            got.extend(Received(self.lines.get()) for _ in range(self.lines.qsize()))
            return enough(got)

        wait_until(complete, seconds + 60, lambda: f"more than {got[-3:]} in {topic}")
        return got

    def send(
        self,
        topic: str,
        body: str | bytes,
        properties: dict[str, str],
        tag: str = "",
        keys: Iterable[str] = (),
    ) -> None:
        encoded = base64.b64encode(body.encode() if isinstance(body, str) else body).decode()
        message = {"body_base64": encoded, "properties": properties, "tag": tag, "keys": [*keys]}
        assert self.sender.stdin and self.sender.stdout
        print(json.dumps(message), file=self.sender.stdin, flush=True)
        assert any('"sent"' in line for line in self.sender.stdout), f"cannot send to {topic}"

    def close(self) -> None:
        for process in (self.consumer, self.sender):
            process.kill()
            process.wait()
