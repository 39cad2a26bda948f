"""A real RocketMQ 5 with a controller and two replicas of one broker, on 127.0.0.1."""

import json
import os
import re
from pathlib import Path

from kit.node import Process, free_ports, wait_until
from kit.remoting import Broker
from kit.rocketmq import TOOLS
from kit.rocketmq4 import broker_port

BROKER_NAME, CLUSTER = "broker-a", "DefaultCluster"
ROUTE, SYNC_STATE = 105, 1006
START_S = 240
# As docs/develop/no-data-loss.md recommends.
DURABLE = {"flushDiskType": "SYNC_FLUSH", "allAckInSyncStateSet": "true", "minInSyncReplicas": 2}
SMALL = {
    "mappedFileSizeCommitLog": 32 << 20,
    "mappedFileSizeConsumeQueue": 600_000,
    "maxHashSlotNum": 10_000,
    "maxIndexNum": 100_000,
    "enableCompaction": "false",
    "timerWheelEnable": "false",
    "transactionMetricFlushInterval": 500,
    "diskMaxUsedSpaceRatio": 95,
    "waitTimeMillsInSendQueue": 5000,
    "osPageCacheBusyTimeOutMills": 5000,
}
# Fetches the jars, builds the library that keeps a server on loopback, and becomes the JVM.
JAVA = """set -e
. "$0/env.sh"
rmq_fetch "$0/pom.xml" "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION"
rmq_compile_shim
export ROCKETMQ_HOME=$RMQ_RUN RMQ_HOST LD_PRELOAD=$RMQ_SHIM
exec java "${RMQ_JAVA_ACCESS[@]}" -Xmx320m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
  -XX:-UsePerfData -Djava.net.preferIPv4Stack=true -Duser.home="$RMQ_RUN" \
  -Djava.io.tmpdir="$RMQ_RUN" -Dtls.server.mode=disabled \
  --add-opens=java.base/{java.nio,sun.nio.ch,jdk.internal.ref}=ALL-UNNAMED -cp "$RMQ_LIB/*" "$@"
"""


class Server(Process):
    def __init__(self, folder: Path, main: str, settings: dict[str, object]):
        super().__init__(folder, main)
        self.main = f"org.apache.rocketmq.{main}"
        lines = (f"{k}={v}\n" for k, v in (settings | {"bindAddress": "127.0.0.1"}).items())
        (self.folder / "settings").write_text("".join(lines))
        self.starts = 0

    def start(self) -> None:
        command = ["bash", "-c", JAVA, str(TOOLS), self.main, "-c", str(self.folder / "settings")]
        self.launch(command, env=os.environ | {"RMQ_RUN": str(self.folder)})
        self.starts += 1

        def has_booted() -> bool:
            assert self.running(), self.log_tail()
            return self.log().count("boot success") == self.starts

        wait_until(has_booted, START_S, self.log_tail, every=0.5)


class Replica(Server):
    def __init__(self, folder: Path, name_server: int, controller: int):
        self.client = Broker(broker_port(), name_server)
        settings = {
            "brokerClusterName": CLUSTER,
            "brokerName": BROKER_NAME,
            "brokerId": -1,
            "brokerRole": "SLAVE",
            "brokerIP1": "127.0.0.1",
            "brokerIP2": "127.0.0.1",
            "listenPort": self.client.port,
            "haListenPort": self.client.port + 1,
            "namesrvAddr": f"127.0.0.1:{name_server}",
            "enableControllerMode": "true",
            "controllerAddr": f"127.0.0.1:{controller}",
            "storePathRootDir": folder / "store",
        }
        super().__init__(folder, "broker.BrokerStartup", settings | DURABLE | SMALL)


class ReplicaSet:
    def __init__(self, folder: Path):
        self.name_server, self.controller = free_ports(2)
        settings = {
            "listenPort": self.name_server,
            "enableControllerInNamesrv": "true",
            "controllerDLegerGroup": "group",
            "controllerDLegerSelfId": "n0",
            "controllerDLegerPeers": f"n0-127.0.0.1:{self.controller}",
            "controllerStorePath": folder / "names/controller",
            "mappedFileSize": 16 << 20,
        }
        self.names = Server(folder / "names", "namesrv.NamesrvStartup", settings)
        self.replicas = [Replica(folder / n, self.name_server, self.controller) for n in "ab"]
        self.client = self.replicas[0].client

    def start(self) -> None:
        for server in (self.names, *self.replicas):
            server.start()
        self.await_in_sync()

    def stop(self) -> None:
        for server in (*self.replicas, self.names):
            if server.running():
                server.kill9()

    def master(self) -> Replica | None:
        route = self.client.call(ROUTE, b"", self.name_server, topic=CLUSTER)[2].decode()
        ports = re.findall(r'[{,]"?0"?:"[\d.]+:(\d+)"', route)
        return next((r for r in self.replicas if str(r.client.port) in ports), None)

    def await_in_sync(self) -> None:
        def in_sync() -> int:
            body = self.client.call(SYNC_STATE, f'["{BROKER_NAME}"]'.encode(), self.controller)[2]
            brokers = json.loads(body or "{}").get("replicasInfoTable", {}).values()
            return sum(len(broker["inSyncReplicas"]) for broker in brokers)

        wait_until(lambda: in_sync() == 2, START_S, "two replicas in sync", every=0.5)
