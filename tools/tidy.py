#!/usr/bin/env python3
"""Checks the style that no compiler checks: sizes, links, and which folder may include which.

tools/tidy.py prints one line for each fault and a count; the exit code is 1 when there is a fault. `bazel test //...` runs it."""
import collections
import functools
import pathlib
import re
import subprocess
import sys

from class_files import classes_defined
from function_lengths import function_lengths

LINES_MAX = 600
FUNCTION_LINES_MAX = 70
COLUMNS_MAX = 100
PAGE_COLUMNS_MAX = 160  # of Markdown
CODE = (".cpp", ".hpp")
CLASS_FILES_MAX = 2  # .cpp files that define the methods of one class
# These classes are older than that limit, and may not spread further.
SPREAD_CLASSES = {
    "dunlin::inbox::session_link": 3,
    "dunlin::inbox::writer": 3,
    "dunlin::load::worker": 7,
    "dunlin::other_nodes": 5,
    "dunlin::rules::outbound_core": 3,
    "dunlin::shard": 4,
}

# A folder may include itself and the folders of the rows above its own. A row's folders do not know each other.
# A folder stands for those of its subfolders that have no row, and they may include each other.
LAYERS = [
    ["base", "console"],
    ["storage", "broker/mqtt"],
    ["runtime"],
    ["broker/core", "broker/guard"],
    ["broker/access", "broker/routing/store"],
    ["net", "broker/modes/disk/store", "broker/modes/postgresql/client"],
    ["broker/access/catalog", "broker/mqtt_client"],
    ["rules", "cluster", "broker/commands"],
    ["broker/operate", "broker/bridge"],
    ["broker/operate/metrics"],
    ["broker/config/settings"],
    ["broker/config"],
    ["broker/api/http", "broker/node/process"],
    ["broker/api", "broker/routing"],
    ["broker/product/amqp", "broker/product", "broker/peers", "broker/session"],
    ["broker/session/control"],
    ["broker/modes/disk/session", "broker/modes/postgresql/inbox", "broker/modes/postgresql/commands"],
    ["broker/modes/takeover"],
    ["broker/modes/postgresql/spool", "broker/modes/postgresql/admin", "broker/node/identity"],
    ["broker/node/backends"],
    ["broker/node"],
    ["broker/cli"],
    ["load"],  # a program of its own
    ["broker"],  # main.cpp
]
# They may include what they need of each other; libraries include neither.
PROGRAMS = ("broker", "load")
# The registry also routes point-to-point messages to other nodes.
MODE_AWARE = "broker/session/ownership/registry.cpp"
# Who may include a mode, besides the mode itself. A cluster without a database takes over sessions
# that are on a disk.
MODE_USERS = {
    "broker/modes/postgresql/": ("broker/node/", "broker/cli/"),
    "broker/modes/disk/": ("broker/node/", "broker/cli/", "broker/modes/takeover/"),
    "broker/modes/takeover/": ("broker/node/",),
}
LAYER_OF = {folder: row for row, folders in enumerate(LAYERS) for folder in folders}

# Bazel runs this file through a symbolic link, which leads to the real source tree with its git repository. Git refuses
# the tree of another user, and Bazel hides the user's own settings, so the permission is given here.
root = pathlib.Path(__file__).resolve().parent.parent
listed = subprocess.run(["git", "-c", "safe.directory=*", "ls-files"], cwd=root, capture_output=True, text=True, check=True)
files = [name for name in listed.stdout.splitlines() if (root / name).exists()]
faults = []


def check_columns(name: str, lines: list[str]) -> None:
    for number, line in enumerate(lines, 1):
        if len(line) > COLUMNS_MAX and '"' not in line:  # the formatter does not break a text
            faults.append(f"{name}:{number}: {len(line)} columns, more than {COLUMNS_MAX}")


def check_sizes(name, lines):
    if len(lines) > LINES_MAX and not name.endswith("_test.cpp"):
        faults.append(f"{name}: {len(lines)} lines, more than {LINES_MAX}: split it by concept")
    check_columns(name, lines)
    for number, length in function_lengths(lines):
        if length > FUNCTION_LINES_MAX:
            faults.append(f"{name}:{number}: a function of {length} lines of code, more than {FUNCTION_LINES_MAX}")


def concept(name):
    """The folder of LAYERS that a file belongs to: rules for rules/queue/embedded_queue.hpp."""
    return next((str(folder) for folder in pathlib.PurePath(name).parents if str(folder) in LAYER_OF), None)


