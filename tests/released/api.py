#!/usr/bin/env python3
"""Do the Rust and the Python library still offer all that a release offered, and has no metric lost its name?

    tests/run --long api [RELEASE]     compares this tree with a commit; by default with the last release

The Rust half reads rustdoc's JSON, and follows `cairn-client` into the crates whose types it exports, which
cargo-semver-checks does not. A type that callers can match or build exhaustively must keep exactly its variants and
fields. Any change of a signature counts as a break, also one that would still compile.
"""

import ast
import io
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

TREE = Path(__file__).resolve().parents[2]
LAST_RELEASE = "004e2329"

# JSON is an unstable output of rustdoc. Only rustdoc gets the switch, so cargo's other results stay valid.
RUSTDOC = '#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@" -Z unstable-options --output-format json {}\n'

# The compiler's own marker traits, which no program can name.
UNNAMEABLE = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}

# A server's side of `LocalConnector::add`. The library neither exports nor returns it, so no program can get one.
UNOBTAINABLE = {("transport", "App")}

Json = dict[str, Any]


def documented(tree: Path, scratch: Path) -> dict[str, Json]:
    """Rustdoc's JSON of the library, and of the crates of the workspace that it depends on."""
    rustdoc = scratch / "rustdoc"
    # A release promises what its documentation shows. A path that this tree hides still compiles, and so is kept.
    rustdoc.write_text(RUSTDOC.format("--document-hidden-items" if tree == TREE else ""))
    rustdoc.chmod(0o755)
    target = TREE / os.environ.get("CARGO_TARGET_DIR", "target") / "api"
    manifests = {file.parent.name: tomllib.loads(file.read_text()) for file in tree.glob("crates/*/Cargo.toml")}
    own = [name for name in manifests["client"]["dependencies"] if name in manifests and name != "boxed"]
    # A crate's folder has the same name in every release, but its package has not.
    packages = [f"--package={manifests[name]['package']['name']}" for name in ("client", *own)]
    # Cargo goes by the times of files, and would take the other tree's results for this tree's.
    subprocess.run(["cargo", "clean", "--quiet", "--workspace", f"--target-dir={target}"], cwd=tree, check=True)
    shutil.rmtree(target / "doc", ignore_errors=True)
    command = ["cargo", "doc", "--locked", "--no-deps", "--lib", f"--target-dir={target}", *packages]
    subprocess.run(command, cwd=tree, env=os.environ | {"RUSTDOC": str(rustdoc)}, check=True)
    return {path.stem: json.loads(path.read_text()) for path in target.glob("doc/*.json")}


