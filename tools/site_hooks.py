"""MkDocs hooks that build the site from the Markdown files as they read in the repository.

The site mirrors the repository's layout, so relative links work in both. README.md is the home
page, and docs/README.md, the table of contents, defines the navigation.
"""

import os
import re
from importlib import import_module
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
LINK = re.compile(r"\]\((?!https?:)([^)#\s]+)[^)\s]*\)")


def linked_from(name: str) -> list[str]:
    folder = os.path.dirname(name)
    targets = LINK.findall((ROOT / name).read_text())
    return [os.path.normpath(os.path.join(folder, target)) for target in targets]


def navigation() -> list[Any]:
    """One section for each heading of the table of contents, with the pages that it links to."""
    sections: list[Any] = [{"Overview": "README.md"}, {"Contents": "docs/README.md"}]
    listed: set[str] = set()
    for part in (ROOT / "docs/README.md").read_text().split("\n## ")[1:]:
        pages = []
        for title, target in re.findall(r"^\| \[([^\]]+)\]\(([^)#]+\.md)\)", part, re.M):
            name = os.path.normpath(f"docs/{target}")
            pages.append({title: name})
            listed.add(name)
        sections.append({part.splitlines()[0]: pages})
    every = {str(path.relative_to(ROOT)) for path in ROOT.glob("docs/*/*.md")}
    return [*sections, {"More": sorted(every - listed)}] if every - listed else sections


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def on_config(config: Any) -> None:
    config.nav = navigation()
    config.mdx_configs["toc"]["slugify"] = github_anchor


def on_files(files: Any, config: Any) -> None:
    """Replaces the files of docs/ by those files plus every file that a page links to."""
    file_type = import_module("mkdocs.structure.files").File
    waiting = ["README.md"]
    for file in [file for file in files if file.src_dir == config.docs_dir]:
        files.remove(file)
        waiting.append(f"docs/{file.src_uri}")
    while waiting:
        name = waiting.pop()
        if files.get_file_from_path(name) is None and (ROOT / name).is_file():
            files.append(file_type(name, str(ROOT), config.site_dir, config.use_directory_urls))
            waiting += linked_from(name) if name.endswith(".md") else []


def on_page_markdown(markdown: str, **_: Any) -> str:
    """Tests find a code block by the name after its language, which MkDocs cannot parse."""
    return re.sub(r"^(```\w+) \S+$", r"\1", markdown, flags=re.M)
