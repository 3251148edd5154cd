"""A server with its console, and another origin's website."""

import contextlib
import http.server
import secrets
import threading

from support.build import binary
from support.server import Server


class Console(Server):
    def __init__(self, data, *options):
        super().__init__(binary(), str(data), *options)
        self.url = self.daemon.ready()["console"]

    def link(self, *options, url=None):
        return self.cli("console", "--url", url or self.url, *options)["link"]

    def container(self, *options):
        name = f"c-{secrets.token_hex(4)}"
        self.cli("container", "create", name, *options)
        return name

    def put(self, container, name, data=b"bytes", *options):
        self.cli("object", "put", "--create-bucket", container, name, "-", *options, data=data)

    def get(self, container, name):
        done = self.run("object", "get", container, name, "-")
        assert not done.returncode, done.stderr
        return done.stdout

    def names(self, container):
        listed = self.cli("object", "list", container)
        return [entry["name"] for entry in (listed if isinstance(listed, list) else [listed])]


@contextlib.contextmanager
def website(html):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(html.encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as site:
        threading.Thread(target=site.serve_forever, daemon=True).start()
        yield site.server_address[1]
        site.shutdown()
