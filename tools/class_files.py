"""Finds the classes whose methods a C++ source file defines. clang-format has formatted it."""

import re

from function_lengths import without_text

NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.M)
DECLARED = re.compile(r"^(?:class|struct) (\w+)\b(?!::)[^;]*\{", re.M)
# A return type may precede the name. Constructors and nested classes count for the outer class.
METHOD = re.compile(r"^(?:[^\s#=][^=(\n]*?[ *&])??(\w+)::(?:\w+::)*(?:~?\w+|operator\S+?)\(", re.M)


def classes_defined(lines: list[str]) -> set[str]:
    """With their namespaces, and without the classes that only this file knows."""
    text = "\n".join(without_text(lines))
    private = set(DECLARED.findall(text))
    found = set()
    for method in METHOD.finditer(text):
        if method[1] not in private and method[1] != "std":
            namespaces = NAMESPACE.findall(text, 0, method.start())
            found.add("::".join([*namespaces[-1:], method[1]]))
    return found
