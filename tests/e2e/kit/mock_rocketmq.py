"""RocketMQ masters that take messages in both protocols, and whose replicas a test controls."""

import contextlib
import itertools
import json
import os
import socketserver
import struct
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from kit.envelope import fields
from kit.wire import varint

FLUSH_DISK_TIMEOUT, SLAVE_NOT_AVAILABLE, FLUSH_SLAVE_TIMEOUT = 10, 11, 12
GRPC_CODES = {
    0: 20000,
    FLUSH_DISK_TIMEOUT: 50401,
    SLAVE_NOT_AVAILABLE: 50002,
    FLUSH_SLAVE_TIMEOUT: 50402,
}
ROUTE, SEND, SEND_BATCH = 105, 310, 320
QUEUES = 8  # of each topic on each master


def field(number: int, value: int | bytes) -> bytes:
    """In protobuf's wire format."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def bodies_of_batch(data: bytes) -> Iterator[bytes]:
    while data:
        size, length = struct.unpack_from(">I12xI", data)
        yield data[20 : 20 + length]
        data = data[size:]


class MockMaster(socketserver.ThreadingTCPServer):
    """Also a name server. While `code` is set, it responds with that to each send."""

    daemon_threads = True

    def __init__(self, name: str, cluster: list[MockMaster]) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.name, self.cluster, self.code = name, cluster, 0
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.proxy_port = 0
        self._batches: list[tuple[str, int, list[bytes]]] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def store(self, topic: str, bodies: list[bytes]) -> int:
        code = self.code
        self._batches.append((topic, code, bodies))
        return code

    def replicated(self, topic: str) -> list[bytes]:
        """The messages that would survive a failover."""
        batches = [b for t, code, b in self._batches if t == topic and code == 0]
        return list(itertools.chain(*batches))

    def unreplicated(self, topic: str) -> list[list[bytes]]:
        """The other messages, by request."""
        return [b for t, code, b in self._batches if t == topic and code != 0]

    def finish_request(self, request: Any, client_address: Any) -> None:
        with contextlib.suppress(OSError), request.makefile("rb") as stream:
            while sizes := stream.read(8):
                size, header_size = struct.unpack(">II", sizes)
                asked = json.loads(stream.read(header_size))
                code, body = self._respond(asked, stream.read(size - 4 - header_size))
                header = json.dumps({"code": code, "opaque": asked["opaque"], "flag": 1}).encode()
                sizes = struct.pack(">II", 4 + len(header) + len(body), len(header))
                request.sendall(sizes + header + body)

    def _respond(self, asked: dict[str, Any], body: bytes) -> tuple[int, bytes]:
        if asked["code"] == ROUTE:
            queues = {"perm": 6, "readQueueNums": QUEUES, "writeQueueNums": QUEUES}
            masters = [{"brokerName": m.name, "brokerAddrs": {0: m.address}} for m in self.cluster]
            topic = [{"brokerName": m.name} | queues for m in self.cluster]
            return 0, json.dumps({"brokerDatas": masters, "queueDatas": topic}).encode()
        bodies = {SEND: lambda: [body], SEND_BATCH: lambda: list(bodies_of_batch(body))}
        return self.store(asked["extFields"]["b"], bodies[asked["code"]]()), b""

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class MockProxy:
    """A gRPC proxy. With `inside`, it sends only to that master, and otherwise to all in turn."""

    def __init__(self, cluster: list[MockMaster], inside: MockMaster | None = None) -> None:
        os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # its handlers would run for each child
        import grpc  # slow to load, and absent from the first tier's environment

        self.cluster, self.inside = cluster, inside
        self.turns = itertools.count()
        methods = {"QueryRoute": self._route, "SendMessage": self._send}
        service = grpc.method_handlers_generic_handler(
            "apache.rocketmq.v2.MessagingService",
            {name: grpc.unary_unary_rpc_method_handler(f) for name, f in methods.items()},
        )
        options = [("grpc.so_reuseport", 0)]
        self.server = grpc.server(ThreadPoolExecutor(1), [service], options=options)
        self.port = self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()

    def _route(self, *_: object) -> bytes:
        response = field(1, field(1, GRPC_CODES[0]))
        for master in self.cluster:
            port = master.proxy_port if self.inside else self.port
            endpoints = field(2, field(1, b"127.0.0.1") + field(2, port))
            broker = field(1, master.name.encode()) + field(3, endpoints)
            response += field(2, field(3, 4) + field(4, broker)) * QUEUES  # READ_WRITE
        return response

    def _send(self, request: bytes, _: object) -> bytes:
        messages = [dict(fields(m)) for _, m in fields(request)]
        topic = dict(fields(messages[0][1]))[2].decode()
        master = self.inside or self.cluster[next(self.turns) // QUEUES % len(self.cluster)]
        return field(1, field(1, GRPC_CODES[master.store(topic, [m[4] for m in messages])]))

    def close(self) -> None:
        self.server.stop(0).wait()


class MockRocketMQ(contextlib.ExitStack):
    """Masters with one connector for each way to reach them."""

    def __init__(self, masters: int) -> None:
        super().__init__()
        self.masters: list[MockMaster] = []
        for n in range(masters):
            master = self.enter_context(MockMaster(f"broker-{n}", self.masters))
            master.proxy_port = self._start_proxy(master)
            self.masters.append(master)
        self.shared_proxy_port = self._start_proxy(None)

    def _start_proxy(self, inside: MockMaster | None) -> int:
        proxy = MockProxy(self.masters, inside)
        self.callback(proxy.close)
        return proxy.port

    def connectors(self, **more: object) -> list[dict[str, object]]:
        first = self.masters[0]
        sections = {
            "remoting": {"name_servers": [first.address]},
            "local_proxy": {"endpoint": f"127.0.0.1:{first.proxy_port}"},
            "shared_proxy": {"endpoint": f"127.0.0.1:{self.shared_proxy_port}"},
        }
        common = {"batch": "full", "request_timeout_ms": 30_000, **more}
        return [{"name": name, "rocketmq": keys | common} for name, keys in sections.items()]

    def replicated(self, topic: str) -> set[bytes]:
        return {body for master in self.masters for body in master.replicated(topic)}
