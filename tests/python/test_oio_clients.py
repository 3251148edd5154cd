"""`HttpApi`, `proxy_client`, `blob_client`, and the keywords of `oio`."""

import json
import os
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import cairn
import pytest
import urllib3
from oio import ObjectStorageApi
from oio.api.base import HttpApi
from oio.api.object_storage import patch_kwargs
from oio.common import exceptions as exc


class Echo(BaseHTTPRequestHandler):
    def do_POST(self):
        sent = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.send_response(sent.get("http", 200))
        self.end_headers()
        self.wfile.write(json.dumps(sent | {"path": self.path, "a": self.headers["a"]}).encode())


@pytest.mark.parametrize("pooled", [False, True])
def test_http_api_makes_requests(pooled):
    with ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server, urllib3.PoolManager() as pool:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        http = HttpApi(f"http://127.0.0.1:{server.server_port}/v1/", pool if pooled else None)
        response, body = http._request("POST", "/x", json={}, params={"b": "é", "c": None}, headers={"a": 1})
        assert (response.status, body) == (200, {"path": "/v1/x?b=%C3%A9", "a": "1"})
        with pytest.raises(exc.NotFound, match=r"gone \(HTTP 404\) \(STATUS 420\)"):
            http._request("POST", "x", json={"http": 404, "status": 420, "message": "gone"})
        server.shutdown()
        with socket.socket() as other:
            other.bind(("127.0.0.1", 0))
            endpoint = f"http://127.0.0.1:{other.getsockname()[1]}"
            with pytest.raises(exc.OioNetworkException, match="refused") as raised:
                http._request("GET", "x", endpoint)
            assert not isinstance(raised.value, exc.OioTimeout)
            other.listen()
            with pytest.raises(exc.OioTimeout):
                http._request("GET", "x", endpoint, read_timeout=0.05)


def test_proxy_client_routes_reach_the_store(api, at):
    def post(route, **more):
        params = {"acct": at[0], "ref": at[1], "path": "a"}
        return api.proxy_client._request("POST", f"NS/{route}", params=params, **more)

    config = api.proxy_client._request("GET", "config")[1]
    assert config["meta2.max_versions"] == post("container/get_properties")[1]["system"]["sys.m2.policy.version"]
    api.object_create(*at, obj_name="a", data=b"1")
    for kind in "container", "content":
        assert post(f"{kind}/set_properties", json={"properties": {"a": "1", "b": "2"}})[0].status == 204
        post(f"{kind}/del_properties", data='["a"]')
        post(f"{kind}/touch")
        assert post(f"{kind}/get_properties")[1]["properties"] == {"b": "2"}
    post("content/drain")
    assert api.object_get_properties(*at, "a")["chunk_method"] == "drained"
    post("content/delete")
    post("container/destroy")
    with pytest.raises(exc.NoSuchContainer):
        post("container/touch")
    with pytest.raises(exc.ClientException, match="POST container/raw_insert has no counterpart.*501"):
        post("container/raw_insert")


def test_blob_client_inspects_chunks_but_cannot_modify_them(api, at, server, credentials):
    chunks, blobs = api.object_create(*at, obj_name="a", data=os.urandom(1 << 20))[0], api.blob_client
    url = chunks[0]["url"]
    assert (blobs.chunk_head(url)["chunk_pos"], blobs.chunk_head(url, xattr=False)) == ("0.0", {})
    for call in (lambda: blobs.chunk_put(url, {}, b""), lambda: blobs.chunk_copy(url, url),
                 lambda: blobs.chunk_link(url, None, ""), lambda: blobs.chunk_delete(url)):
        with pytest.raises(exc.MethodNotAllowed, match="use object_"):
            call()
    name = cairn.Client(credentials, account=at[0]).container(at[1]).locate("a").metachunks[0][0].name
    next(Path(server.data).rglob(f"{name}*")).unlink()
    with pytest.raises(exc.NotFound, match="is missing"):
        blobs.chunk_head(url)
    api.object_delete(*at, "a")
    assert [(one.chunk, one.status) for one in blobs.chunk_delete_many(chunks)] == [(one, 404) for one in chunks]


def test_patch_kwargs_adds_the_keywords_of_the_constructor(credentials):
    class Api(ObjectStorageApi):
        EXTRA_KEYWORDS = (*ObjectStorageApi.EXTRA_KEYWORDS, "colour")

        @patch_kwargs
        def keywords(self, **kwargs):
            return kwargs

    api = Api("NS", credentials=credentials, read_timeout="9", write_timeout=1, colour="red")
    given = api.keywords(write_timeout=2)
    assert 0 < given.pop("deadline") - time.monotonic() <= 9
    assert given == {"autocreate": True, "read_timeout": 9.0, "write_timeout": 2, "colour": "red"}
    assert Api.TIMEOUT_KEYS == ("connection_timeout", "read_timeout", "write_timeout")


def test_a_keyword_without_effect_is_logged_once(credentials, at, caplog):
    api = ObjectStorageApi("NS", credentials=credentials, pool_manager=object(), write_timeout="soon", autocreate=False)
    api.object_create(*at, obj_name="a", data=b"1", content_id="AB" * 16, headers={"X-oio-req-id": "1"}, perfdata={})
    for _ in range(2):
        api.object_create(*at, obj_name="a", data=b"1", key_file="b2", chunk_checksum_algo="md5", headers={"a": "1"})
        api.container_show(*at, system={})
    assert sorted(record.args[0] for record in caplog.records) == [
        "chunk_checksum_algo", "headers", "key_file", "pool_manager", "system", "write_timeout",
    ]


def test_setting_no_properties_keeps_the_modification_time(api, at, credentials):
    api.object_create(*at, obj_name="a", data=b"1")
    box = cairn.Client(credentials, account=at[0]).container(at[1])
    before = box.stat("a").modified, box.show().modified
    api.object_set_properties(*at, "a", {})
    api.container_set_properties(*at, {})
    assert (box.stat("a").modified, box.show().modified) == before
    with pytest.raises(exc.NoSuchObject):
        api.object_set_properties(*at, "absent", {})