@dataclass
class RustApi:
    """A line for each promise of the library. Types are known by their names, so they may move between modules."""

    crates: dict[str, Json]
    lines: set[str] = field(default_factory=set)
    if_exported: dict[str, str] = field(default_factory=dict)
    seen: set[tuple[str, int]] = field(default_factory=set)

    def __post_init__(self) -> None:
        self.by_path = {
            tuple(summary["path"]): (name, int(number))
            for name, crate in self.crates.items()
            for number, summary in crate["paths"].items()
            if summary["crate_id"] == 0 and number in crate["index"]
        }
        self.module("cairn_client", self.crates["cairn_client"]["root"], "")
        # A program can use the fields and methods of a type that is not exported, but cannot match or build it.
        exported = [name for name in self.if_exported if f"export {name.partition('::')[0]}" in self.lines]
        self.lines.update(f"{name}{self.if_exported[name]}" for name in exported)

    def item(self, crate: str, number: int) -> Json:
        item: Json = self.crates[crate]["index"][str(number)]
        return item

    def definition(self, crate: str, number: int) -> tuple[str, int] | None:
        """The place of an item, unless it is from outside the workspace."""
        if (item := self.crates[crate]["index"].get(str(number))) and item["crate_id"] == 0:
            return crate, number
        return self.by_path.get(tuple(self.crates[crate]["paths"].get(str(number), {}).get("path", ())))

    def module(self, crate: str, number: int, path: str) -> None:
        for member in self.item(crate, number)["inner"]["module"]["items"]:
            item = self.item(crate, member)
            use = item["inner"].get("use", {"name": item["name"], "id": member})
            self.lines.add(f"export {path}{use['name']}")
            if found := self.definition(crate, use["id"]):
                if "module" in self.item(*found)["inner"]:
                    self.module(*found, path if use.get("is_glob") else f"{path}{use['name']}::")
                else:
                    self.describe(*found)

    def text(self, crate: str, value: Any) -> str:
        """A type or a signature, without ids. The workspace's types in it are described too."""
        if isinstance(value, list):
            return f"[{', '.join(self.text(crate, inner) for inner in value)}]"
        if not isinstance(value, dict):
            return str(value)
        if "path" in value and "id" in value:
            if found := self.definition(crate, value["id"]):
                self.describe(*found)
            name = self.crates[crate]["paths"].get(str(value["id"]), {"path": [value["path"]]})["path"][-1]
            return f"{name}{self.text(crate, value['args']) if value['args'] else ''}"
        if "inputs" in value and "is_c_variadic" in value:
            value = value | {"inputs": [kind for _name, kind in value["inputs"]]}
        parts = [f"{key}={text}" for key, inner in value.items() if inner and (text := self.text(crate, inner)) != "()"]
        return f"({' '.join(parts)})"

    def describe(self, crate: str, number: int, owner: str = "") -> None:
        if (crate, number) in self.seen:
            return
        self.seen.add((crate, number))
        item = self.item(crate, number)
        if (crate, item["name"]) in UNOBTAINABLE:
            return
        [(kind, inner)] = item["inner"].items()
        name, is_open = f"{owner}{item['name']}", "non_exhaustive" in str(item["attrs"])
        if kind in ("struct", "variant"):
            shape = inner["kind"] if isinstance(inner["kind"], dict) else {"unit": []}
            [(form, members)] = shape.items()
            is_open |= None in members if isinstance(members, list) else members["has_stripped_fields"]
            self.members(crate, name, form, members if isinstance(members, list) else members["fields"], is_open)
        elif kind == "enum":
            self.members(crate, name, "enum", inner["variants"], is_open or inner["has_stripped_variants"])
        elif kind == "trait":
            self.members(crate, name, "trait", inner["items"], True)
            members = (self.item(crate, member) for member in inner["items"])
            required = sorted(it["name"] for it in members if not it["inner"].get("function", {}).get("has_body"))
            self.lines.add(f"{name} requires {required}")
        elif kind == "function" and owner and "self" not in dict(inner["sig"]["inputs"]):
            self.if_exported[name] = f": {self.text(crate, inner)}"
        else:
            signature = inner["type"] if kind in ("constant", "assoc_const", "assoc_type") else inner
            self.lines.add(f"{name}: {self.text(crate, signature)}")
        for impl in inner.get("impls", []) if kind in ("struct", "enum") else []:
            self.implementation(crate, name, self.item(crate, impl)["inner"]["impl"])

    def members(self, crate: str, name: str, form: str, numbers: list[int | None], is_open: bool) -> None:
        public = [number for number in numbers if number is not None]
        # Hidden calls lead to gRPC messages, which are never exported but have the names of exported types.
        if not is_open and crate != "proto":
            self.if_exported[name] = f" is exactly {form} {sorted(self.item(crate, it)['name'] for it in public)}"
        for number in public:
            self.describe(crate, number, f"{name}::")

    def implementation(self, crate: str, name: str, impl: Json) -> None:
        if not impl["trait"]:
            for member in impl["items"]:
                self.describe(crate, member, f"{name}::")
        elif not impl["blanket_impl"] and not impl["is_negative"]:
            # Conversions from and to inner types are no promise, and do not make those types part of the library.
            trait = impl["trait"]["path"].rpartition("::")[2]
            if trait not in UNNAMEABLE:
                self.lines.add(f"{name} implements {trait}")
            for member in (self.item(crate, number) for number in impl["items"]):
                if member["name"] in ("Output", "Item"):
                    self.lines.add(f"{name} as {trait}: {self.text(crate, member['inner']['assoc_type']['type'])}")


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


def promises(tree: Path, scratch: Path) -> set[str]:
    return RustApi(documented(tree, scratch)).lines | python_api(tree) | metric_names(tree)


def main() -> None:
    if len(sys.argv) > 2 or sys.argv[1:] in (["-h"], ["--help"]):
        sys.exit(__doc__)
    release = sys.argv[1] if sys.argv[1:] else LAST_RELEASE
    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["git", "archive", release], cwd=TREE))) as files:
            files.extractall(scratch / release)
        old, new = promises(scratch / release, scratch), promises(TREE, scratch)
    if broken := sorted(old - new):
        sys.exit("\n".join([*broken, f"{len(broken)} of {len(old)} promises of {release} no longer hold"]))
    print(f"all {len(old)} promises of {release} hold")


if __name__ == "__main__":
    main()