def check_includes(name, lines):
    user = concept(name)
    if user is None:
        faults.append(f"{name}: its folder has no place in the layers of tools/tidy.py")
        return
    for number, line in enumerate(lines, 1):
        include = re.match(r'#include (?:"|<(?=broker/))([^">]+)', line)
        if not include or include[1].startswith("proto/"):
            continue
        used = concept(include[1])
        below = used is not None and LAYER_OF[used] < LAYER_OF[user]
        broker_from_outside = (used or "").startswith("broker") and not user.startswith(PROGRAMS)
        for mode, users in MODE_USERS.items():
            if include[1].startswith(mode) and not name.startswith((mode, *users)):
                faults.append(f"{name}:{number}: only {', '.join(users)} may include {mode}")
        if used != user and (not below or broker_from_outside):
            faults.append(f"{name}:{number}: {user} may not include {include[1]} (see the layers in tools/tidy.py)")


def check_mode_independence(name: str, lines: list[str]) -> None:
    """A session reaches its mode only through the interfaces."""
    if not name.startswith("broker/session/") or name.startswith(MODE_AWARE):
        return
    for number, line in enumerate(lines, 1):
        code = line.split("//")[0]
        if re.search(r"(\.|->)(disk|clustered|inboxes)\b", code):
            faults.append(f"{name}:{number}: depends on the mode: use the ownership or storage")


def check_atomic_pointers(name: str, lines: list[str]) -> None:
    for number, line in enumerate(lines, 1):
        if re.search(r"atomic<std::(shared|weak)_ptr<", line):
            faults.append(f"{name}:{number}: has a data race in libstdc++: use base/locked_ptr.hpp")


def check_classes(names: list[str]) -> None:
    """Another file for the same class would meet LINES_MAX, and make nothing easier to read."""
    files_of = collections.defaultdict(list)
    for name in names:
        for defined in classes_defined((root / name).read_text().splitlines()):
            files_of[defined].append(name)
    for defined, found in files_of.items():
        if len(found) > (limit := SPREAD_CLASSES.get(defined, CLASS_FILES_MAX)):
            places = ", ".join(found)
            faults.append(f"{places}: {defined} is in more than {limit} files: extract a type")
    for defined, limit in SPREAD_CLASSES.items():
        if (count := len(files_of[defined])) < limit:
            faults.append(f"tools/tidy.py: {defined} is in {count} files: update SPREAD_CLASSES")


def check_test_imports():
    for name in (name for name in files if name.startswith("tests/") and name.endswith(".py")):
        for module in re.findall(r"^ *(?:from|import) (test_\w+)", (root / name).read_text(), re.M):
            faults.append(f"{name}: imports {module}: move the shared code to tests/e2e/kit")


def check_folders():
    table = (root / "ARCHITECTURE.md").read_text()
    for folder in sorted({name.split("/")[0] for name in files if "/" in name}):
        if not folder.startswith(".") and f"| `{folder}/`" not in table:
            faults.append(f"ARCHITECTURE.md: the table of folders lacks {folder}/")


@functools.lru_cache
def anchors(page):
    """The headings of a page, as links name them."""
    headings = re.findall(r"^#+ (.+)$", page.read_text(), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def check_pages():
    """Markdown: no broken links, and no long lines outside tables, whose rows cannot wrap."""
    for name in (name for name in files if name.endswith(".md")):
        for number, line in enumerate((root / name).read_text().splitlines(), 1):
            for path, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", line):
                target = (root / name).parent / path if path else root / name
                if not target.exists() or anchor and anchor not in anchors(target):
                    faults.append(f"{name}:{number}: nothing is at {path}{'#' if anchor else ''}{anchor}")
            if len(line) > PAGE_COLUMNS_MAX and not line.startswith("|"):
                faults.append(f"{name}:{number}: {len(line)} columns, more than {PAGE_COLUMNS_MAX}")


sources = [name for name in files if name.endswith(CODE)]
for source in sources:
    text = (root / source).read_text().splitlines()
    check_sizes(source, text)
    check_atomic_pointers(source, text)
    if not source.startswith("tests/"):
        check_includes(source, text)
        check_mode_independence(source, text)
for schema in (name for name in files if name.endswith(".proto")):
    check_columns(schema, (root / schema).read_text().splitlines())
check_classes([s for s in sources if s.endswith(".cpp") and not s.startswith("tests/")])
check_test_imports()
check_folders()
check_pages()
for fault in faults:
    print(fault)
print(f"{len(faults)} faults in {len(files)} files")
sys.exit(1 if faults else 0)
