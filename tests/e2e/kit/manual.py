"""Reads the code blocks of the manual. A page is named by its path below docs/."""

import re
from pathlib import Path
from typing import NamedTuple

DOCS = Path(__file__).resolve().parents[3] / "docs"


class Block(NamedTuple):
    heading: str
    introduction: str  # the paragraph above the block, as one line
    language: str
    text: str

    def steps(self):
        """The commands of a console block, each with the output that it shows."""
        return re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", self.text, re.M)


def blocks(page):
    heading = ""
    pattern = r"(.*?)^```(\w*)[^\n]*\n(.*?)^```$|.+"
    for prose, language, text in re.findall(pattern, (DOCS / page).read_text(), re.M | re.S):
        heading = [heading, *re.findall("^#+ (.*)", prose, re.M)][-1]
        if text:
            yield Block(heading, " ".join(prose.strip().split("\n\n")[-1].split()), language, text)


def commands(page, heading):
    return [block.text for block in blocks(page) if block.heading == heading]


def console_steps(page):
    return [step for block in blocks(page) if block.language == "console" for step in block.steps()]


def matches(shown, output):
    """Spacing does not matter, and `...` matches anything."""
    pattern = ".*".join(re.escape(" ".join(part.split())) for part in shown.split("..."))
    return re.fullmatch(pattern, " ".join(output.split()))
