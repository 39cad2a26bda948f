"""A page in headless Chromium, driven over the DevTools protocol, which goes through two pipes.

with Browser(chromium, folder) as page:
    page.open(url); page.write("Key", secret); page.press("Enter"); page.see("No alerts")
"""

import base64
import itertools
import json
import os
import signal
import subprocess
import time

from kit.node import wait_until
from kit.slow import HANG_S, SLOW

WIDE, PHONE = (1366, 850), (390, 844)
KEYS = {"Enter": (13, "\r"), "Tab": (9, ""), "Escape": (27, ""), "ArrowLeft": (37, "")}
# The smallest element with this name that people can see and use.
FIND = """(name) => {
  const called = (e) => e.getAttribute('aria-label') ?? (e.labels?.[0] ?? e).innerText.trim();
  const within = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document;
  const all = [...within.querySelectorAll('a, button, input, select, textarea')]
    .filter((e) => e.checkVisibility() && !e.disabled);
  return all.find((e) => called(e) === name) ?? all.find((e) => called(e).startsWith(name));
}"""
# The middle of an element. A click that lands elsewhere has no effect, and leaves `missed` set.
AIM = """(e) => {
  if (!e) return null;
  window.guard ??= (event) => {
    if (!window.missed) return;
    window.missed = !window.aimed.contains(event.target);
    if (!window.missed) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('click', window.guard, true);
  Object.assign(window, {aimed: e, missed: true});
  e.scrollIntoView({block: 'center'});
  const box = e.getClientRects()[0];
  return [box.x + box.width / 2, box.y + box.height / 2];
}"""


OPTIONS = """--headless --disable-gpu --disable-quic --no-first-run --disable-component-update
 --disable-background-networking --disable-sync --disable-default-apps --disable-extensions
 --disable-dev-shm-usage --no-pings --hide-scrollbars --remote-debugging-pipe""".split()


class Browser:
    def __init__(self, chromium, folder, dark=False):
        there, mine = os.pipe(), os.pipe()
        sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []
        command = [chromium, *OPTIONS, *sandbox, f"--user-data-dir={folder}", "about:blank"]
        # The browser reads from descriptor 3 and writes to 4.
        self.process = subprocess.Popen(
            ["bash", "-c", f'exec "$@" 3<&{there[0]} 4>&{mine[1]}', "-", *command],
            pass_fds=(there[0], mine[1]),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.close(there[0])
        os.close(mine[1])
        self.to, self.back = os.fdopen(there[1], "wb"), os.fdopen(mine[0], "rb")
        self.read, self.numbers, self.session, self.faults = b"", itertools.count(1), None, []
        self.failed_requests, self.dark = [], dark
        self.add_window(separate=False)

    def add_window(self, separate=True):
        """Later calls go to the new window. Assign the result to `session` to return to it."""
        self.session = None
        target = self.call("Target.createTarget", url="about:blank", newWindow=separate)["targetId"]
        self.target = target
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)[
            "sessionId"
        ]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")
        colours = {"name": "prefers-color-scheme", "value": "dark" if self.dark else "light"}
        self.call("Emulation.setEmulatedMedia", features=[colours])
        self.resize(WIDE)
        return self.session

    def close_window(self):
        """Closes the window that was added last."""
        self.session = None
        self.call("Target.closeTarget", targetId=self.target)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.to.close()
        self.back.close()

    def message(self):
        while b"\0" not in self.read:
            more = os.read(self.back.fileno(), 1 << 16)
            assert more, "Chromium has ended"
            self.read += more
        first, self.read = self.read.split(b"\0", 1)
        return json.loads(first)

    def call(self, method, **parameters):
        number = next(self.numbers)
        request = {"id": number, "method": method, "params": parameters}
        if self.session:
            request["sessionId"] = self.session
        self.to.write(json.dumps(request).encode() + b"\0")
        self.to.flush()
        while (answer := self.message()).get("id") != number:
            self.note_fault(answer)
        assert "error" not in answer, (method, answer["error"])
        return answer["result"]

    def note_fault(self, event):
        """What the page itself did wrong, or what its Content-Security-Policy refused."""
        if event.get("method") == "Runtime.exceptionThrown":
            self.faults.append(event["params"]["exceptionDetails"])
        if event.get("method") == "Log.entryAdded":
            entry = event["params"]["entry"]
            if entry["source"] in ("security", "javascript"):
                self.faults.append(entry["text"])
            if entry["source"] == "network":
                self.failed_requests.append(f"{entry.get('url')}: {entry['text']}")

    def run(self, expression):
        answer = self.call(
            "Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def resize(self, size, whole_page=False):
        width, height = size
        if whole_page:
            height = max(height, self.run("document.documentElement.scrollHeight"))
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=width < 600,
        )

    def open(self, url):
        if url.startswith("https://127.0.0.1:"):  # its CA is the test's own
            self.call("Security.setIgnoreCertificateErrors", ignore=True)
        self.call("Page.navigate", url=url)

    def text(self):
        return self.run("document.body?.innerText ?? ''")

    def wait(self, expression, what, seconds=HANG_S):
        deadline = time.monotonic() + seconds * SLOW
        while not (found := self.run(expression)):
            if time.monotonic() > deadline:
                errors = self.faults + self.failed_requests
                raise AssertionError(f"no {what} in {seconds} s:\n{self.text()}\n{errors}")
            time.sleep(0.05)
        return found

    def see(self, words, seconds=HANG_S):
        shown = f"(document.body?.innerText ?? '').includes({json.dumps(words)})"
        self.wait(shown, repr(words), seconds)

    def click(self, name, times=1):
        """With the mouse, so that what is covered or off the screen cannot be clicked. It aims
        again if the page has moved or replaced the element meanwhile."""

        def hits() -> bool:
            x, y = self.wait(f"({AIM})(({FIND})({json.dumps(name)}))", f"{name!r} to click")
            for count in range(1, times + 1):
                at = {"x": x, "y": y, "button": "left", "clickCount": count}
                for kind in ("mousePressed", "mouseReleased"):
                    self.call("Input.dispatchMouseEvent", type=kind, **at)
            return not self.run("window.missed")

        wait_until(hits, 20, f"a click on {name!r}")

    def choose(self, name: str, value: str) -> None:
        chosen = f"""((e, value) => {{
          if (![...e?.options ?? []].some((o) => o.value === value)) return false;
          e.value = value;
          e.dispatchEvent(new Event('input', {{bubbles: true}}));
          return e.dispatchEvent(new Event('change', {{bubbles: true}}));
        }})(({FIND})({json.dumps(name)}), {json.dumps(value)})"""
        self.wait(chosen, f"{value!r} in the list {name!r}")

    def write(self, name, words):
        field = f"""(() => {{
          const e = ({FIND})({json.dumps(name)});
          if (!e?.select) return false;  // a link of the page before
          e.focus();
          e.select();
          return true;
        }})()"""
        self.wait(field, f"field {name!r}")
        self.call("Input.insertText", text=words)

    def press(self, key, times=1):
        code, text = KEYS[key]
        for kind in ("keyDown", "keyUp") * times:
            more = {"text": text} if text and kind == "keyDown" else {}
            self.call(
                "Input.dispatchKeyEvent",
                type=kind,
                key=key,
                code=key,
                windowsVirtualKeyCode=code,
                **more,
            )

    def picture(self, path, size=WIDE):
        self.resize(size)
        self.resize(size, whole_page=True)
        data = self.call("Page.captureScreenshot", format="png")["data"]
        path.write_bytes(base64.b64decode(data))
        self.resize(size)
