"""Enough of RocketMQ for an inbound rule to find its position. Port: PORT_BASE + 31."""

import json
import socketserver
import struct
import threading

import kit

PORT = kit.BASE + 31
ADDRESS = f"127.0.0.1:{PORT}"
PULL, READ_OFFSET, COMMIT, OFFSET_AT, HEARTBEAT, MEMBERS, ROUTE = 11, 14, 15, 29, 34, 38, 105
NO_TOPIC, NOTHING_NEW, NO_OFFSET = 17, 19, 22


def entry(topic, offset, stored_ms, body):
    rest = (
        struct.pack(
            ">I12xqq4xq8xq20xI", 0xDAA320A7, offset, offset, stored_ms, stored_ms, len(body)
        )
        + body.encode()
    )
    rest += bytes([len(topic)]) + topic.encode() + kit._str(f"UNIQ_KEY\1{topic}-{offset}\2")
    return struct.pack(">I", 4 + len(rest)) + rest


class RocketMQ(socketserver.ThreadingTCPServer):
    """Each of `topics` has one queue: a list of (time of storing in ms, body). No group has offsets
    at first."""

    allow_reuse_address = daemon_threads = True

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while sizes := self.rfile.read(8):
                size, head_size = struct.unpack(">II", sizes)
                head = json.loads(self.rfile.read(head_size))
                code, fields, body = self.server.answer(
                    head["code"], head["extFields"], self.rfile.read(size - 4 - head_size)
                )
                head = json.dumps(
                    {
                        "code": code,
                        "opaque": head["opaque"],
                        "flag": 1,
                        "extFields": {k: str(v) for k, v in fields.items()},
                    }
                ).encode()
                self.wfile.write(
                    struct.pack(">II", 4 + len(head) + len(body), len(head)) + head + body
                )

    def __init__(self, topics):
        super().__init__(("127.0.0.1", PORT), self.Handler)
        self.topics, self.offsets, self.readers = topics, {}, {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def answer(self, code, f, body):
        queue, place = self.topics.get(f.get("topic")), (f.get("topic"), f.get("queueId"))
        if "topic" in f and queue is None:
            return NO_TOPIC, {}, b""
        if code == ROUTE:
            return (
                0,
                {},
                json.dumps(
                    {
                        "brokerDatas": [{"brokerName": "a", "brokerAddrs": {"0": ADDRESS}}],
                        "queueDatas": [
                            {"brokerName": "a", "perm": 6, "readQueueNums": 1, "writeQueueNums": 1}
                        ],
                    }
                ).encode(),
            )
        if code == PULL:
            at = int(f["queueOffset"])
            found = [
                entry(f["topic"], n, *m)
                for n, m in enumerate(queue[at : at + int(f["maxMsgNums"])], at)
            ]
            return (
                0 if found else NOTHING_NEW,
                {"nextBeginOffset": at + len(found), "minOffset": 0, "maxOffset": len(queue)},
                b"".join(found),
            )
        if code == READ_OFFSET:
            return (
                (0, {"offset": self.offsets[place]}, b"")
                if place in self.offsets
                else (NO_OFFSET, {}, b"")
            )
        if code == OFFSET_AT:
            return (
                0,
                {"offset": sum(stored_ms < int(f["timestamp"]) for stored_ms, _ in queue)},
                b"",
            )
        if code == MEMBERS:
            return (
                0,
                {},
                json.dumps({"consumerIdList": [self.readers.get(f["consumerGroup"], "")]}).encode(),
            )
        if code == COMMIT:
            self.offsets[place] = int(f["commitOffset"])
        if (
            code == HEARTBEAT
        ):  # the first node stays the only member, so that no rebalance repeats a message
            self.readers.setdefault(
                json.loads(body)["consumerDataSet"][0]["groupName"], json.loads(body)["clientID"]
            )
        return 0, {}, b""

    def handle_error(self, *_):  # a node has closed its connection
        pass

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
