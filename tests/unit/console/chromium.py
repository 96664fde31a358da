"""Drives headless Chromium through the DevTools protocol for browser tests."""

from __future__ import annotations

import base64
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from lab.namespaces.node import HANGS_S
from lab.namespaces.waiting import wait_for

PROGRAM = shutil.which("chromium")
_OPTIONS = (
    "--headless=new", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe", "--hide-scrollbars",
    # It asks nobody but the test.
    "--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run",
    "--disable-extensions",
)  # fmt: skip
READY = "document.readyState === 'complete' && document.getElementById('keys-hint')?.hidden === false"
"""Of all scripts of a page the one that shows this hint runs last."""
PHONE, DESK = 360, 1280
"""Widths."""
_LOOK_S = 0.05
_KEYS = {"Tab": (9, ""), "Enter": (13, "\r"), "Escape": (27, ""), " ": (32, " ")}
"""The number and the text of keys that are no letters."""
_CLOCK = """(() => {
  const [now, each] = [Date.now.bind(Date), setInterval.bind(window)];
  const timers = new Map();
  let [ahead, last] = [0, 0];
  Date.now = () => now() + ahead;
  const add = (again) => (work, ms = 0, ...rest) => {
    timers.set(++last, { work, ms, rest, again, at: Date.now() + ms });
    return last;
  };
  const look = () => {
    for (const [id, timer] of [...timers].sort((one, other) => one[1].at - other[1].at)) {
      if (timer.at > Date.now() || !timers.has(id)) continue;
      if (timer.again) timer.at = Date.now() + timer.ms;
      else timers.delete(id);
      timer.work(...timer.rest);
    }
  };
  [window.setTimeout, window.setInterval] = [add(false), add(true)];
  window.clearTimeout = window.clearInterval = (id) => timers.delete(id);
  window.pass = (ms) => { ahead += ms; look(); };
  each(look, 10);
})()"""
"""Gives a page a clock that a test can put forward: `pass(ms)`. What was due meanwhile happens once."""


class Chromium:
    """The browser. Commands and answers are those of the DevTools protocol."""

    def __init__(self, asking: int, answering: int) -> None:
        self._asking, self._answering = asking, answering
        self._rest = b""
        self._last = 0
        self.windows: dict[str, Window] = {}

    def window(self, width: int = PHONE, *, scripts: bool = True) -> Window:
        """A new window of somebody who was never here before."""
        return Window(self, self.do("", "Target.createBrowserContext")["browserContextId"], width, scripts=scripts)

    def do(self, session: str, method: str, **parameters: object) -> Any:
        """The answer to a command."""
        self._last += 1
        number = self._last
        message = {"id": number, "method": method, "params": parameters, **({"sessionId": session} if session else {})}
        os.write(self._asking, json.dumps(message).encode() + b"\0")
        while True:
            answer = self._receive()
            if answer.get("id") == number:
                assert "error" not in answer or "navigat" in str(answer["error"]), answer["error"]
                return answer.get("result", {"result": {}})
            window = self.windows.get(answer.get("sessionId", ""))
            if window is None:
                continue
            if answer.get("method") in ("Log.entryAdded", "Runtime.exceptionThrown"):
                entry = answer["params"].get("entry", {})
                # Hints for autofill; and that something had the focus before autofocus came to it.
                if entry.get("source") != "recommendation" and "already has a focused" not in entry.get("text", ""):
                    window.complaints.append(json.dumps(answer["params"]))
            elif answer.get("method") == "Fetch.requestPaused":
                window.answered.append(answer["params"]["requestId"])

    def _receive(self) -> dict[str, Any]:
        while b"\0" not in self._rest:
            data = os.read(self._answering, 1 << 16)
            assert data, "the browser has ended"
            self._rest += data
        message, _, self._rest = self._rest.partition(b"\0")
        found: dict[str, Any] = json.loads(message)
        return found


