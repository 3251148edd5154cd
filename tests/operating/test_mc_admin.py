"""Set-up scripts with `mc admin`, through the real mc and through the script of the compatibility image."""

import json
import os
import shutil
import subprocess

import pytest

from support.as_minio import KEY, SECRET, client, link_names, run, serve
from support.build import TREE
from support.signer import Request

pytestmark = [pytest.mark.needs("mc"), pytest.mark.needs("curl")]

SET_UP = """
mc admin info store
mc admin user add store alice "$ALICES_SECRET"
mc admin policy create store photos photos.json
mc admin policy attach store photos --user alice
mc admin user svcacct add store alice --access-key reader --secret-key 'the "reader" secret' --policy read.json
mc admin user info store alice
"""
READER = "reader", 'the "reader" secret'


def policy(*actions):
    statement = {"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::photos/*"]}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


class Scripts:
    def __init__(self, home, ready):
        self.home, self.url, self.credentials = home, ready["s3"], ready["credentials"]

    def run(self, script, key=("app", SECRET), fails=False, **variables):
        variables |= {"PATH": f"{self.home}/bin:{os.environ['PATH']}", "HOME": str(self.home), "MC_UPDATE": "off",
                      "MC_HOST_store": self.url.replace("//", f"//{':'.join(key)}@")}
        done = subprocess.run(["bash", "-ec", script], env=variables, cwd=self.home, capture_output=True, text=True)
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return done.stdout + done.stderr

    def status(self, key, method, path="/photos/k"):
        return Request(self.url, None, method, path).sign(*key).send().status


@pytest.fixture(params=["real", "image"])
def scripts(request, tmp_path):
    home = link_names(tmp_path)
    (home / "bin").mkdir()
    (home / "bin/mc").symlink_to(shutil.which("mc") if request.param == "real" else TREE / "deploy/compat/mc")
    (home / "photos.json").write_text(policy("s3:GetObject", "s3:PutObject"))
    (home / "read.json").write_text(policy("s3:GetObject"))
    with serve(home, "minio server data", KEY) as server:
        for bucket in "photos", "private":
            client(server).create_bucket(Bucket=bucket)
        yield Scripts(home, server.ready())


def test_a_set_up_script_runs_twice(scripts):
    scripts.run(SET_UP, ALICES_SECRET="first-secret")
    assert "photos" in scripts.run(SET_UP, ALICES_SECRET="second-secret")
    alice = "alice", "second-secret"
    assert [scripts.status(alice, "PUT"), scripts.status(alice, "PUT", "/private/k")] == [200, 403]
    assert [scripts.status(READER, "GET"), scripts.status(READER, "PUT")] == [200, 403]
    assert scripts.status(("alice", "first-secret"), "GET") == 403
    assert "alice" in scripts.run("mc admin user list store")
    assert "alice" in scripts.run("mc admin user svcacct info store reader")
    assert "no-expiry" in scripts.run(f"{shutil.which('mc')} admin user svcacct list store alice")
    assert "s3:PutObject" in scripts.run("mc admin policy info store photos")

    scripts.run("mc admin user disable store alice; mc admin user add store alice second-secret")
    assert [scripts.status(alice, "GET"), scripts.status(READER, "GET")] == [403, 403]
    scripts.run("mc admin user enable store alice; mc admin user svcacct rm store reader")
    assert [scripts.status(alice, "GET"), scripts.status(READER, "GET")] == [200, 403]
    scripts.run("mc admin policy detach store photos --user alice")
    assert scripts.status(alice, "GET") == 403
    scripts.run("mc admin policy attach store readwrite --user alice; mc admin user rm store alice")
    assert scripts.status(alice, "GET") == 403
    scripts.run(SET_UP + "mc admin accesskey info store reader", ALICES_SECRET="second-secret")
    assert scripts.status(alice, "GET") == 200


def test_refusals_name_their_cause(scripts):
    scripts.run(SET_UP, ALICES_SECRET="first-secret")
    alice = "alice", "first-secret"
    for command, cause in {
        "user add store app another-secret": "belongs to another user",
        "user add store reader another-secret": "belongs to another user",
        "user info store reader": "reader",
        "policy attach store photos missing --user alice": "missing",
        "user svcacct add store alice --access-key reader --secret-key without-policy": "another policy",
    }.items():
        assert cause in scripts.run(f"mc admin {command}", fails=True), command
    for command in "user add store eve another-secret", "policy attach store readwrite --user alice", "user list store":
        scripts.run(f"mc admin {command}", key=alice, fails=True)
    assert [scripts.status(alice, "PUT", "/private/k"), scripts.status(("app", SECRET), "PUT")] == [403, 200]

    scripts.run("mc admin policy attach store IAMFullAccess --user alice")
    scripts.run("mc admin user add store bob another-secret", key=alice)
    scripts.run("mc admin user rm store bob; mc admin user add store bob another-secret", key=alice)
    for restriction in "key set bob --expires 1d", "user set default:bob --disable":
        done = run(scripts.home, f"cairn {restriction}", {"CAIRN_CREDENTIALS": scripts.credentials})
        assert done.returncode == 0, done.stderr
        assert "operator" in scripts.run("mc admin user rm store bob", key=alice, fails=True)
    assert "suspended" in scripts.run("mc admin user enable store bob", fails=True)
    assert "disabled" in scripts.run("mc admin user info store bob --json")
    assert "base role" in scripts.run("mc admin user svcacct add store s3-admin", key=alice, fails=True)
