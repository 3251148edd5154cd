"""An operator manages an account's policies, groups and roles."""

import json

import pytest
from servers import Console

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]

ISSUER = "https://127.0.0.1:1"


def policy(action):
    return json.dumps({"Statement": {"Effect": "Allow", "Action": action, "Resource": "*"}})


def submit(tab, button, fields):
    for label, text in fields.items():
        tab.page.get_by_role("textbox", name=label, exact=True).fill(text)
    with tab.page.expect_navigation():
        tab.press(button)


@pytest.fixture
def server(tmp_path):
    settings = tmp_path / "cairn.toml"
    settings.write_text(f'[[oidc]]\nissuer = "{ISSUER}"\n')
    with Console(tmp_path / "data", "--config", str(settings)) as server:
        yield server


def test_policy_reaches_a_user_through_a_group(tab, server):
    def allows(action):
        done = server.run("iam", "check", "team:bob", action, f"{bucket}/a")
        assert done.stdout.startswith((b"allowed", b"denied")), done.stderr
        return not done.returncode

    server.cli("user", "create", "--create-account", "team:bob", "--role", "member")
    bucket = server.container("--account", "team")
    tab.press("Access", "Policies, groups and roles")
    submit(tab, "Show", {"Account": "team"})
    tab.check("iam")
    submit(tab, "Create the policy", {"Name of the policy": "read", "Policy in JSON": policy("s3:PutObject")})
    # More often than a policy has versions.
    for _ in range(5):
        submit(tab, "Save", {"Policy in JSON": policy("s3:GetObject")})
    tab.press("Policies, groups and roles")
    submit(tab, "Create the group", {"Name of the group": "readers"})
    submit(tab, "Attach", {"Policy": "read"})
    submit(tab, "Add", {"User": "bob"})
    assert allows("s3:GetObject") and not allows("s3:PutObject")

    submit(tab, "Remove", {})
    assert not allows("s3:GetObject")
    submit(tab, "Detach", {})
    tab.page.get_by_text("Delete the group…").click()
    submit(tab, "Delete the group", {})
    assert not tab.control("readers").count()

    submit(tab, "Create the role", {"Name of the role": "analyst", "Trusted OIDC issuer": ISSUER,
                                    "Audience": "cairn", "Required claim": "groups=data"})
    submit(tab, "Attach", {"Policy": "read"})
    assert "127.0.0.1:1:groups" in tab.page.get_by_label("Trust policy").input_value()
    tab.check("identity")
