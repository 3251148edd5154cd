"""The forms for a bucket's configurations, and for a key for one bucket."""

import pytest
from playwright.sync_api import expect

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium", "fonts")]


def test_a_lifecycle_rule_is_planned_changed_and_removed(server, tab):
    bucket = server.container("--versioning", "unlimited")
    server.put(bucket, "<b>/a")
    tab.open(f"settings?container={bucket}")
    tab.press("Lifecycle rules")
    tab.page.get_by_label("Prefix").fill("<b>/")
    tab.press("Save")
    tab.says("A rule needs at least one action")
    tab.forgive("400")
    tab.page.get_by_label("Days until an object").fill("7")
    tab.press("Save")
    tab.says("within a month: 1 object.")
    tab.check("lifecycle-plan")
    tab.press("Set the rules")
    tab.says("Prefix: <b>/")
    tab.check("lifecycle")
    tab.press("Change")
    tab.says("Change the rule")
    tab.page.get_by_label("Days until an object").fill("70")
    tab.press("Save")
    tab.says("within a month: 0 objects.")
    tab.press("Set the rules")
    tab.page.get_by_text("Remove…").click()
    tab.press("Remove the rule", "Keep deleted and replaced files for 30 days…", "Set the rules")
    tab.says("Days until an old version is deleted: 30")


def test_an_error_appears_beside_the_filled_form(server, tab):
    tab.open(f"settings?container={server.container()}&show=cors")
    tab.page.get_by_label("Origins").fill("https://a.example/")
    for method in ("GET", "PUT"):
        tab.page.get_by_label(method, exact=True).check()
    tab.press("Save")
    tab.says("never matches")
    tab.forgive("400")
    tab.check("cors-error")
    tab.page.get_by_label("Origins").fill("https://a.example https://b.example")
    tab.press("Save")
    tab.says("Origins: https://a.example, https://b.example")
    tab.says("Methods: GET, PUT")


def test_a_bucket_is_encrypted_and_locked(server, tab):
    bucket = server.container("--versioning", "unlimited")
    tab.open(f"settings?container={bucket}&show=notifications")
    tab.says("This account has no webhook")
    tab.press("Settings", "Encryption")
    tab.page.get_by_label("Encrypt new objects").select_option("AES256")
    tab.check("encryption")
    tab.press("Save")
    expect(tab.page.locator("li", has_text="Encryption")).to_contain_text("SSE-S3")
    tab.press("Object lock")
    tab.page.get_by_label("Lock new versions").select_option("COMPLIANCE")
    tab.page.get_by_label("Retention in days").fill("1")
    tab.check("object-lock")
    tab.press("Save")
    tab.says("not even an operator")
    assert not server.cli("bucket", "show", bucket)["lock"]
    tab.press("Set the lock")
    tab.says("objects can be locked")


def test_a_key_for_one_bucket_takes_one_form(server, new_tab):
    bucket = server.container()
    server.cli("user", "create", "default:one-bucket", "--role", "writer", "--key", "a password")
    tab = new_tab(server.url)
    tab.log_in("default:one-bucket", "a password")
    tab.open(f"settings?container={bucket}")
    tab.press("New key for this bucket…")
    tab.check("bucket-key")
    tab.press("Create the key")
    tab.says(f"limited to reading in the bucket {bucket}, and expires on")
    tab.press("Done")
    tab.says("Last use: not recorded")


@pytest.mark.parametrize("scripted", [True, False])
def test_an_error_has_the_focus_and_the_corrected_form_succeeds(server, new_tab, scripted):
    tab, name = new_tab(server.url, scripted=scripted), f"EC31-{scripted}"
    tab.open("enter")
    tab.page.get_by_label("Login link").fill(server.link())
    tab.press("Log in")
    tab.open("cluster")
    tab.page.get_by_text("Add a policy…").click()
    parity = tab.page.get_by_label("Parity chunks")
    tab.page.get_by_label("Name").fill(name)
    tab.page.get_by_label("Data chunks").fill("3")
    parity.fill("300")
    tab.press("Add the policy")
    expect(parity).to_be_focused()
    expect(parity).to_have_accessible_description("The number is too large.")
    tab.forgive("400")
    if scripted:
        # A reload then asks for the page, and does not send the form again.
        expect(tab.page).to_have_url(f"{server.url}/cluster")
        tab.check("field-error")
    parity.fill("2")
    tab.press("Add the policy")
    tab.says(name)
