"""Requests to other servers pass an egress proxy, and trust a self-signed certificate."""

import base64
import contextlib
import pathlib
import select
import socket
import socketserver
import subprocess
import threading
from urllib.parse import urlsplit

import pytest

from support.store import Store, raises_s3_error
from support.waiting import eventually

pytestmark = pytest.mark.long

# Only the proxy knows this name.
HOST = "far.test"
PASSWORD = "p@ss-of-the-proxy"


class Proxy(socketserver.StreamRequestHandler):
    """Requires a password, and connects to the requested port of this machine."""

    rbufsize = 0

    def handle(self):
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            head += (line := self.rfile.readline())
            if not line:
                return
        method, target, _ = head.decode().split(" ", 2)
        self.server.requests.append((method, target))
        if base64.b64encode(f"ann:{PASSWORD}".encode()) not in head:
            self.wfile.write(b"HTTP/1.1 407 Who\r\ncontent-length: 0\r\n\r\n")
            return
        if method != "CONNECT":
            self.wfile.write(b"HTTP/1.1 204 Delivered\r\nconnection: close\r\n\r\n")
            self.rfile.read()
            return
        with socket.create_connection(("127.0.0.1", urlsplit("//" + target).port)) as far, contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.1 200 Connected\r\n\r\n")
            other = {far: self.connection, self.connection: far}
            while data := (ready := select.select(other, [], [])[0][0]).recv(1 << 16):
                other[ready].sendall(data)


@pytest.fixture
def proxy():
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Proxy) as server:
        server.requests, server.daemon_threads = [], True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def far():
    """A store whose self-signed certificate is marked as an authority."""
    store = Store("--tls-cert", "own.pem", "--tls-key", "own.key")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=far",
                    "-keyout", "own.key",
                    "-out", "own.pem", "-addext", f"subjectAltName=DNS:{HOST},IP:127.0.0.1",
                    "-addext", "basicConstraints=critical,CA:TRUE"],
                   cwd=store.directory, check=True, capture_output=True)
    store.certificate = f"{store.directory}/own.pem"
    with store:
        yield store


def behind(proxy, settings="", password=PASSWORD):
    store = Store(settings=settings)
    url = f"http://ann:{password.replace('@', '%40')}@127.0.0.1:{proxy.server_address[1]}"
    inherited = {name: value for name, value in store.environment.items() if not name.lower().endswith("_proxy")}
    store.environment = inherited | {"HTTPS_PROXY": url, "http_proxy": url}
    return store


def write_key(store, user):
    file = pathlib.Path(store.directory, "key")
    file.touch(0o600)
    file.write_text(f"key_id = '{user.access_key}'\nkey = '{user.secret_key}'\n")
    return file


def test_a_copy_passes_the_proxy(proxy, far):
    target = far.user().bucket()
    settings = (f"[[s3.remote]]\nname = 'far'\nmode = 'copy'\nurl = 'https://{HOST}:{far.port}'\nkey_file = 'key'\n"
                f"ca_file = '{far.certificate}'\naccounts = ['main']\n")
    store = behind(proxy, settings)
    write_key(store, far.user())
    with store:
        bucket = store.user().bucket()
        store.user().s3.put_object(Bucket=bucket, Key="a", Body=b"text")
        store.cairn("replication", "start", bucket, "-a", "main", "--to", f"far/{target}")
        store.cairn("replication", "status", bucket, "-a", "main", "--wait", "60s")
    assert far.user().read(target, "a") == b"text"
    assert set(proxy.requests) == {("CONNECT", f"{HOST}:{far.port}")}


def test_an_import_passes_the_proxy_but_not_to_this_machine(proxy, far):
    source = far.user().bucket()
    far.user().s3.put_object(Bucket=source, Key="a", Body=b"text")
    with behind(proxy) as store:
        def run(host, code):
            return store.cairn("import", f"https://{host}:{far.port}", "--key-file", write_key(store, far.user()),
                               "--ca-file", far.certificate, "--bucket", source, "-a", "main",
                               "--gateway", store.url, code=code)

        main = store.user()
        run(HOST, 0)
        assert main.read(source, "a") == b"text"
        assert set(proxy.requests) == {("CONNECT", f"{HOST}:{far.port}")}
        assert b"not valid for name" in run("other.test", 2)


def test_a_remote_volume_passes_the_proxy(proxy, far):
    target = far.user().bucket()
    settings = (f"[[server.buckets]]\nurl = 's3://{target}/volume'\nendpoint = 'https://{HOST}:{far.port}'\n"
                "key_file = 'key'\ncapacity = '1GiB'\nclass = 'cold'\n")
    store = behind(proxy, settings)
    store.environment["SSL_CERT_FILE"] = far.certificate
    write_key(store, far.user())

    def check():
        assert far.user().keys(target)

    with store:
        eventually(check)
    assert set(proxy.requests) == {("CONNECT", f"{HOST}:{far.port}")}


@pytest.mark.parametrize("password", [PASSWORD, "wrong-password"])
def test_a_webhook_passes_the_proxy_whose_password_is_never_logged(proxy, password):
    settings = (f"[[s3.webhook]]\nname = 'hook'\nurl = 'http://{HOST}/events?token=hidden-token'\n"
                "secret_file = 'key'\naccounts = ['main']\n")
    store = behind(proxy, settings, password)
    file = pathlib.Path(store.directory, "key")
    file.touch(0o600)
    file.write_text("a-secret-of-some-length")
    with store:
        rule = {"QueueArn": "arn:cairn:sqs:::hook", "Events": ["s3:ObjectCreated:*"]}
        with contextlib.nullcontext() if password == PASSWORD else raises_s3_error(400, "InvalidArgument"):
            store.user().s3.put_bucket_notification_configuration(
                Bucket=store.user().bucket(), NotificationConfiguration={"QueueConfigurations": [rule]})
    assert proxy.requests == [("POST", f"http://{HOST}/events?token=hidden-token")]
    assert ("returned 407" in store.final_log) == (password != PASSWORD)
    assert not any(secret in store.final_log for secret in ("of-the-proxy", "wrong-password", "hidden-token"))


def test_an_import_trusts_the_self_signed_certificate_that_it_is_given(far, store):
    source, main = far.user().bucket(), store.user()
    far.user().s3.put_object(Bucket=source, Key="a", Body=b"text")
    store.cairn("import", far.url, "--key-file", write_key(store, far.user()), "--ca-file", far.certificate,
                "--bucket", source, "-a", "main", "--gateway", store.url)
    assert main.read(source, "a") == b"text"
