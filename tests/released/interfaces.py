#!/usr/bin/env python3
"""Compares the generated reference pages with those of the last release.

    interfaces.py                  prints what is gone or changed; exit code 1 if there is any
    interfaces.py --list FOLDER    lists the interfaces of the pages in FOLDER, for interfaces.txt

Another test checks that these pages match the program. interfaces_accepted.txt has the lines of
interfaces.txt that are meant to be gone.
"""

import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
PAGES = HERE.parents[1] / "docs/reference"


def names(text):
    return re.findall(r"`([^`]+)`", text)


def rows(text):
    """The cells of each table row that begins with a name."""
    for line in re.findall(r"^\| (`.*) \|$", text, re.M):
        yield [cell.strip() for cell in re.split(r"(?<!\\)\|", line)]


def sections(text):
    return re.findall(r"^#+ ([^\n]+)\n(.*?)(?=^#+ |\Z)", text, re.M | re.S)


def keys(text):
    for listed, kind, default, _, description in rows(text):
        values = re.findall(r"(?:^|<br>)`(\w+)`", description) if kind == "enum" else []
        for key in names(listed):
            yield f"key {key}: {kind} {default.strip('`')}".strip()
            yield from (f"key {key} takes {value}" for value in values)


def commands(text):
    for command, body in sections(text)[1:]:  # after the page's title
        yield f"command {command}"
        listed = [row[0] for row in rows(body)]
        listed += re.findall(r"^(?:Option|Argument) (`[^`]+`)", body, re.M)
        listed += re.findall(r"^Common options: (.*)", body, re.M)
        for option in re.findall(r"-[\w-]+", " ".join(listed)):
            yield f"command {command} takes {option}"


def routes_and_fields(text):
    for title, body in sections(text):
        if title == "Routes":
            for route, description, permission, _, response in rows(body):
                route = route.strip("`")
                yield f"route {route}: {permission}, {response.split()[0]}"
                query = names(description.partition("Query:")[2])
                yield from (f"route {route} takes {name}" for name in query)
        elif title.endswith(" object"):
            listed = [row[0] for row in rows(body)]
            listed += re.findall(r"^Fields: (.*?)\n$", body, re.M | re.S)
            listed += re.findall(r"^- (`\w+`)", body, re.M)
            yield from (f"field {title.split()[0]}.{name}" for name in names(" ".join(listed)))


def metrics(text):
    for metric, kind, labels, _ in rows(text):
        metric = metric.strip("`")
        yield f"metric {metric}: {kind}"
        yield from (f"metric {metric} has {label}" for label in names(labels))


def events(text):
    for event, _, _, fields in rows(text):
        event = event.strip("`")
        yield f"event {event}"
        yield from (f"event {event} has {field}" for field in names(fields))


READERS = {
    "configuration.md": keys,
    "cli.md": commands,
    "http-api.md": routes_and_fields,
    "metrics.md": metrics,
    "log-events.md": events,
}


def interfaces(folder):
    return {line for page, read in READERS.items() for line in read((folder / page).read_text())}


def lines_of(name):
    return set((HERE / name).read_text().splitlines())


def main():
    if sys.argv[1:2] == ["--list"]:
        print(*sorted(interfaces(Path(sys.argv[2]))), sep="\n")
        return 0
    released = lines_of("interfaces.txt")
    gone = released - interfaces(PAGES) - lines_of("interfaces_accepted.txt")
    print(*sorted(gone), f"{len(gone)} of {len(released)} are gone or changed", sep="\n")
    if gone:
        print("If that is intended, add these lines to tests/released/interfaces_accepted.txt.")
    return 1 if gone or not released else 0


if __name__ == "__main__":
    sys.exit(main())
