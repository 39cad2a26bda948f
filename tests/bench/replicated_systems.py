"""Three-node clusters with replicated persistent sessions, for replicated.py.

Each is a context manager that starts on an empty store and yields a `System`. The peers are
installed into ~/.cache/dunlin/peers at first use, which needs Go (NATS) and micromamba (RabbitMQ).
"""

import contextlib
import dataclasses
import os
import queue
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit.cluster import Cluster
from kit.node import Process, free_ports, port_open, wait_until
from kit.postgresql import Database, PostgreSQL
from kit.relay import Relay
from kit.wire import Closed, Nothing, Wire

BUILT = Path(__file__).resolve().parents[2] / "bazel-bin"
PEERS = Path(os.environ.get("DUNLIN_CACHE", Path.home() / ".cache/dunlin")) / "peers"
NATS, RABBITMQ = "2.15.3", "4.2.5"
# As docs/operate/high-availability.md advises. fsync stays on, unlike in tests.
POSTGRESQL_SETTINGS = """
shared_buffers = 1GB
min_wal_size = 1GB
max_wal_size = 4GB
checkpoint_timeout = 30min
wal_compression = lz4
autovacuum_naptime = 1s
"""


@dataclasses.dataclass
class System:
    ports: list[int]
    processes: Callable[[], dict[str, list[int]]]  # by role
    cluster: Cluster | None = None
    database: Database | None = None


class DelayLine(Relay):
    """Goes on reading while earlier data waits, so that the delay does not limit the bandwidth."""

    def _pump(self, a, b):
        waiting = queue.SimpleQueue()
        threading.Thread(target=self._deliver, args=(waiting, b), daemon=True).start()
        with contextlib.suppress(OSError):
            while data := a.recv(1 << 18):
                waiting.put((time.monotonic() + self.delay_s, data))
        waiting.put(None)

    @staticmethod
    def _deliver(waiting, sink):
        with contextlib.suppress(OSError):
            for due, data in iter(waiting.get, None):
                if (left := due - time.monotonic()) > 0:
                    time.sleep(left)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


def with_children(pid):
    return [pid, *map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split())]


@contextlib.contextmanager
def postgresql(standbys=2, wal_segments=20, settings=""):
    server = PostgreSQL(standbys, f"{POSTGRESQL_SETTINGS}wal_keep_size = 32MB\n{settings}")
    try:
        server.start()
        if wal_segments:
            server.preallocate_wal(wal_segments)
        os.sync()
        yield server.database()
    finally:
        server.remove()


@contextlib.contextmanager
def dunlin_on(database, program, nodes=3, more=None):
    config = {"node": {"reactors": 1}, "log": {"level": "warn"}} | database.config() | (more or {})
    server = database.server
    primary, *standbys = (server.pids(port)[0] for port in (server.primary, *server.standbys))
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(program, Path(folder), nodes, config)

        def processes():
            return {
                "nodes": [node.process.pid for node in cluster.nodes if node.running()],
                "primary": with_children(primary),
                "standbys": [pid for standby in standbys for pid in with_children(standby)],
            }

        try:
            cluster.start()
            yield System([node.port for node in cluster.nodes], processes, cluster, database)
        finally:
            for node in cluster.nodes:
                if node.running():
                    node.kill9()


@contextlib.contextmanager
def dunlin(program, round_trip_ms=0):
    """`round_trip_ms` is added between the nodes and the primary."""
    with postgresql(wal_segments=0) as database, contextlib.ExitStack() as stack:
        if round_trip_ms:
            line = DelayLine(database.server.primary, delay_s=round_trip_ms / 2000)
            stack.callback(line.cut)
            url = database.url.replace(f"127.0.0.1:{line.to}", f"127.0.0.1:{line.port}")
            database = Database(database.server, url)
        system = stack.enter_context(dunlin_on(database, program))
        # The payloads of dunlin-load compress far better than real ones.
        database.sql("ALTER TABLE dunlin.chunk ALTER messages SET STORAGE EXTERNAL")
        yield system


def accepts_sessions(node, port):
    assert node.running(), node.log_tail()
    try:
        Wire.open(port, f"probe-{port}").close()
    except (AssertionError, OSError, Closed, Nothing):
        return False
    return True


@contextlib.contextmanager
def peer_nodes(count):
    with tempfile.TemporaryDirectory() as folder:
        nodes = [Process(Path(folder) / f"n{n}", "peer") for n in range(count)]
        try:
            yield nodes
        finally:
            for node in nodes:
                if node.running():
                    node.kill9()


