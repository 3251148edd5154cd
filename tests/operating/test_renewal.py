"""Files with certificates, keys and tokens are renewed without a restart."""

import pathlib
import re
import shutil
import signal
import ssl
import subprocess

import pytest

from support import webhooks
from support.advice import follow, paste, printed_steps
from support.console import ConsoleSession
from support.store import Store, User, raises_s3_error
from support.waiting import eventually_true

MANUAL = pathlib.Path(__file__).parents[2] / "deploy/docs"


def write(store, name, text):
    path = pathlib.Path(store.directory, name)
    path.touch(0o600)
    path.write_text(text)


def test_the_manual_says_how_each_file_of_the_settings_is_renewed():
    """A new setting for such a file must get a row, and so be thought about."""
    section, names = "", set()
    for line in (MANUAL / "reference/settings.md").read_text().splitlines():
        if line.startswith("#"):
            section = line.strip("# `")
        elif setting := re.match(r"\| `(\w+_file|tls_\w+)` \|", line):
            names.add((setting[1], section))
    rows = (MANUAL / "install/proxies-and-tls.md").read_text().splitlines()
    assert len(names) >= 8, names
    for name, section in names:
        assert any(f"`{name}`" in row and f"`{section}`" in row for row in rows), (name, section)


def test_a_webhook_gets_a_new_authority_and_a_new_secret(tmp_path):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    with webhooks.webhook("old", tmp_path / "old") as old, webhooks.webhook("new", tmp_path / "new") as new:
        store = Store(settings=old + re.sub("secret = .*", 'secret_file = "hook"', new))
        write(store, "hook", "the secret at the start")
        store.environment["SSL_CERT_FILE"] = str(shutil.copy(tmp_path / "old/authority.pem", tmp_path / "trusted"))
        store.environment.pop("SSL_CERT_DIR", None)
        with store:
            user = store.user()
            webhooks.notify(user.s3, user.bucket(), "old")
            with raises_s3_error(400):
                webhooks.notify(user.s3, user.bucket(), "new")
            shutil.copy(tmp_path / "new/authority.pem", tmp_path / "trusted")
            write(store, "hook", webhooks.SECRET)
            assert webhooks.notify(user.s3, user.bucket(), "new").tests == 1
            with raises_s3_error(400):
                webhooks.notify(user.s3, user.bucket(), "old")

            for name in (tmp_path / "trusted", "hook"):
                write(store, name, "")
            assert webhooks.notify(user.s3, user.bucket(), "new").tests == 1
            eventually_true(lambda: store.log().count("keeping the old") == 2)
    assert webhooks.SECRET not in store.final_log


DECLARATIONS = """
[account.a.user.app]
base_role = "admin"
keys.APPKEY = { secret = { file = "app" } }
"""


def test_declared_keys_follow_their_files_and_other_declarations_wait():
    store = Store("--apply", "store.toml", "--console-key-is-operator")
    store.environment |= {"CAIRN_S3_ACCESS_KEY_FILE": "id", "CAIRN_S3_SECRET_KEY_FILE": "secret"}

    def declare(declarations, key, secret):
        for name, text in {"store.toml": declarations, "id": key, "secret": secret, "app": secret}.items():
            write(store, name, text)

    def works(key, secret):
        return User(store, "someone", None, key, secret).send("GET", "/").status == 200

    declare(DECLARATIONS, "first", "first secret")
    with store:
        assert works("first", "first secret") and works("APPKEY", "first secret")
        declare(DECLARATIONS + "[account.a.bucket.later]\n", "second", "s3cond-s3cret")
        store.process.send_signal(signal.SIGUSR1)
        eventually_true(lambda: works("second", "s3cond-s3cret") and works("APPKEY", "s3cond-s3cret"))
        eventually_true(lambda: not works("first", "first secret") and not works("APPKEY", "first secret"))
        eventually_true(lambda: ConsoleSession(store, "second", "", "s3cond-s3cret").get("volumes").status_code == 200)
        assert not store.rows("bucket", "list", "-a", "a")
    assert "s3cond-s3cret" not in store.final_log


TWO_KEYS = DECLARATIONS + """keys.GONEKEY = { secret = { file = "gone" } }
keys.OTHERKEY = { secret = { file = "other" } }
"""


