"""A real RocketMQ 4.9.7 with ACL and TLS, and its Java client."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from kit.certificates import Authority
from kit.java_clients import QUICK_JAVA, JavaClients
from kit.node import free_ports
from kit.remoting import Broker

TOOLS = Path(__file__).resolve().parents[3] / "tools" / "rocketmq4"
ADMIN, STRANGER = ("dunlin-key", "dunlin-secret"), ("stranger-key", "stranger-secret")
# This user has only the manual's grants, for topics and groups of these names.
GRANTED, GRANTED_NAMES = ("granted-key", "granted-secret"), ("granted_disk", "granted_postgresql")
ACL = f"""accounts:
- {{accessKey: {ADMIN[0]}, secretKey: {ADMIN[1]}, admin: true}}
- {{accessKey: {STRANGER[0]}, secretKey: {STRANGER[1]},
   defaultTopicPerm: DENY, defaultGroupPerm: DENY}}
- {{accessKey: {GRANTED[0]}, secretKey: {GRANTED[1]},
   defaultTopicPerm: DENY, defaultGroupPerm: DENY,
   topicPerms: {[f"{name}=PUB|SUB" for name in GRANTED_NAMES]},
   groupPerms: {[f"{name}=SUB" for name in GRANTED_NAMES]}}}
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
    def __init__(self, folder: Path, joins: RocketMQ4 | None = None):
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
            **QUICK_JAVA,
            "RMQ4_RUN": str(folder),
            "RMQ4_NAMESRV_PORT": str(self.name_server),
            "RMQ4_BROKER_PORT": str(self.port),
            "RMQ4_BROKER": "broker-b" if joins else "broker-a",
            "RMQ4_BROKER_CONF": BROKER_CONF,
            "RMQ4_ACL": ACL,
            "RMQ4_JAVA_OPTIONS": " ".join(f"-Dtls.{name}={value}" for name, value in tls.items()),
            "SIGNAL": "KILL",
        }
        login = "--access-key", ADMIN[0], "--secret-key", ADMIN[1]
        self.java = JavaClients(TOOLS / "client.sh", self.env, *login)

    def tool(self, script: str, *arguments: str) -> str:
        done = subprocess.run(
            [TOOLS / script, *arguments], env=self.env, capture_output=True, text=True, timeout=900
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    def mqadmin(self, *arguments: str) -> str:
        login = f"accessKey: {ADMIN[0]}\nsecretKey: {ADMIN[1]}\n"
        Path(self.env["RMQ4_RUN"], "conf", "tools.yml").write_text(login)
        return self.tool("client.sh", "mqadmin", *arguments)

    def start(self) -> None:
        self.tool("start.sh", *self.processes)

    def kill(self) -> None:
        self.tool("stop.sh", "broker")

    def stop(self) -> None:
        self.java.close_senders()
        self.tool("stop.sh")


@pytest.fixture(scope="session")
def rocketmq4(java_tools: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RocketMQ4]:
    server = RocketMQ4(tmp_path_factory.mktemp("rocketmq4"))
    try:
        server.start()
        yield server
    finally:
        server.stop()
