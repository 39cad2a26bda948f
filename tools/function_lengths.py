"""Measures the functions of a C++ file that clang-format has formatted."""

import re
from collections.abc import Iterator

NOT_CODE = re.compile(
    r"""R"(\w*)\(.*?\)\1"|"(\\.|[^"\\\n])*"|(?<!\w)'(\\.|[^'\\\n])+'|//[^\n]*|/\*.*?\*/""", re.S
)
SCOPE = re.compile(r"^\s*(inline )?(namespace|struct|class|union)\b", re.M)


def without_text(lines: list[str]) -> list[str]:
    """The same lines without comments, and with a placeholder for each literal."""

    def blank(match: re.Match[str]) -> str:
        return re.sub(r".+", "" if match[0][0] == "/" else "_", match[0])

    return NOT_CODE.sub(blank, "\n".join(lines)).split("\n")


def function_lengths(lines: list[str]) -> Iterator[tuple[int, int]]:
    """For each function, also within a class: the line of its brace, and its lines of code."""
    head, depth, start, length = "", 0, 0, 0
    for number, line in enumerate(without_text(lines), 1):
        if not line.strip() or line.startswith("#"):
            continue
        opened = line.count("{") - line.count("}")
        if depth > 0:
            depth, length = depth + opened, length + 1
            if depth <= 0:
                yield start, length
            continue
        head += line + "\n"
        last = line.rstrip()[-1]
        is_data = ")" not in head or re.search(r"(=\s*|[\w>])\{+\s*$", head)
        if last == "{" and not SCOPE.search(head) and not is_data:
            depth, start, length = 1, number, 1
        if last in "{};":
            head = ""
