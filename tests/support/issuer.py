"""An OIDC provider on 127.0.0.1 that signs whatever a test asks for, and clients of STS."""

import base64
import hashlib
import http.server
import json
import secrets
import socketserver
import threading
import time
from typing import Any
from urllib.parse import parse_qsl, quote, urlsplit

import boto3  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.hazmat.primitives.hashes import SHA256

CLIENT_ID, CLIENT_SECRET = "cairn", "client:secret+1"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def client(url: str, service: str, key: dict[str, str] | None = None, **config: Any) -> Any:
    """A client of boto3. `key` has the form of STS's `Credentials`."""
    key = key or {}
    return boto3.client(service, endpoint_url=url, region_name="us-east-1", aws_access_key_id=key.get("AccessKeyId"),
                        aws_secret_access_key=key.get("SecretAccessKey"), aws_session_token=key.get("SessionToken"),
                        config=Config(retries={"total_max_attempts": 1}, parameter_validation=False, **config))


def service(user: Any, name: str = "sts") -> Any:
    """A client with the access key of a store's user."""
    return client(user.store.url, name, {"AccessKeyId": user.access_key, "SecretAccessKey": user.secret_key})


class Signer:
    """The key of an issuer. `secrets` collects what no log may contain."""

    def __init__(self, url: str) -> None:
        self.url, self.key, self.secrets = url, rsa.generate_private_key(65537, 2048), [CLIENT_SECRET]
        # With the leading zero that some providers write.
        modulus = encode(self.key.public_key().public_numbers().n.to_bytes(257, "big"))
        self.keys = {"keys": [{"kty": "RSA", "kid": "1", "n": modulus, "e": "AQAB"}]}

    def token(self, **claims: Any) -> str:
        claims = {"iss": self.url, "sub": "ann", "aud": CLIENT_ID, "exp": int(time.time()) + 3600} | claims
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        self.secrets.append(encode(self.key.sign(text.encode(), padding.PKCS1v15(), SHA256())))
        return f"{text}.{self.secrets[-1]}"


class Issuer(Signer, socketserver.TCPServer):
    """Serves the discovery, the keys and the token endpoint. While `is_down`, closes every connection."""

    def __init__(self) -> None:
        socketserver.TCPServer.__init__(self, ("127.0.0.1", 0), Handler)
        Signer.__init__(self, f"http://127.0.0.1:{self.server_address[1]}")
        self.is_down, self.connections = False, 0
        self.codes: dict[str, tuple[dict[str, str], str]] = {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def verify_request(self, *_: object) -> bool:
        self.connections += 1
        return not self.is_down

    def authorize(self, url: str, **claims: Any) -> dict[str, str]:
        """Logs a user in at an authorization URL, and returns the parameters for the callback."""
        asked, code = dict(parse_qsl(urlsplit(url).query)), secrets.token_hex()
        self.codes[code] = asked, self.token(**{"nonce": asked["nonce"]} | claims)
        self.secrets.append(code)
        return {"code": code, "state": asked["state"]}


class Handler(http.server.BaseHTTPRequestHandler):
    server: Issuer

    def do_GET(self) -> None:
        urls = {name: f"{self.server.url}/{name}" for name in ("jwks_uri", "authorization_endpoint", "token_endpoint")}
        self.respond(200, self.server.keys if self.path == "/jwks_uri" else urls | {"issuer": self.server.url})

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["content-length"])).decode()))
        asked, token = self.server.codes.pop(form["code"], ({}, ""))
        pair = base64.b64encode(f"{CLIENT_ID}:{quote(CLIENT_SECRET)}".encode()).decode()
        challenge = encode(hashlib.sha256(form["code_verifier"].encode()).digest())
        expected = asked.get("code_challenge"), asked.get("redirect_uri"), f"Basic {pair}"
        if (challenge, form["redirect_uri"], self.headers["authorization"]) == expected:
            self.respond(200, {"id_token": token})
        else:
            self.respond(400, {"error": "invalid_grant", "error_description": str(form)})

    def respond(self, status: int, document: object) -> None:
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps(document).encode())
