"""What a site has revoked does not return, a replica takes no weaker protection, and a failover names known losses."""

import json
import os

from accounts import ACCOUNT, at, catch_up, is_rejected, put_policy, replication, set_up, soon

from support.sites import lose_chunks
from support.waiting import eventually


def public(*paths):
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{path}"}
        for path in paths]})


def test_unsent_revocations_outlast_a_failback_and_new_grants_arrive(sites, tmp_path):
    a, b = sites
    admin, member = a.user(f"{ACCOUNT}:admin"), a.user(f"{ACCOUNT}:member", "member")
    s3 = admin.s3
    s3.create_bucket(Bucket="data")
    s3.delete_public_access_block(Bucket="data")
    names = "open/kept", "open/revoked", "later", "by-acl"
    for name in names:
        s3.put_object(Bucket="data", Key=name, Body=b"1")
    s3.put_object_acl(Bucket="data", Key="by-acl", ACL="public-read")
    s3.put_bucket_acl(Bucket="data", ACL="public-read")
    s3.put_bucket_policy(Bucket="data", Policy=public("data/open/*"))
    put_policy(a, tmp_path, "work", ("Allow", ["s3:GetObject", "s3:ListBucket"]))
    a.cairn("iam", "user", "set", member.name, "--attach", "work")
    for owner in ("account", "set", ACCOUNT), ("bucket", "set", "data", "-a", ACCOUNT):
        a.cairn(*owner, "--property", "temp-url-key=leaked")
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)

    b.stop()
    s3.put_object_acl(Bucket="data", Key="by-acl", ACL="private")
    s3.put_bucket_acl(Bucket="data", ACL="private")
    s3.put_bucket_policy(Bucket="data", Policy=public("data/open/kept"))
    put_policy(a, tmp_path, "work", ("Allow", "s3:GetObject"))
    for owner in ("account", "set", ACCOUNT), ("bucket", "set", "data", "-a", ACCOUNT):
        a.cairn(*owner, "--property", "temp-url-key=new")
    a.kill()
    b.start()
    replication(b, "failover")
    soon(lambda: at(b, admin).s3.put_bucket_policy(Bucket="data", Policy=public("data/open/*", "data/later")))
    a.start()
    replication(a, "accept", "--all", "--from", "other")
    catch_up(b)

    def is_revoked(site):
        assert [site.fetch("GET", f"{site.url}/data/{name}").status for name in names] == [200, 403, 200, 403]
        assert site.fetch("GET", f"{site.url}/data").status == 403
        is_rejected(at(site, member))
        assert at(site, member).send("GET", "/data/by-acl").status == 200
        for owner in ("account", "show", ACCOUNT), ("bucket", "show", "data", "-a", ACCOUNT):
            assert "leaked" not in str(site.json(*owner))

    eventually(lambda: is_revoked(a))
    assert replication(a, "status", "--all")["local_changes"] == [
        "policy work lacks rights that this site has revoked", "bucket data lacks grants that this site has revoked"]
    replication(b, "switch", "--max-pause", "1m")
    assert replication(a, "verify", "--all")["equal"]
    for site in a, b:
        eventually(lambda site=site: is_revoked(site))
    assert replication(b, "status", "--all")["local_changes"] == []


def test_a_replica_takes_no_weaker_policy_and_its_plan_names_lost_objects(sites, tmp_path):
    a, b = sites
    admin = a.user(f"{ACCOUNT}:admin")
    admin.s3.create_bucket(Bucket="data")
    admin.s3.put_object(Bucket="data", Key="report", Body=os.urandom(400_000))
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)
    a.stop()
    assert b"protect its objects less" in b.cairn("bucket", "set", "data", "--policy", "SINGLE", "-a", ACCOUNT, code=6)
    lose_chunks(b)

    def names_the_loss():
        assert at(b, admin).send("GET", "/data/report").status != 200
        steps = str(replication(b, "failover", "--plan")["steps"])
        assert "has lost 1 version at this site, such as report" in steps and "every change" not in steps

    eventually(names_the_loss, 90)


def test_each_unsent_revocation_of_a_user_or_key_outlasts_a_failback(sites, tmp_path):
    a, b = sites
    admin = a.user(f"{ACCOUNT}:admin")
    admin.s3.create_bucket(Bucket="data")
    put_policy(a, tmp_path, "list", ("Allow", "s3:ListBucket"))
    put_policy(a, tmp_path, "nothing", ("Deny", "s3:*"))
    revocations = {
        "deleted": lambda user: ("user", "delete", user.name),
        "suspended": lambda user: ("user", "set", user.name, "--disable"),
        "demoted": lambda user: ("user", "set", user.name, "--role", "member"),
        "denied": lambda user: ("iam", "user", "set", user.name, "--attach", "nothing"),
        "detached": lambda user: ("iam", "user", "set", user.name, "--detach", "list"),
        "key-deleted": lambda user: ("key", "delete", user.access_key),
        "key-disabled": lambda user: ("key", "set", user.access_key, "--disable"),
    }
    users = {name: a.user(f"{ACCOUNT}:{name}", "member" if name == "detached" else "reader") for name in revocations}
    a.cairn("iam", "user", "set", users["detached"].name, "--attach", "list")
    set_up(a, b, tmp_path / "sites.toml")
    catch_up(a)

    def admits(site, expected):
        assert [name for name, user in users.items() if at(site, user).send("GET", "/data").status == 200] == expected

    eventually(lambda: admits(b, list(users)))
    b.stop()
    for name, revocation in revocations.items():
        a.cairn(*revocation(users[name]))
    a.kill()
    b.start()
    replication(b, "failover")
    a.start()
    replication(a, "accept", "--all", "--from", "other")
    catch_up(b)
    assert admin.keys("data") == []
    admits(a, [])
    replication(b, "switch", "--max-pause", "1m")
    catch_up(a)
    for site in a, b:
        eventually(lambda site=site: admits(site, []))
