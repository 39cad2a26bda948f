"""What a situation is written with: the nodes of one program, its parties, and time.

Receivers connect to the node `far`. A party's publishers alternate between `near` and `far`, and
begin with `near`. On disk, these are the same node.
begin() adds the bystanders, which share the topics `up/#` with the situation's own parties.
"""

import itertools
import os
import subprocess
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor

from clients import ApiCaller, Client, Loop, Visitor
from kit.mock_backends import MockWebhook
from kit.node import merge
from kit.operator import reload, rewrite
from kit.rules import check
from kit.slow import WAIT_S
from ledger import Ledger, Publishers, Receivers, Visitors

QUIET_S = 4  # what has not arrived after so long without any progress is lost
PASSERS_BY = "publishes and closes"
SYNC = """#include <unistd.h>
int fsync(int fd) { return usleep(MICROSECONDS), 0; }
int fdatasync(int fd) { return fsync(fd); }
"""


class Scene:
    """`meeting` keeps the scenes of the two programs in step; `stack` ends what they start."""

    def __init__(self, deployment, store, meeting, stack):
        self.deployment, self.store, self.meeting, self.stack = deployment, store, meeting, stack
        self.loop, self.ledger = Loop(), Ledger()
        self.clients, self.numbers = [], itertools.count()
        self.is_restarting = False

    # The nodes

    def start(self, config=None, if_known=None, sync_ms=1):
        """`if_known` is configuration that a program may be too old for.

        Each sync of a node takes `sync_ms`, so that the real disk adds no noise.
        """
        config, folder = merge(self.store, config or {}), self.deployment.folder
        if if_known and check(self.deployment.binary, folder, if_known).returncode == 0:
            config = merge(config, if_known)
        library = folder / "sync.so"
        options = "-shared", "-fPIC", f"-DMICROSECONDS={sync_ms * 1000}", "-xc", "-"
        subprocess.run(["cc", "-o", library, *options], input=SYNC, text=True, check=True)
        os.environ["LD_PRELOAD"] = str(library)  # each scene has its own process
        self.near, self.far = self.deployment.pair(config)

    def reload(self, **sections):
        for node in self.deployment.nodes:
            rewrite(node, **sections)
            status, response = self.call(reload, node)
            assert status == 200, response

    def restart(self, node, kill=False, first=None):
        """No bystander publishes and closes meanwhile, since chance would decide on its loss.

        The node's other clients return after the client `first`.
        """
        self.is_restarting = True
        self.run(0.2)
        self.wait_for(self.ledger.parties[PASSERS_BY].is_settled, 5)
        began = time.monotonic()
        self.call(node.kill9 if kill else node.stop)
        self.run(0.1)  # the clients notice it
        present = [c for c in self.clients if isinstance(c, Client) and c.connect_at is not None]
        later = [c for c in present if first and c is not first and c.port == node.port]
        for client in later:
            client.connect_at = None
        self.call(node.start)
        self.run(WAIT_S, lambda: not first or first.is_ready)
        for client in later:
            client.join()
        self.run(WAIT_S, lambda: all(client.is_ready for client in present))
        self.ledger.outage = began, time.monotonic()
        self.wait_for(lambda: True)
        self.is_restarting = False

    # The parties

    def publishers(self, name, count=1, **options):
        """See clients.Options."""
        party = self.ledger.add(name, Publishers(self.ledger))
        nodes = itertools.islice(itertools.cycle((self.near, self.far)), count)
        return self._connect([self._client(node, party, None, options) for node in nodes])

    def receiver(self, name, topic_filter="up/#", publishes_as=None, kind=Client, **options):
        """Receivers with the same name form one party, such as the members of a group."""
        ledger = self.ledger
        party = ledger.parties.get(name) or ledger.add(name, Receivers(ledger, topic_filter))
        publishers = publishes_as and ledger.add(publishes_as, Publishers(ledger))
        if options.get("no_local"):
            party.own = publishers.sent
        return self._connect([self._client(self.far, publishers, party, options, kind)])[0]

    def visit(self, name, topic, count=1, linger=0.0, politely=True, to=(), **options):
        """A new client publishes below `up/`, and leaves whether or not it has its PUBACKs.

        Its messages must reach the second receiver, and the clients in `to`.
        """
        party = self.ledger.parties.get(name) or self._visitors(name, to)
        client_id = f"visitor{next(self.numbers)}"
        how = topic, count, linger, politely
        Visitor(self.loop, self.near.port, client_id, party, *how, **options)

    def api_caller(self, name, qos, patience=None, to=()):
        """With `patience`, it is judged like a client of visit(), and must follow begin()."""
        ledger = self.ledger
        party = self._visitors(name, to) if patience else ledger.add(name, Publishers(ledger))
        self.clients.append(ApiCaller(self.loop, self.near.api, party, qos, patience or WAIT_S))
        return self.clients[-1]

    def webhook(self, name, topic_filter):
        """The endpoint of an outbound rule. It responds with 503 until `is_up` is set."""
        party = self.ledger.add(name, Receivers(self.ledger, topic_filter))
        hook, accepted = self.stack.enter_context(MockWebhook()), deque()

        def answer(payloads):  # on the server's threads
            if not hook.is_up:
                return 503
            accepted.extend(payloads)
            return 200

        def record(now):
            while accepted:
                party.receive(int(accepted.popleft()), now)

        hook.answer, hook.is_up = answer, False
        self.loop.tasks.append(record)
        return hook

    def _visitors(self, name, to):
        others = (client.receivers for client in to)
        return self.ledger.add(name, Visitors(self.ledger, self.second, *others))

    def _client(self, node, publishers, receivers, options, kind=Client):
        client_id = f"client{next(self.numbers)}"
        return kind(self.loop, node.port, client_id, publishers, receivers, **options)

    def _connect(self, clients):
        self.clients += clients
        self._await(lambda: all(c.is_ready for c in clients), "the clients do not connect")
        return clients

    # What has happened before the beginning

    def backlog(self, receiver, count, topic="up/old", size=0):
        """The receiver leaves, and so many messages are queued for it."""
        receiver.leave()
        assert self._upload(topic, count, size, window=1000) == count, "the backlog is refused"

    def fill_spool(self, topic):
        """Publishes to a rule with a spool of 1 MiB on `near`, until no message fits."""
        for size in (50_000, 2000, 0):
            assert any(self._upload(topic, 30, size) < 30 for _ in range(20)), "no spool fills"

    def _upload(self, topic, count, size=0, **options):
        """Returns the number of acknowledged messages."""
        party = Publishers(self.ledger)
        client = self._client(self.near, party, None, options | {"version": 5, "clean": True})
        for _ in range(count):
            client.publish(topic, size)
        self._await(lambda: not client.unsent and not client.in_flight, "an upload does not end")
        client.leave()
        return sum(message.is_acknowledged for message in party.sent)

    # Time

    def begin(self):
        """Connects the bystanders, and starts to measure."""
        self.second = self.receiver("second receiver").receivers
        device = self.receiver("other topic, receives", "other/#", "other topic, publishes")
        self.wait_for(lambda: True)
        self.ledger.began, self.loop.stall = time.monotonic(), 0.0
        self.offer([device], 10, "other/state")
        self.every(1 / 4, self._pass_by)

    def _pass_by(self, _):
        if not self.is_restarting:
            self.visit(PASSERS_BY, "up/visitor", clean=True)

    def offer(self, clients, rate, topic="up/report", size=0):
        """From now on, the clients take turns to publish so many messages per second in all."""
        self.every(1 / rate, lambda n: clients[n % len(clients)].publish(topic, size))

    def every(self, seconds, action):
        """Calls action(0), action(1) and so on, until the situation ends."""
        began, calls = time.monotonic(), 0

        def task(now):
            nonlocal calls
            while began + calls * seconds <= now < self.ledger.ended:
                action(calls)
                calls += 1

        self.loop.tasks.append(task)

    def run(self, seconds, until=lambda: False):
        """After a run with a condition, wait_for() brings the two programs into step again."""
        self.loop.run(seconds, until)

    def wait_for(self, holds, seconds=20):
        """Runs until it holds with both programs, so that both play for the same time.

        A timeout is no error: the figures show what has not happened.
        """
        self.loop.run(seconds, holds)
        self.meeting.arrive()
        assert self.loop.run(10 * WAIT_S, self.meeting.is_complete), "the other program hangs"

    def call(self, function, *arguments):
        """Makes a blocking call while the clients go on."""
        with ThreadPoolExecutor(1) as thread:
            result = thread.submit(function, *arguments)
            self._await(result.done, f"{function.__name__} does not return")
            return result.result()

    def finish(self):
        """Ends the load, lets every client return and catch up, and gives the figures."""
        self.ledger.ended = time.monotonic()
        for client in self.clients:
            client.unsent.clear()
            if isinstance(client, Client):
                client.options.rate = None
                client.join()
        connections = [client for client in self.clients if isinstance(client, Client)]
        self.loop.run(WAIT_S, lambda: all(client.is_ready for client in connections))
        quiet_since, deadline = time.monotonic(), time.monotonic() + 2 * WAIT_S
        while (now := time.monotonic()) < quiet_since + QUIET_S:
            assert now < deadline, "the queues do not drain"
            before = self.ledger.events
            self.loop.run(0.3)
            if self.ledger.events != before:
                quiet_since = time.monotonic()
            elif self.ledger.is_settled():
                break
        return self.ledger.figures(time.monotonic())

    def _await(self, holds, complaint):
        assert self.loop.run(2 * WAIT_S, holds), complaint
