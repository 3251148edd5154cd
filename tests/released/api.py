#!/usr/bin/env python3
"""Does the Python library still offer all that a release offered, and has no metric lost its name?

    tests/run --long api [RELEASE]     compares this tree with a commit; by default with the previous release
"""

import ast
import io
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

from support.build import PREVIOUS_RELEASE, TREE


def python_api(tree: Path) -> set[str]:
    lines: set[str] = set()
    for root, package in ((tree / "crates/python", "cairn"), (tree / "crates/python/oio", "oio")):
        for file in (root / package).rglob("*.py"):
            module = ".".join(file.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
            # Private modules hold the base classes of public ones.
            is_private = any(part.startswith("_") for part in module.split("."))
            for node in ast.parse(file.read_text()).body:
                if isinstance(node, ast.ClassDef) and is_private and package == "oio":
                    # Programs construct only `ObjectStorageApi`, whose constructor is that of `Calls`.
                    members = [it for it in node.body if node.name == "Calls" or getattr(it, "name", "") != "__init__"]
                    lines.update(line for member in members for line in python_item("oio.api", member))
                elif isinstance(node, ast.ImportFrom) and file.name == "__init__.py" and node.level:
                    lines.update(f"{module}.{alias.asname or alias.name}" for alias in node.names)
                elif not is_private:
                    lines.update(python_item(module, node))
    return lines


def python_item(owner: str, node: ast.stmt) -> Iterator[str]:
    if isinstance(node, ast.Assign | ast.AnnAssign):
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        yield from (f"{owner}.{it.id}" for it in targets if isinstance(it, ast.Name) and not it.id.startswith("_"))
    if not isinstance(node, ast.ClassDef | ast.FunctionDef) or node.name.startswith("_") and node.name[-2:] != "__":
        return
    yield (name := f"{owner}.{node.name}")
    if isinstance(node, ast.ClassDef):
        yield from (f"{name} is a {ast.unparse(base)}" for base in node.bases)
        yield from (line for member in node.body for line in python_item(name, member))
        return
    positional = [it.arg for it in (*node.args.posonlyargs, *node.args.args)]
    yield from (f"{name} takes {argument} at {place}" for place, argument in enumerate(positional))
    keywords = list(zip(node.args.kwonlyargs, node.args.kw_defaults, strict=True))
    yield from (f"{name} takes {argument.arg}" for argument, _ in keywords)
    required = positional[: len(positional) - len(node.args.defaults)] + [it.arg for it, has in keywords if not has]
    yield f"{name} requires {required}"


def metric_names(tree: Path) -> set[str]:
    """Also those of rare events, which `fields.py` never sees exported."""
    sources = "".join(file.read_text() for file in tree.glob("crates/*/src/**/*.rs"))
    return {f"metric {name}" for name in re.findall(r'"(cairn_[a-z0-9_]+)"', sources)}


def promises(tree: Path) -> set[str]:
    return python_api(tree) | metric_names(tree)


def main() -> None:
    if len(sys.argv) > 2 or sys.argv[1:] in (["-h"], ["--help"]):
        sys.exit(__doc__)
    release = sys.argv[1] if sys.argv[1:] else PREVIOUS_RELEASE
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["git", "archive", release], cwd=TREE))) as files:
            files.extractall(scratch / release)
        old, new = promises(scratch / release), promises(TREE)
    if broken := sorted(old - new):
        sys.exit("\n".join([*broken, f"{len(broken)} of {len(old)} promises of {release} no longer hold"]))
    print(f"all {len(old)} promises of {release} hold")


if __name__ == "__main__":
    main()
