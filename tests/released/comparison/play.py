"""Plays one situation on two programs at the same time, so that both meet the same noise."""

import contextlib
import multiprocessing
import shutil
import signal
import traceback
from dataclasses import dataclass

from kit.deployment import DISK, Deployment
from kit.postgresql import shared_server
from mixed import OLD_NODE, MixedDeployment
from scene import Scene
from verdict import Figures

FORK = multiprocessing.get_context("fork")
GONE = 2**30


@dataclass
class Outcome:
    figures: dict[str, Figures] | None = None
    stall: float = 0.0  # the longest time for which the clients' process did not run
    error: str = ""


class Meeting:
    """A barrier for two processes that does not block, so that their clients go on."""

    def __init__(self, arrivals, side):
        self.arrivals, self.side = arrivals, side

    def arrive(self):
        self.arrivals[self.side] += 1

    def is_complete(self):
        return min(self.arrivals) >= self.arrivals[self.side]

    def leave(self):
        self.arrivals[self.side] = GONE


def play_both(situation, kind, programs, folder):
    """The outcomes with the old and the new program. The nodes' logs stay in `folder`."""
    shutil.rmtree(folder, ignore_errors=True)
    arrivals, pipes = FORK.RawArray("i", 2), []
    with contextlib.ExitStack() as stack:
        for side, (name, program) in enumerate(zip(("old", "new"), programs)):
            store = {}
            if kind != DISK:
                database = shared_server().database()
                stack.callback(database.drop)
                store = database.config()
            (folder / name).mkdir(parents=True)
            if kind in OLD_NODE:
                deployment = MixedDeployment(kind, str(programs[0]), str(program), folder / name)
            else:
                deployment = Deployment(kind, str(program), folder / name)
            reader, writer = FORK.Pipe(duplex=False)
            arguments = situation, deployment, store, Meeting(arrivals, side), writer
            process = FORK.Process(target=_play, args=arguments)
            process.start()
            stack.callback(process.join)
            writer.close()
            pipes.append(reader)
        return [pipe.recv() for pipe in pipes]


def _play(situation, deployment, store, meeting, pipe):
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # stops the nodes, too
    try:
        with deployment, contextlib.ExitStack() as stack:
            stack.callback(meeting.leave)
            scene = Scene(deployment, store, meeting, stack)
            situation(scene)
            outcome = Outcome(scene.finish(), scene.loop.stall)
    except Exception:
        outcome = Outcome(error=traceback.format_exc())
    for node in deployment.nodes:
        shutil.rmtree(node.data_dir, ignore_errors=True)
    pipe.send(outcome)
