"""The official Java server-sdk of "Message Queue for MQTT" as a process (java/ServerSdk.java)."""

import json
import subprocess
import threading

from kit.node import wait_until
from kit.rocketmq import JAVA

KEY, SECRET = "LTAI5tTestKeyId", "TestSecret0123456789"


class Sdk:
    """One process of ServerSdk.java: what it prints, and a way to let it send."""

    def __init__(self, port, *options, key=KEY, secret=SECRET):
        self.lines, self.errors = [], []
        self.process = subprocess.Popen(
            [
                str(JAVA),
                "ServerSdk",
                "--port",
                str(port),
                "--access-key",
                key,
                "--secret-key",
                secret,
                *options,
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        for stream, to in ((self.process.stdout, self.lines), (self.process.stderr, self.errors)):
            threading.Thread(target=self._read, args=(stream, to), daemon=True).start()

    def _read(self, stream, to):
        for line in stream:
            to.append(json.loads(line) if line.startswith("{") else line.strip())

    def ready(self):
        wait_until(
            lambda: "ready" in self.errors or self.process.poll() is not None,
            60,
            "the SDK is ready",
        )
        assert "ready" in self.errors, self.errors
        return self

    def send(self, topic, body):
        self.process.stdin.write(json.dumps({"topic": topic, "body": body}) + "\n")
        self.process.stdin.flush()
        line = wait_until(
            lambda: next((m for m in self.all("sent") if m["sent"] == body), None),
            what=f"{body} is sent",
        )
        return line["success"] == "true"

    def all(self, kind):
        return [m for m in list(self.lines) if isinstance(m, dict) and kind in m]

    def bodies(self):
        return [m["body"] for m in self.all("body")]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
