"""Runs the programs that the guides in docs/develop contain."""

import re
import sys
from pathlib import Path

from kit.node import Process

DOCS = Path(__file__).resolve().parents[3] / "docs/develop"


def program(page, name):
    """The code of the block that begins with ```language NAME."""
    found = re.search(
        rf"^```\w+ {re.escape(name)}\n(.*?)^```$", (DOCS / page).read_text(), re.M | re.S
    )
    assert found, f"{page} has no program {name}"
    return found.group(1)


def online_after(events):
    """The clients that the presence program shows as online after these status events."""
    shown = {}
    names = {"__name__": "online", "print": lambda client, text, **_: shown.update({client: text})}
    exec(program("backends.md", "online.py"), names)
    for event in events:
        names["track"](event)
    return {client for client, text in shown.items() if text == "is online"}


class Running(Process):
    """A program of a page, with the addresses of the test put in."""

    def __init__(self, folder, page, name, addresses):
        super().__init__(folder, name)
        code = program(page, name)
        # In one pass: the port 18083 that stands for 1883 is not the page's 8083.
        code = re.sub("|".join(map(re.escape, addresses)), lambda m: addresses[m[0]], code)
        self.source = self.folder / name
        self.source.write_text(code)

    def start(self, command, **more):
        self.launch(command, **more)
        return self

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.running():
            self.kill9()


def python(of):
    return of.start([sys.executable, "-u", str(of.source)])