class Window:
    """One page."""

    def __init__(self, browser: Chromium, context: str, width: int, *, scripts: bool = True) -> None:
        self._browser, self._context, self._width = browser, context, width
        self.complaints: list[str] = []
        """What the browser had to say about the page: errors of scripts, and what the policy forbids."""
        self.answered: list[str] = []
        """Requests whose answers are kept from the page."""
        self._target = browser.do("", "Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        self._session = browser.do("", "Target.attachToTarget", targetId=self._target, flatten=True)["sessionId"]
        browser.windows[self._session] = self
        for name in ("Page", "Runtime", "Log"):
            self.do(f"{name}.enable")
        self.do("Page.addScriptToEvaluateOnNewDocument", source=_CLOCK)
        self.do("Emulation.setScriptExecutionDisabled", value=not scripts)
        self.resize(width)

    def do(self, method: str, **parameters: object) -> Any:
        """A command for this page."""
        return self._browser.do(self._session, method, **parameters)

    def resize(self, width: int, height: int = 800) -> None:
        """Narrow windows are those of phones."""
        self.do(
            "Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600
        )

    def tab(self) -> Window:
        """Another tab beside it, which is seen from now on instead of this one."""
        return Window(self._browser, self._context, self._width)

    def show(self) -> None:
        """Bring its tab to the front."""
        self.do("Page.bringToFront")

    def close(self) -> None:
        """Close this tab."""
        self._browser.do("", "Target.closeTarget", targetId=self._target)
        del self._browser.windows[self._session]

    def open(self, address: str) -> None:
        """Go to a page."""
        self.do("Page.navigate", url=address)

    @contextmanager
    def leaving(self) -> Iterator[None]:
        """What is done meanwhile leads to another page, which is there afterwards."""
        self.tell("window.isLeft = true")
        yield
        self.wait_until("!window.isLeft && document.readyState === 'complete'")

    @contextmanager
    def losing_the_answer(self) -> Iterator[None]:
        """A page is asked for meanwhile; the server has answered, and the browser gets nothing."""
        self.do("Fetch.enable", patterns=[{"resourceType": "Document", "requestStage": "Response"}])
        yield
        while not self.answered:
            self._browser.do("", "Browser.getVersion")
        while self.answered:
            self.do("Fetch.failRequest", requestId=self.answered.pop(), errorReason="ConnectionReset")
        self.do("Fetch.disable")

    def tell(self, expression: str) -> Any:
        """What a script finds there."""
        found = self.do(
            "Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True, userGesture=True
        )
        assert "exceptionDetails" not in found, found["exceptionDetails"]
        return found["result"].get("value")

    def wait_until(self, expression: str) -> Any:
        """Return what a script finds, once that is anything."""
        try:
            return wait_for("the expected state of the page", lambda: self.tell(expression), HANGS_S, pause_s=_LOOK_S)
        except BaseException as error:  # that a test's time is over, too
            error.add_note(f"waited for: {expression}")
            error.add_note(self.tell("location + '\\n' + document.body?.innerText"))
            raise

    def wait_for(self, text: str) -> None:
        """Return once the page says so, be it in what is folded."""
        self.wait_until(f"document.body?.textContent.replace(/\\s+/g, ' ').includes({json.dumps(text)})")

    def says(self, text: str) -> bool:
        """Whether that can be seen now."""
        return bool(self.tell(_is_visible(text)))

    def wait_until_visible(self, text: str) -> None:
        self.wait_until(_is_visible(text))

    def wait(self, duration_ms: int) -> None:
        """Let time pass for the page, at once."""
        self.tell(f"pass({duration_ms})")

    def point_at(self, text: str) -> None:
        """Move the pointer to the control that says so."""
        x, y = self.wait_until(f"({_PLACE})({json.dumps(text)})")
        self.do("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)

    def click(self, text: str) -> None:
        """Press the control that says so, as a hand does."""
        x, y = self.wait_until(f"({_PLACE})({json.dumps(text)})")
        for kind in ("mousePressed", "mouseReleased"):
            self.do("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def type(self, text: str) -> None:
        """Into whatever has the focus."""
        self.do("Input.insertText", text=text)

    def press(self, *keys: str) -> None:
        """One key after the other."""
        for key in keys:
            code, text = _KEYS.get(key, (ord(key[0].upper()), key))
            for kind in ("keyDown", "keyUp"):
                self.do("Input.dispatchKeyEvent", type=kind, key=key, text=text, windowsVirtualKeyCode=code)

    def go_to(self, what: str) -> None:
        """To the control that begins so, by the key that everybody has for it."""
        for _ in range(200):
            self.press("Tab")
            if self.tell("document.activeElement.name || document.activeElement.textContent.trim()").startswith(what):
                return
        raise AssertionError(f"no way to {what} at " + self.tell("location + '\\n' + document.body.innerText"))

    def holds(self) -> dict[str, float]:
        """How much of each kind the page has in memory, without what is garbage."""
        self.do("Performance.enable")
        self.do("HeapProfiler.collectGarbage")
        return {each["name"]: each["value"] for each in self.do("Performance.getMetrics")["metrics"]}

    def picture(self, path: Path) -> None:
        """The whole page as people see it."""
        found = self.do("Page.captureScreenshot", captureBeyondViewport=True)
        path.write_bytes(base64.b64decode(found["data"]))


_PLACE = """(text) => {
  if (document.readyState !== 'complete') return null;  // it may still move
  const said = (each) => (each.ariaLabel ?? each.innerText ?? each.value).trim();
  const controls = [...document.querySelectorAll('a, button, summary, input, label')];
  const all = controls.filter((each) => each.checkVisibility());
  const found = all.find((each) => said(each) === text) ?? all.find((each) => said(each).startsWith(text));
  if (!found) return null;
  found.scrollIntoView({ block: 'center', behavior: 'instant' });
  const { x, y, width, height } = found.getClientRects()[0];
  return [x + width / 2, y + height / 2];
}"""


@contextmanager
def chromium(home: Path, prefix: Sequence[str] = (), hosts: Mapping[str, str] | None = None) -> Iterator[Chromium]:
    """A browser with nothing in its memory.

    `prefix`: a command that starts it elsewhere. `hosts`: the addresses of names that it may know beside localhost;
    whatever certificates are shown there are believed.
    """
    rules = [*(f"MAP {name} {address}" for name, address in (hosts or {}).items()), "MAP * ~NOTFOUND"]
    given = [f"--host-resolver-rules={', '.join(rules)}, EXCLUDE localhost", f"--user-data-dir={home}"]
    if hosts:
        given.append("--ignore-certificate-errors")
    theirs_in, ours_out = os.pipe()
    ours_in, theirs_out = os.pipe()
    command = [
        "bash",
        "-c",
        f'exec "$@" 3<&{theirs_in} 4>&{theirs_out}',
        "bash",
        *prefix,
        str(PROGRAM),
        *_OPTIONS,
        *given,
    ]
    with (
        # It is ended before it has removed its temporary files. Its socket there needs a short path.
        tempfile.TemporaryDirectory(prefix="browser-", ignore_cleanup_errors=True) as own,
        subprocess.Popen(
            command, pass_fds=(theirs_in, theirs_out), stderr=subprocess.DEVNULL, env={**os.environ, "TMPDIR": own}
        ) as browser,
    ):
        os.close(theirs_in)
        os.close(theirs_out)
        try:
            yield Chromium(ours_out, ours_in)
        finally:
            browser.terminate()
            os.close(ours_out)
            os.close(ours_in)


@contextmanager
def window(home: Path) -> Iterator[Window]:
    """A browser of its own with one page."""
    with chromium(home) as browser:
        yield browser.window()


def _is_visible(text: str) -> str:
    return f"document.body?.innerText.replace(/\\s+/g, ' ').includes({json.dumps(text)})"
