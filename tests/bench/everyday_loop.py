"""The event loop of everyday.py. Its timers are finer than the whole milliseconds of epoll."""

import heapq
import itertools
import os
import select
import socket
import time
from collections.abc import Callable

type Action = Callable[[], None]
WAIT_MAX_S = 60


class Loop:
    def __init__(self) -> None:
        self.epoll = select.epoll()
        self.readers: dict[int, tuple[socket.socket, Action]] = {}
        self.timers: list[tuple[float, int, Action]] = []
        self.order = itertools.count()
        self.alarm = os.timerfd_create(time.CLOCK_MONOTONIC)
        self.epoll.register(self.alarm, select.EPOLLIN)

    def close(self) -> None:
        for source, _ in self.readers.values():
            source.close()
        self.epoll.close()
        os.close(self.alarm)

    def watch(self, source: socket.socket, on_input: Action) -> None:
        self.readers[source.fileno()] = source, on_input
        self.epoll.register(source, select.EPOLLIN)

    def drop(self, source: socket.socket) -> None:
        """Also closes the socket."""
        del self.readers[source.fileno()]
        self.epoll.unregister(source)
        source.close()

    def at(self, due: float, action: Action) -> None:
        heapq.heappush(self.timers, (due, next(self.order), action))

    def turn(self, end: float) -> None:
        """Waits for input or a timer, until `end` at the latest."""
        due = min(end, self.timers[0][0]) if self.timers else end
        os.timerfd_settime(self.alarm, flags=os.TFD_TIMER_ABSTIME, initial=due)
        for reader in [self.readers.get(descriptor) for descriptor, _ in self.epoll.poll()]:
            if reader:
                reader[1]()
        now = time.monotonic()
        while self.timers and self.timers[0][0] <= now:
            heapq.heappop(self.timers)[2]()

    def run(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.turn(end)

    def run_until(self, holds: Callable[[], bool], fault: Callable[[], str]) -> None:
        end = time.monotonic() + WAIT_MAX_S
        while not holds():
            assert time.monotonic() < end, f"after {WAIT_MAX_S} s, {fault()}"
            self.turn(end)
