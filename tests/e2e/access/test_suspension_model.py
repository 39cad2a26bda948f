"""Random reloads: nothing forbidden is delivered, and nothing permitted is lost or overtaken."""

import contextlib
import random

import pytest

from kit.bursts import burst
from kit.permissions import access, await_suspended, change
from kit.node import await_equal
from kit.wire import Nothing, Wire

pytestmark = pytest.mark.dunlin
GROUP = "$share/g/jobs"
# The topics that each subscription matches.
FILTERS = {"a/#": {"a/1", "a/2"}, "a/1": {"a/1"}, "b": {"b"}, GROUP: {"jobs"}}
TOPICS = ["a/1", "a/2", "b", "jobs"]
STEPS = 40


def rights(filters):
    of_users = access("other", *filters)
    anonymous = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    for right in of_users["roles"][0]["topics"]:
        right["allow"] = "subscribe"
    anonymous["topics"].append({"filter": GROUP, "allow": "subscribe"})
    return of_users | {"anonymous": True, "roles": [*of_users["roles"], anonymous]}


class Model:
    def __init__(self, deploy, seed):
        self.random = random.Random(seed)
        self.filters = set(FILTERS)
        self.node = deploy.single({"access": rights(self.filters)})
        self.publisher = Wire.open(self.node.port, "p", 5)
        self.sent = dict.fromkeys(TOPICS, 0)
        self.got = {topic: set() for topic in TOPICS}
        self.on_their_way = {}  # of a forbidden topic, so many may have been sent before
        self.connect()
        for topic_filter in FILTERS:
            assert self.client.subscribe(topic_filter, 1) == 1

    def forbidden(self):
        """A role that allows a/# also allows a/1."""
        return set(FILTERS) - self.filters - ({"a/1"} if "a/#" in self.filters else set())

    def permitted_topics(self):
        return {topic for f in self.filters for topic in FILTERS[f]}

    def connect(self):
        props = {"session_expiry": 600, "receive_maximum": self.random.choice([3, 1000])}
        login = {"user": "u1", "password": "pw"}
        self.client = Wire.open(self.node.port, "c", 5, clean=False, props=props, **login)
        self.on_their_way = dict.fromkeys(set(TOPICS) - self.permitted_topics(), 0)

    def reconnect(self):
        if self.client and self.random.random() < 0.5:
            self.client.reset()
            self.client = None
        else:
            self.connect()
            assert self.client.connack.session_present

    def publish(self):
        messages = []
        for topic in self.random.choices(TOPICS, k=self.random.choice([1, 10, 700])):
            messages.append((topic, str(self.sent[topic])))
            self.sent[topic] += 1
        burst(self.publisher, messages)

    def reload(self, filters=None):
        self.filters = filters or self.filters ^ {self.random.choice(list(FILTERS))}
        change(self.node, "access", **rights(sorted(self.filters)))
        forbidden = set(TOPICS) - self.permitted_topics()
        self.on_their_way = {t: self.on_their_way.get(t, self.sent[t]) for t in forbidden}
        if self.client:
            await_suspended(self.node, "c", *self.forbidden())

    def take(self, timeout=None):
        m = self.client.take(timeout)
        number, got = int(m.payload), self.got[m.topic]
        assert number < self.on_their_way.get(m.topic, number + 1), f"{m.topic} is forbidden"
        assert m.topic == "jobs" or number <= len(got), f"{m.topic} {number} precedes {len(got)}"
        got.add(number)

    def read_some(self):
        with contextlib.suppress(Nothing):
            for _ in range(self.random.choice([1, 50, 400]) if self.client else 0):
                self.take(0.05)

    def catch_up(self):
        if not self.client:
            self.connect()
        while any(len(self.got[t]) < self.sent[t] for t in self.permitted_topics()):
            self.take()


@pytest.mark.parametrize("seed", range(4))
def test_random_reloads(deploy, seed):
    m = Model(deploy, seed)
    steps = [m.publish, m.reload, m.read_some, m.reconnect, m.catch_up]
    for step in m.random.choices(steps, [5, 5, 3, 3, 1], k=STEPS):
        step()
    m.reload(set(FILTERS))
    m.catch_up()
    if deploy.database:
        m.client.ping()
        m.client.go_offline()
        counted = "SELECT sum(messages) - (SELECT coalesce(sum(count), 0) FROM dunlin.chunk)"
        await_equal(lambda: deploy.database.sql(counted + " FROM dunlin.session"), "0")
