# SPDX-License-Identifier: BSD-2-Clause
"""One tab of a headless Chromium, driven by the DevTools protocol over a pair of pipes."""
import base64
import fcntl
import json
import os
import subprocess
import time

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--no-proxy-server", "--hide-scrollbars",
         "--remote-debugging-pipe"]


class Browser:
    def __init__(self, directory, *flags):
        theirs_in, to_browser = os.pipe()
        from_browser, theirs_out = os.pipe()

        def pass_pipes():
            for to, fd in enumerate([fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 5) for fd in (theirs_in, theirs_out)], 3):
                os.dup2(fd, to)

        with open(f"{directory}/chromium.log", "w") as log:
            self.process = subprocess.Popen(
                ["chromium", *FLAGS, *flags, f"--user-data-dir={directory}/chromium",
                 *(["--no-sandbox"] if os.geteuid() == 0 else []), "about:blank"],
                stdout=log, stderr=log, close_fds=False, preexec_fn=pass_pipes, env={**os.environ, "HOME": directory})
        os.close(theirs_in)
        os.close(theirs_out)
        self.pipes = from_browser, to_browser
        self.received, self.id, self.session, self.events = b"", 0, {}, []
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in "Runtime", "Log":
            self.call(f"{domain}.enable")

    def close(self):
        for fd in self.pipes:  # Chromium exits
            os.close(fd)
        self.process.wait()

    def call(self, method, **params):
        self.id += 1
        os.write(self.pipes[1], json.dumps({"id": self.id, "method": method, "params": params, **self.session}).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                more = os.read(self.pipes[0], 1 << 20)
                assert more, "Chromium has exited"
                self.received += more
            text, self.received = self.received.split(b"\0", 1)
            message = json.loads(text)
            if message.get("id") == self.id:
                assert "result" in message, message
                return message["result"]
            self.events.append(message)

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        assert "exceptionDetails" not in result, result
        return result["result"].get("value")

    def texts(self, selector):
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => e.textContent)")

    def click(self, selector):
        self.evaluate(f"document.querySelector({json.dumps(selector)}).click()")

    def type(self, selector, text):
        self.evaluate(f"document.querySelector({json.dumps(selector)}).select()")
        self.call("Input.insertText", text=text)

    def errors(self):
        """Exceptions and violations of the security policy; not failed requests."""
        return [e for e in self.events if e.get("method") == "Runtime.exceptionThrown" or
                e.get("method") == "Log.entryAdded" and e["params"]["entry"]["source"] != "network"]

    def wait_for(self, selector, condition):
        """condition: a function of the texts of the selected elements, or a part of one text."""
        deadline = time.monotonic() + 120
        while True:
            texts = self.texts(selector)
            assert not self.errors(), self.errors()
            if condition(texts) if callable(condition) else any(condition in text for text in texts):
                return
            assert time.monotonic() < deadline, f"timeout: {selector} has {texts[:30]}"
            time.sleep(0.3)

    def set_screen(self, width, scheme):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def save_screenshot(self, path):
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        image = self.call("Page.captureScreenshot", captureBeyondViewport=True, clip={**size, "scale": 1})
        with open(path, "wb") as f:
            f.write(base64.b64decode(image["data"]))
