"""A proxy between a client and the server, which can inject responses and terminate TLS."""

import contextlib
import datetime
import http.client
import http.server
import ipaddress
import ssl
import threading
import time
import urllib.parse

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID


class Proxy:
    """Forwards requests to `url`. The first requests get the items of `responses` instead: each is a
    (status, headers) pair, or None to close the connection."""

    def __init__(self, url, responses=(), stall=0, tls=None):
        self.responses, self.stall, self.seen = list(responses), stall, []
        target = urllib.parse.urlsplit(url).netloc
        proxy = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_):
                pass

            def forward(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                proxy.seen.append((self.command, self.path, time.monotonic()))
                if proxy.stall:
                    time.sleep(proxy.stall)
                if proxy.responses:
                    response = proxy.responses.pop(0)
                    if response is None:
                        self.close_connection = True
                        return
                    self.respond(*response, b"")
                    return
                onward = http.client.HTTPConnection(target, timeout=60)
                onward.request(self.command, self.path, body, dict(self.headers))
                response = onward.getresponse()
                data = response.read()
                headers = [(k, v) for k, v in response.getheaders()
                           if k.lower() not in ("transfer-encoding", "connection")]
                self.respond(response.status, headers, data)
                onward.close()

            def respond(self, status, headers, data):
                self.send_response_only(status)
                for name, value in headers:
                    if name.lower() != "content-length" or self.command == "HEAD":
                        self.send_header(name, value)
                if self.command != "HEAD":
                    self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(data)

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = do_COPY = forward

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        scheme = "https" if tls else "http"
        self.url = f"{scheme}://127.0.0.1:{self.server.server_address[1]}"

    def __enter__(self):
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()


def certificates(directory):
    """Creates a CA, and a server and a client certificate signed by it. Returns the paths of the PEM files."""
    now = datetime.datetime.now(datetime.UTC)
    paths = {}

    def make(name, issuer, issuer_key):
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        one = (x509.CertificateBuilder().subject_name(subject).issuer_name(issuer or subject)
               .public_key(key.public_key()).serial_number(x509.random_serial_number())
               .not_valid_before(now - datetime.timedelta(days=1)).not_valid_after(now + datetime.timedelta(days=1))
               .add_extension(x509.BasicConstraints(ca=issuer is None, path_length=None), critical=True)
               .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]),
                              critical=False)
               .sign(issuer_key or key, hashes.SHA256()))
        paths[name], paths[name + "-key"] = str(directory / f"{name}.pem"), str(directory / f"{name}.key")
        with open(paths[name], "wb") as file:
            file.write(one.public_bytes(serialization.Encoding.PEM))
        with open(paths[name + "-key"], "wb") as file:
            file.write(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                         serialization.NoEncryption()))
        return subject, key

    subject, key = make("authority", None, None)
    make("server", subject, key)
    make("client", subject, key)
    return paths


@contextlib.contextmanager
def tls(url, directory):
    """Yields a TLS proxy that requires a client certificate, and the certificates' paths."""
    paths = certificates(directory)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(paths["server"], paths["server-key"])
    context.load_verify_locations(paths["authority"])
    context.verify_mode = ssl.CERT_REQUIRED
    with Proxy(url, tls=context) as proxy:
        yield proxy, paths
