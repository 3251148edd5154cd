"""Docker Compose on Podman's service."""

import contextlib
import re
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from container import SECRET_KEY, VARIABLES, Container

from support.image import environment, podman, run


@dataclass
class Compose:
    engine: str
    file: Path

    def load(self, text: str) -> None:
        """Uses this file, but with free ports of 127.0.0.1."""
        self.file.write_text(re.sub(r'"(?:127\.0\.0\.1:)?\d+:(\d+)"', r'"127.0.0.1::\1"', text))

    def __call__(self, command: str) -> str:
        variables = VARIABLES | {"DOCKER_HOST": self.engine, "S3_SECRET": SECRET_KEY}
        options = ["--project-name", "test", "--file", str(self.file)]
        done = threading.Event()

        def check_health() -> None:
            # Podman leaves the schedule of health checks to systemd, which may not run here.
            while not done.wait(0.5):
                for name in podman("ps", "--quiet", "--filter=health=starting", "--filter=health=unhealthy").split():
                    run("podman", "healthcheck", "run", name, check=False)

        with ThreadPoolExecutor() as pool:
            pool.submit(check_health)
            try:
                return run("docker-compose", *options, *command.split(), check=True, **variables).stdout
            finally:
                done.set()

    def up(self) -> None:
        self("up --wait --no-build --pull never")


def service(name: str) -> Container:
    return Container(f"test-{name}-1")


@contextlib.contextmanager
def running(*command: str) -> Iterator[None]:
    with subprocess.Popen(command, env=environment()) as process:
        try:
            yield
        finally:
            process.terminate()
