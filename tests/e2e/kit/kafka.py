"""A real Apache Kafka of this test run, and kafka-python as a client that shares no code with
librdkafka.

kafka = Kafka(folder).start(); topic = kafka.topic(); kafka.put(topic, [b"x"]); kafka.records(topic)
"""

import itertools
import os
import subprocess
from pathlib import Path

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition

from kit.certificates import Authority
from kit.java_clients import QUICK_JAVA
from kit.node import free_ports, wait_until

TOOLS = Path(__file__).resolve().parents[3] / "tools" / "kafka"
PARTITIONS = 3
USER, PASSWORD = "dunlin", "dunlin-secret"


def three_ports_in_a_row():
    while True:
        ports = free_ports(3)
        if ports[2] == ports[0] + 2:
            return ports


class Kafka:
    def __init__(self, folder):
        port, _, tls_port = three_ports_in_a_row()
        self.address, self.tls_address = f"127.0.0.1:{port}", f"127.0.0.1:{tls_port}"
        self.authority = Authority(folder, "kafka-ca")
        pair, keystore = self.authority.server(), Path(folder) / "keystore.pem"
        keystore.write_text(pair.key.read_text() + pair.certificate.read_text())
        self.env = {
            **os.environ,
            **QUICK_JAVA,
            "KAFKA_PORT": str(port),
            "KAFKA_RUN": f"{folder}/run",
            "KAFKA_KEYSTORE": str(keystore),
        }
        self.numbers = itertools.count()
        self.producer = self.admin_client = None

    def tool(self, script, **env):
        done = subprocess.run(
            [TOOLS / script],
            env={**self.env, **env},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=1200,
        )
        assert done.returncode == 0, done.stdout[-3000:]

    def start(self):
        self.tool("start.sh")
        return self

    def kill(self):
        self.admin_client = None
        self.tool("stop.sh", SIGNAL="KILL")

    def remove(self):
        if self.producer:
            self.producer.close(0.1)
        self.tool("stop.sh", SIGNAL="KILL", WIPE="1")

    def connector(self, **more):
        """A dead member leaves its group after 2 s instead of 10 s."""
        fast = [
            "session.timeout.ms=2000",
            "heartbeat.interval.ms=300",
            "topic.metadata.refresh.interval.ms=500",
        ]
        return {
            "name": "remote",
            "kafka": {"bootstrap_servers": self.address, "properties": fast, **more},
        }

    def admin(self):
        self.admin_client = self.admin_client or KafkaAdminClient(bootstrap_servers=self.address)
        return self.admin_client

    def topic(self, name=None, **configs):
        name = name or f"test.topic-{next(self.numbers)}"
        self.admin_client = None  # it fails after Kafka has closed its idle connection
        configs = {k.replace("_", "."): v for k, v in configs.items()}
        options = {"num_partitions": PARTITIONS, "replication_factor": 1, "configs": configs}
        self.admin().create_topics({name: options})
        return name

    def put(self, topic, values, partition=None, **headers):
        """Returns when Kafka has them."""
        self.producer = self.producer or KafkaProducer(
            bootstrap_servers=self.address, acks="all", reconnect_backoff_max_ms=500
        )
        for sent in [
            self.producer.send(topic, v, partition=partition, headers=list(headers.items()))
            for v in values
        ]:
            sent.get(30)

    def group_state(self, group):
        return self.admin().describe_groups([group])[group]["group_state"]

    def has_positions(self, group):
        """Whether the group g.TOPIC has committed an offset for each partition of the topic."""
        consumer = KafkaConsumer(
            bootstrap_servers=self.address, group_id=group, enable_auto_commit=False
        )
        committed = [
            consumer.committed(TopicPartition(group.removeprefix("g."), n))
            for n in range(PARTITIONS)
        ]
        consumer.close()
        return None not in committed

    def records(self, topic):
        """All that the topic has now."""
        consumer = KafkaConsumer(
            bootstrap_servers=self.address,
            auto_offset_reset="earliest",
            fetch_max_wait_ms=50,
            retry_backoff_ms=50,
        )
        partitions = [TopicPartition(topic, n) for n in range(PARTITIONS)]
        consumer.assign(partitions)
        count, found = sum(consumer.end_offsets(partitions).values()), []

        def complete():
            found.extend(itertools.chain(*consumer.poll(100).values()))
            return len(found) >= count

        wait_until(complete, 60, f"{count} records of {topic}", every=0)
        consumer.close()
        return found