def test_a_renewal_restores_nothing_and_reports_its_failure():
    store = Store("--apply", "store.toml")
    write(store, "store.toml", TWO_KEYS)
    for name in ("app", "gone", "other"):
        write(store, name, "first secret")

    def renew(**secrets):
        for name, secret in secrets.items():
            write(store, name, secret)
        store.process.send_signal(signal.SIGUSR1)

    def works(key, secret):
        return User(store, "someone", None, key, secret).send("GET", "/").status == 200

    def is_reported(words):
        return words in store.cairn("cluster", "status")

    with store:
        store.cairn("key", "delete", "GONEKEY")
        store.cairn("key", "delete", "OTHERKEY")
        renew(app="second secret", gone="second secret")
        eventually_true(lambda: works("APPKEY", "second secret"))
        eventually_true(lambda: is_reported(b"access key GONEKEY was deleted"))
        assert not works("GONEKEY", "second secret") and not works("OTHERKEY", "first secret")

        renew(app="")
        eventually_true(lambda: is_reported(b"cannot renew the secrets"))
        renew(app="first secret")
        eventually_true(lambda: works("APPKEY", "first secret"))
        eventually_true(lambda: not is_reported(b"cannot renew the secrets"))

        def apply_and_restart():
            [step] = printed_steps(store, ["declarations_unapplied"])
            paste(store, *step["commands"], {"FILE": f"{store.directory}/store.toml"})
            store.stop()
            store.start()

        renew(gone="third secret")
        follow(store, "declarations_unapplied", by_hand=apply_and_restart, says="restart it", choose=None)
        assert works("GONEKEY", "third secret")


def openssl(directory, line):
    subprocess.run(["openssl", *line.split()], cwd=directory, check=True, capture_output=True)


P256 = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def test_an_invalid_renewed_certificate_keeps_no_new_disk_out(tmp_path):
    with Store(tls=True) as store:
        volumes = store.json("cluster", "status")["volumes"]["up"]
        write(store, "server.pem", "junk")
        write(store, "cairn.toml", f'[server]\nvolumes = ["{tmp_path}/disk"]\n')
        store.process.send_signal(signal.SIGUSR1)
        eventually_true(lambda: store.json("cluster", "status")["volumes"]["up"] == volumes + 1)


def test_version_1_and_an_exposed_key_are_served_and_bad_files_are_explained():
    store = Store("--tls-cert", "cert", "--tls-key", "key")
    directory = pathlib.Path(store.directory)
    openssl(directory, f"req -new {P256} -subj /CN=old -keyout key -out request")
    # OpenSSL 3.2 and later write version 3 here.
    openssl(directory, "x509 -req -in request -signkey key -out cert")
    (directory / "key").chmod(0o644)
    with store:
        eventually_true(lambda: "the TLS key key is accessible to all users" in store.log())
        for line, words in [("ecparam -genkey -name prime256v1", "do not match"),
                            ("ecparam -genkey -name secp521r1", "has an unsupported key"),
                            ("genpkey -algorithm ed25519 -aes256 -pass pass:word", "has a key with a password")]:
            openssl(directory, f"{line} -out key")
            store.process.send_signal(signal.SIGUSR1)
            eventually_true(lambda words=words: words in store.log())
        served = ssl.get_server_certificate(("127.0.0.1", store.port))
        assert served == (directory / "cert").read_text()


@pytest.mark.parametrize("authority, options, words", [
    ("P-521", "-sha512 -addext basicConstraints=CA:FALSE", "cannot check the kind of its signature"),
    ("P-256", "-addext basicConstraints=CA:TRUE", "marked as an authority"),
])
def test_the_advice_for_an_unusual_authority_works(authority, options, words):
    far = Store("--tls-cert", "cert", "--tls-key", "key")
    openssl(far.directory, f"req -x509 {P256.replace('P-256', authority)} -subj /CN=ca -keyout ca.key -out ca")
    openssl(far.directory, f"req -x509 {P256} -CA ca -CAkey ca.key {options} -subj /CN=far -keyout key -out cert "
                           "-addext subjectAltName=IP:127.0.0.1")
    with far:
        user = far.user()
        write(far, "login", f'key_id = "{user.access_key}"\nkey = "{user.secret_key}"\n')
        plan = ["import", far.url, "--plan", "--key-file", f"{far.directory}/login", "-a", "other",
                "--gateway", far.url, "--gateway-ca-file", f"{far.directory}/cert", "--ca-file"]
        message = far.cairn(*plan, f"{far.directory}/ca", code=2).decode()
        assert words in message and "the server's own certificate" in message, message
        far.cairn(*plan, f"{far.directory}/cert")
