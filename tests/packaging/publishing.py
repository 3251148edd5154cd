"""Builds an application outside the checkout, from the packaged crates and from a Git URL, and stores objects with it.

  tests/run --long publishing [DIRECTORY]    DIRECTORY keeps the build for the next run

The application has no lock file, so it gets the newest dependencies, as a new user's application does.
"""

import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

from support import build, waiting
from support.build import TREE
from support.daemon import ENVIRONMENT
from support.loopback import build_environment
from support.server import Server
from support.waiting import expect

VERSION = tomllib.loads((TREE / "Cargo.toml").read_text())["workspace"]["package"]["version"]

# The packages that the application names.
DIRECT = ("cairn-client", "cairn-operator", "cairn-object-store")
SERVER_DEPENDENCIES = {"axum", "metrics-exporter-prometheus", "openraft", "fjall"}

# Cargo reports every target that a package excludes.
EXCLUDED_TEST = "warning: ignoring test `store` as `tests/store/main.rs` is not included in the published package"

MANIFEST = """\
[package]
name = "application"
edition = "2024"

[dependencies]
{dependencies}
rustls = "0.23"
tokio = {{ version = "1", features = ["macros", "rt-multi-thread"] }}

{profile}
{patches}
"""


@dataclass(frozen=True)
class Cargo:
    target: Path

    def run(self, directory: Path, *command: str | Path) -> str:
        """Runs cargo, or a script that does. It must not warn."""
        flags = ("CARGO_BUILD_", "CARGO_PROFILE_", "CARGO_TERM_", "RUSTFLAGS")
        environment = {name: value for name, value in build_environment().items() if not name.startswith(flags)}
        environment |= {"CARGO_TARGET_DIR": str(self.target), "CARGO_PROFILE_DEV_DEBUG": "false",
                        "CARGO_INCREMENTAL": "0"}
        done = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True)
        expect(not done.returncode, f"{command} has failed:\n{done.stderr}")
        warnings = set(re.findall(r"(?m)^warning: (?!spurious network error).*", done.stderr)) - {EXCLUDED_TEST}
        expect(not warnings, f"{command} has warned:\n{done.stderr}")
        return done.stdout


def commit_copy(repository: Path) -> None:
    """Makes a repository of the tree as it is, with its uncommitted changes, and tags it as a release."""
    listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                                     cwd=TREE, text=True)
    for name in listed.split("\0")[:-1]:
        if os.path.lexists(TREE / name):
            (repository / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TREE / name, repository / name, follow_symlinks=False)
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com"]
    environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
    for arguments in ("init --quiet", "add --all", "commit --quiet --message=Release", f"tag v{VERSION}"):
        subprocess.run([*git, *arguments.split()], cwd=repository, env=environment, check=True)


def forget_clones(repository: Path) -> None:
    """Cargo keeps its clones under the last part of their URL."""
    home = Path(os.environ.get("CARGO_HOME") or Path.home() / ".cargo")
    for clone in home.glob(f"git/*/{repository.name}-*"):
        shutil.rmtree(clone)


def unpack_crates(cargo: Cargo, repository: Path, destination: Path) -> dict[str, Path]:
    """Packages the crates as a release does. Returns the unpacked packages by their names."""
    shutil.rmtree(cargo.target / "package", ignore_errors=True)
    cargo.run(repository, "deploy/release", "crates", "--no-verify")
    for file in cargo.target.glob("package/*.crate"):
        with tarfile.open(file) as archive:
            archive.extractall(destination)
    packages = {path.name.removesuffix(f"-{VERSION}"): path for path in sorted(destination.iterdir())}

    manifests = [tomllib.loads(file.read_text())["package"] for file in repository.glob("crates/*/Cargo.toml")]
    publishable = {manifest["name"] for manifest in manifests if "publish" not in manifest}
    expect(publishable == set(packages), f"{sorted(publishable)} can be published, but {list(packages)} are packaged")
    for name, path in packages.items():
        manifest = tomllib.loads((path / "Cargo.toml").read_text())["package"]
        expect({"description", "license"} <= manifest.keys(), f"{name} lacks a description or a licence")
        expect((path / "LICENSE").read_text() == (TREE / "LICENSE").read_text(), f"{name} has another LICENSE")
        expect(name not in DIRECT or (path / "README.md").is_file(), f"{name} lacks a README.md")
    return packages


