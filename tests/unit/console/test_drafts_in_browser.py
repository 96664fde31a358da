"""The browser backs up form input and drafts, but never secrets."""

from __future__ import annotations

import json

from tests.unit.console.chromium import READY, Window
from tests.unit.console.clusters import SICK
from tests.unit.console.served import Served, log_in

BACK = "Your unsaved input was restored"


def typed(name: str, value: str) -> str:
    """Type into a field, as a person does."""
    return f"""(() => {{
      const field = document.querySelector('#edit [name="{name}"]');
      field.value = '{value}';
      field.dispatchEvent(new Event('input', {{ bubbles: true }}));
    }})()"""


def value(name: str) -> str:
    return f"document.querySelector('[name=\"{name}\"]').value"


def pressed(text: str) -> str:
    return f"[...document.querySelectorAll('button')].find((each) => each.textContent.startsWith('{text}')).click()"


def test_input_and_drafts_survive_updates_logins_and_restarts(console: Served, window: Window) -> None:
    window.open(f"{console.address}/drafts/new?object=power")
    window.wait_for("Edit power")
    window.wait_until(READY)
    window.tell(typed("params.ip", "192.0.2.9"))
    window.tell(typed("params.password", "typed-secret"))
    window.tell(typed("params.ipport", "many"))
    assert "Expected a whole number" in window.tell("document.querySelector('.problem').textContent")
    window.tell(typed("params.ipport", ""))
    console.change(SICK)
    window.wait_for("web is not running")
    assert window.tell(value("params.ip")) == "192.0.2.9"
    window.tell("location.reload()")
    window.wait_for(BACK)
    assert window.tell(value("params.ip")) == "192.0.2.9"
    assert window.tell(value("params.password")) == "******"
    assert "typed-secret" not in window.tell("JSON.stringify({ ...localStorage, ...sessionStorage })")
    window.tell("fetch('/logout', { method: 'POST' })")
    window.tell(pressed("Preview"))
    window.wait_for("Log in")
    console.let_in(window)
    window.open(f"{console.address}/drafts/new?object=power")
    window.wait_for(BACK)
    window.tell(pressed("Preview"))
    window.wait_for("Save for later")
    window.wait_until(READY)
    assert window.tell("Object.keys(localStorage).filter((key) => key.startsWith('typed:')).length") == 0
    window.tell("fetch(`/api/v1/drafts/${document.getElementById('draft').dataset.draft}`, { method: 'DELETE' })")
    window.tell("location.reload()")
    window.wait_for("Draft not found")
    window.wait_for("Restore the draft of power")
    window.tell(pressed("Restore the draft of power"))
    window.wait_for("Save for later")
    assert "ip=192.0.2.9" in window.tell("document.querySelector('.changes').textContent")
    window.wait_until(READY)
    window.tell(pressed("Discard draft"))
    window.wait_for("was discarded")
    window.wait_until(READY)
    assert not window.says("Restore the draft of")
    # It takes a device's password for a login, and tells that a draft was not found, as it was to be.
    expected = ('"source": "recommendation"', "status of 404")
    window.complaints[:] = [each for each in window.complaints if not any(text in each for text in expected)]


def test_saved_input_is_private_to_its_user(console: Served, window: Window) -> None:
    def types_and(leaves: str) -> None:
        window.open(f"{console.address}/drafts/new?object=web")
        window.wait_for("Edit web")
        window.wait_until(READY)
        assert not window.says(BACK)
        window.tell(typed("meta.priority", "7"))
        window.tell(leaves)
        window.wait_for("Log in")

    types_and("fetch('/logout', { method: 'POST' }).then(() => (location = '/login')), 0")  # his login merely ends
    log_in(window)
    types_and(pressed("Log out"))
    assert window.tell("Object.keys(localStorage).map((key) => key.split(' ')[0])") == ["typed:root"]


TYPED_LINES = """
# the password: s3cr3t
primitive a Dummy params api_token=s3cr3t url=https://u:s3cr3t@h/ fake=kept options=user=u,pass=s3cr3t
primitive b Dummy params cmd="mysql -ps3cr3t" Webhook_URL='s3cr3t' hosts="also kept"
alert c /bin/true to https://chat.example.com/s3cr3t
primitive d Dummy params cmd="run --password s3cr3t"""
TYPED_XML = """<primitive id="a"><!-- token=s3cr3t --><nvpair value="s3cr3t" name="api_token"/>
<nvpair name="url" value="ftp://u:s3cr3t@h"/><nvpair name="fake" value="kept"/><nvpair name="passwd" value="s3cr3t"""


def test_typed_secrets_do_not_reach_the_storage(console: Served, window: Window) -> None:
    def stored_after(query: str, name: str, text: str) -> str:
        window.open(f"{console.address}/drafts/new?object=power&{query}")
        window.wait_for("Edit power")
        window.wait_until(READY)
        window.tell(typed(name, json.dumps(text)[1:-1].replace("'", "\\'")))
        stored = window.tell("JSON.stringify({ ...localStorage })")
        assert "s3cr3t" not in stored
        return stored

    stored = stored_after("view=text", "text", TYPED_LINES)
    assert "fake=kept" in stored
    assert "also kept" in stored
    assert '<nvpair name=\\\\\\"fake\\\\\\" value=\\\\\\"kept' in stored_after("view=xml", "text", TYPED_XML)
    stored_after("view=form", "params.ip", "https://u:s3cr3t@h/")
    window.complaints[:] = [each for each in window.complaints if '"source": "recommendation"' not in each]
