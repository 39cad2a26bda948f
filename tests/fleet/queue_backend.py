"""The backend at RocketMQ: it reads reports and receipts, and sends messages and commands."""

import contextlib
import struct
import time
from collections import Counter, deque

from mqtt_backends import Background

# Every node needs a queue of `down` to take part in the inbound rule.
QUEUES = {"reports": 4, "receipts": 2, "down": 10}
GROUP = "GID_fleet"
BATCH = 800
BROKER_CONF = f"""maxTransferCountOnMessageInMemory={BATCH}
maxTransferBytesOnMessageInMemory=4194304
"""
PULL, SEND_BATCH = 11, 320
BODY_AT = 88  # in a stored message


class QueueBackend(Background):
    def __init__(self, server, reports, receipts):
        super().__init__("the backend at RocketMQ")
        self.server = server
        self.readers = {"reports": reports.note, "receipts": receipts.note}
        self.offsets = Counter()
        self.unsent = [deque() for _ in range(QUEUES["down"])]

    def send(self, device, body, **properties):
        tail = "".join(f"{name}\x01{value}\x02" for name, value in properties.items()).encode()
        head = struct.pack(">5I", 22 + len(body) + len(tail), 0, 0, 0, len(body))
        message = head + body + struct.pack(">H", len(tail)) + tail
        self.unsent[device % len(self.unsent)].append(message)

    def turn(self):
        sent = 0
        with contextlib.suppress(OSError, struct.error):  # RocketMQ is down
            sent = sum(self.put(queue) for queue, unsent in enumerate(self.unsent) if unsent)
            # Sending to a busy RocketMQ takes seconds, so one batch per turn would fall behind.
            for topic in self.readers:
                for queue in range(QUEUES[topic]):
                    while self.pull(topic, queue) >= BATCH // 2:
                        pass
        if sent < BATCH // 2:
            self.closed.wait(0.4)

    def put(self, queue):
        unsent = self.unsent[queue]
        batch = [unsent[n] for n in range(min(BATCH, len(unsent)))]
        header = {"a": "fleet", "b": "down", "c": "TBW102", "d": 4, "e": queue, "f": 0, "h": 0}
        header |= {"g": time.time_ns() // 10**6, "i": "WAIT\x01true", "m": "true"}
        if self.server.call(SEND_BATCH, b"".join(batch), **header)[0] != 0:
            return 0
        for _ in batch:
            unsent.popleft()
        return len(batch)

    def pull(self, topic, queue):
        _, _, data = self.server.call(
            PULL,
            consumerGroup="TOOLS_CONSUMER",
            topic=topic,
            queueId=queue,
            queueOffset=self.offsets[topic, queue],
            maxMsgNums=BATCH,
            sysFlag=4,
            commitOffset=0,
            suspendTimeoutMillis=0,
            subscription="*",
            subVersion=0,
            expressionType="TAG",
        )
        at = count = 0
        while at < len(data):
            size, offset, length = struct.unpack_from(">I16xQ56xI", data, at)
            if at + size > len(data):  # the broker was killed in the middle of its response
                break
            self.readers[topic](data[at + BODY_AT : at + BODY_AT + length])
            self.offsets[topic, queue] = offset + 1
            at, count = at + size, count + 1
        return count