def profile_of_manual() -> str:
    page = (TREE / "deploy/docs/use/libraries.md").read_text()
    [profile] = re.findall(r"```toml\n(\[profile\.dev\.package\]\n[^`]*)```", page)
    return str(profile)


def build_application(cargo: Cargo, directory: Path, requirement: str, patches: str, origin: str) -> None:
    """Each of Cairn's crates must come from `origin`."""
    dependencies = "\n".join(f"{name} = {requirement}" for name in DIRECT)
    manifest = MANIFEST.format(dependencies=dependencies, profile=profile_of_manual(), patches=patches)
    (directory / "src").mkdir(parents=True, exist_ok=True)
    (directory / "Cargo.toml").write_text(manifest)
    shutil.copy(Path(__file__).with_name("application.rs"), directory / "src/main.rs")

    tree = cargo.run(directory, "cargo", "tree", "--prefix=none").splitlines()
    unwanted = SERVER_DEPENDENCIES & {line.split()[0] for line in tree}
    expect(not unwanted, f"the application compiles {sorted(unwanted)}")
    strangers = [line for line in tree if line.startswith("cairn-") and origin not in line]
    expect(not strangers, f"{strangers} do not come from {origin}")
    cargo.run(directory, "cargo", "build")


def try_application(cargo: Cargo, directory: Path, server: Server, source: str) -> None:
    # Several stripes.
    data = os.urandom(1_000_001)
    (directory / "input").write_bytes(data)
    for order in ("tls-first", "cairn-first"):
        prefix = f"{source}/{order}"
        subprocess.run([cargo.target / "debug/application", prefix, order], cwd=directory, check=True,
                       env=ENVIRONMENT | {"CAIRN_CREDENTIALS": server.credentials}, timeout=waiting.TIMEOUT_SECONDS)
        for name in (f"{prefix}/library", f"{prefix}/adapter"):
            read = server.run("object", "get", "--account", "acme", "box", name, "-")
            expect(read.stdout == data, f"the command line has read other bytes of {name}: {read.stderr!r}")
    print(f"ok  an application from {source}")


def try_sources(cargo: Cargo, repository: Path, scratch: Path) -> None:
    commit_copy(repository)
    packages = unpack_crates(cargo, repository, scratch / "crates")
    print(f"ok  {len(packages)} crates are packaged")

    patches = "\n".join(["[patch.crates-io]", *(f'{name}.path = "{path}"' for name, path in packages.items())])
    url = repository.as_uri()
    application = scratch / "application"
    with Server(build.binary(), str(scratch / "data"), "--cluster-tls", "required") as server:
        server.cli("bucket", "create", "--account", "acme", "box")
        build_application(cargo, application, f'"{VERSION}"', patches, str(scratch / "crates"))
        try_application(cargo, application, server, "packages")
        build_application(cargo, application, f'{{ git = "{url}", tag = "v{VERSION}" }}', "", url)
        try_application(cargo, application, server, "git")


def main(arguments: list[str]) -> None:
    if len(arguments) > 1 or any(argument.startswith("-") for argument in arguments):
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="cairn-publishing-") as name:
        scratch = Path(name).resolve()
        # Its name is unique, also among cargo's clones.
        repository = scratch / scratch.name
        try:
            try_sources(Cargo(Path(arguments[0]).resolve() if arguments else scratch / "target"), repository, scratch)
        finally:
            forget_clones(repository)


if __name__ == "__main__":
    main(sys.argv[1:])
