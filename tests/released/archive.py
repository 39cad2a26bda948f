"""An archive with the data of a stopped node and of a killed node, and a dump of PostgreSQL."""

import io
import sys
import tarfile
import tempfile
from pathlib import Path

from additions import PostgreSQL, node

ENDINGS = ("stop", "kill")


def run(one, work, ending="stop"):
    try:
        one.start()
        result = work(one)
        assert ending == "kill" or one.stop() == 0
        return result
    finally:
        one.kill()


def without_owner(entry):
    return entry.replace(uid=0, gid=0, uname="", gname="", deep=False)


def fill(program, path, store, settings):
    with tempfile.TemporaryDirectory() as work:
        for ending in ENDINGS:
            run(node(program, f"{work}/{ending}", **settings), store, ending)
            closed = Path(work, ending, "data/closed")  # its first line names this folder
            closed.write_text("/etc/dunlin/dunlin.yaml\n" + closed.read_text().partition("\n")[2])
        with PostgreSQL() as server:
            run(node(program, f"{work}/postgresql", 0, **settings), store, "kill")
            dump, entry = server.dump(), tarfile.TarInfo("postgresql.sql")
        entry.size = len(dump)
        with tarfile.open(path, "w:gz") as archive:
            for ending in ENDINGS:
                archive.add(f"{work}/{ending}/data", f"{ending}/data", filter=without_owner)
            archive.addfile(entry, io.BytesIO(dump))


def check(program, path, faults, settings):
    def listed(one):
        return list(faults(one))

    with tarfile.open(path) as archive, tempfile.TemporaryDirectory() as work:
        archive.extractall(work, filter="tar")  # the default drops the folders' modes
        results = {
            ending: run(node(program, f"{work}/{ending}", **settings), listed) for ending in ENDINGS
        }
        with PostgreSQL() as server:
            server.load(Path(work, "postgresql.sql").read_bytes())
            results["postgresql"] = run(node(program, f"{work}/postgresql", 0, **settings), listed)
    for name, wrong in results.items():
        print(f"{'BROKEN' if wrong else 'whole'}: {path} ({name})", *wrong, sep="; ")
    return any(results.values())


def main(usage, store, faults, settings, settings_to_open=None):
    """`store` and `faults` are called with each running node. The latter yields what is wrong."""
    match sys.argv[1:]:
        case ["fill", program, path]:
            fill(program, path, store, settings)
        case ["open", program, path]:
            sys.exit(check(program, path, faults, settings_to_open or settings))
        case _:
            sys.exit(usage)
