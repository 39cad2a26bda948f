"""A client that follows its session from node to node."""

import itertools
import time

from kit.wire import Closed, Wire, connect


class Roamer:
    """Connects to the next node when its connection ends, and finds its session there."""

    def __init__(self, nodes, name):
        self.nodes, self.name, self.wire = itertools.cycle(nodes), name, None

    def call(self, function):
        """function(wire), again at another node if the connection ends meanwhile."""
        while True:
            try:
                if self.wire is None:
                    wire = Wire(next(self.nodes).port)
                    wire.send(connect(self.name, clean=False))
                    answer = wire.expect("connack")
                    if answer.reason:  # the node begins to stop
                        continue
                    assert answer.session_present is True, self.name
                    self.wire = wire
                return function(self.wire)
            except (Closed, OSError):
                self.wire = None
                time.sleep(0.01)
