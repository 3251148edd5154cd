"""HAProxy with the configuration of the manual."""

import contextlib
import itertools
import re
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from support.build import TREE

PAGE = TREE / "deploy/docs/install/proxies-and-tls.md"


@contextlib.contextmanager
def load_balancer(urls: list[str], directory: Path) -> Iterator[str]:
    """Yields the URL of a load balancer for up to three gateways. Only the addresses differ from the manual."""
    text = PAGE.read_text().split("```haproxy\n")[1].split("```")[0]
    addresses = itertools.cycle(url.removeprefix("http://") for url in urls)
    text = re.sub(r"[\d.]+:9000", lambda _: next(addresses), text)
    file = directory / "haproxy.cfg"
    with socket.create_server(("127.0.0.1", 0), backlog=1000) as listener, open(directory / "haproxy.log", "w") as log:
        file.write_text(re.sub("bind .*", f"bind fd@{listener.fileno()}", text))
        command = ["haproxy", "-db", "-n", "1000", "-f", str(file)]
        subprocess.run([*command, "-c"], pass_fds=[listener.fileno()], stdout=log, check=True)
        with subprocess.Popen(command, pass_fds=[listener.fileno()], stdout=log, stderr=log) as process:
            try:
                yield f"http://127.0.0.1:{listener.getsockname()[1]}"
            finally:
                process.kill()