def await_peer(nodes, ports):
    for node, port in zip(nodes, ports, strict=True):
        wait_until(partial(accepts_sessions, node, port), 180, node.log_tail, every=1)
    return System(ports, lambda: {"nodes": [node.process.pid for node in nodes]})


@contextlib.contextmanager
def nats(api_timeout):
    """JetStream on files with three replicas, which acknowledges after fsync."""
    program = PEERS / f"nats-{NATS}/nats-server"
    if not program.exists():
        module = f"github.com/nats-io/nats-server/v2@v{NATS}"
        environment = os.environ | {"GOBIN": str(program.parent)}
        subprocess.run(["go", "install", module], env=environment, check=True)
    ports, clients, routes = free_ports(3), free_ports(3), free_ports(3)
    seeds = ", ".join(f"nats://127.0.0.1:{port}" for port in routes)
    with peer_nodes(3) as nodes:
        for n, node in enumerate(nodes):
            (node.folder / "conf").write_text(f"""
                server_name: n{n}
                listen: 127.0.0.1:{clients[n]}
                max_pending: 1GB
                write_deadline: "20s"
                cluster {{ name: c, listen: 127.0.0.1:{routes[n]}, routes: [{seeds}] }}
                jetstream {{ store_dir: "{node.folder}", max_file_store: 6GB,
                             sync_interval: always }}
                mqtt {{ host: 127.0.0.1, port: {ports[n]}, max_ack_pending: 32767,
                        ack_wait: "60s", js_api_timeout: "{api_timeout}", stream_replicas: 3 }}
            """)
            node.launch([program, "-c", node.folder / "conf"])
        yield await_peer(nodes, ports)


def rabbitmq_environment(node, n, distribution_port):
    return {
        "RABBITMQ_NODENAME": f"n{n}@localhost",
        "RABBITMQ_DIST_PORT": str(distribution_port),
        "RABBITMQ_CONFIG_FILE": str(node.folder / "rabbitmq.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(node.folder / "plugins"),
        "RABBITMQ_MNESIA_BASE": str(node.folder / "data"),
        "RABBITMQ_LOG_BASE": str(node.folder),
        "RABBITMQ_ALLOW_INPUT": "1",  # the start script then becomes the Erlang VM
        "RABBITMQ_SCHEDULER_BIND_TYPE": "u",  # or all nodes bind their first scheduler to one core
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-noinput +sbwt none +sbwtdcpu none +sbwtdio none",
    }


@contextlib.contextmanager
def rabbitmq():
    """Each session is a quorum queue with three members, which acknowledges after fsync."""
    home = PEERS / f"rabbitmq-{RABBITMQ}"
    if not home.exists():
        create = ["micromamba", "create", "-qy", "-p", home, "-c", "conda-forge"]
        subprocess.run([*create, f"rabbitmq-server={RABBITMQ}"], check=True)
    ports, distribution, (epmd_port,) = free_ports(3), free_ports(3), free_ports(1)
    members = "\n".join(
        f"cluster_formation.classic_config.nodes.{n + 1} = n{n}@localhost" for n in range(3)
    )
    with peer_nodes(4) as (*nodes, epmd):
        environment = os.environ | {
            "HOME": str(epmd.folder),
            "PATH": f"{home}/lib/rabbitmq/sbin:{home}/bin:{os.environ['PATH']}",
            "LC_ALL": "C.UTF-8",
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(epmd_port),
            "ERL_AFLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        }
        cookie = epmd.folder / ".erlang.cookie"
        cookie.write_text(os.urandom(16).hex())
        cookie.chmod(0o400)
        epmd.launch(["epmd"], env=environment)
        wait_until(lambda: port_open(epmd_port), 30, epmd.log_tail)
        for n, node in enumerate(nodes):
            (node.folder / "plugins").write_text("[rabbitmq_mqtt].")
            (node.folder / "rabbitmq.conf").write_text(
                f"listeners.tcp = none\ndistribution.listener.interface = 127.0.0.1\n{members}\n"
                "cluster_formation.peer_discovery_backend = classic_config\n"
                "log.console = true\nlog.console.level = warning\nlog.file = false\n"
                f"mqtt.listeners.tcp.1 = 127.0.0.1:{ports[n]}\n"
                "mqtt.tcp_listen_options.backlog = 4096\nmqtt.tcp_listen_options.nodelay = true\n"
                "mqtt.durable_queue_type = quorum\nmqtt.prefetch = 1024\n"
            )
            own = rabbitmq_environment(node, n, distribution[n])
            node.launch(["rabbitmq-server"], env=environment | own, cwd=node.folder)
        yield await_peer(nodes, ports)
