"""./run.sh in a copy of the checkout, and the commands that it prints."""

import contextlib
import json
import os
import re
import signal
import subprocess
import tempfile

import yaml

from kit.api import Api
from kit.checkout import ROOT, Checkout, isolated_network, listening_sockets
from kit.node import Process, await_equal, wait_until

HANG_S = 300  # a start includes the Java servers


class Script(Process):
    def __init__(self, binary, folder, cleanup):
        super().__init__(folder, "run")
        self.checkout, self.cleanup = Checkout(folder), cleanup
        # A substitute for Bazel, whose output folder has the program under test.
        (folder / "bin/broker").mkdir(parents=True)
        (folder / "bin/broker/dunlin").symlink_to(os.path.abspath(binary))
        (folder / "bin/bazel").write_text('#!/bin/sh\ndirname "$0"\n')
        (folder / "bin/bazel").chmod(0o755)
        variables = self.checkout.variables | {
            "PATH": f"{folder}/bin:{os.environ['PATH']}",
            "DUNLIN_CACHE": str(folder / "cache"),
            "POSTGRESQL_DATA": cleanup.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")),
        }
        self.terminal = {"cwd": self.checkout.path, "env": os.environ | variables}

    def type(self, line, code=0):
        command = ["bash", "-c", line]
        done = subprocess.run(command, capture_output=True, text=True, **self.terminal)
        assert done.returncode == code, f"{done}\n{self.log_tail()}"
        return done.stdout + done.stderr

    def add_to_sample(self, connectors, rules):
        config = yaml.safe_load((ROOT / "tools/dunlin.sample.yaml").read_text())
        config |= {"connectors": connectors, "rules": config["rules"] + rules}
        (self.checkout.path / "dunlin.yaml").write_text(yaml.safe_dump(config))

    def start(self, line):
        if not self.process:
            self.cleanup.enter_context(isolated_network())
            self.cleanup.callback(self.interrupt)
        self.log_path.unlink(missing_ok=True)
        self.launch(["env", "--default-signal", *line.split()], **self.terminal)
        self.see("Ctrl-C stops everything.")

    def await_cluster(self, nodes):
        """A node may be ready before it has found the others."""
        apis = [Api(8080 + 10 * n) for n in range(nodes)]

        def links():
            views = [json.loads(api.get("/api/v1/cluster")[1]) for api in apis]
            return [other.get("link", {}).get("inStep") for v in views for other in v["others"]]

        await_equal(links, [True] * nodes * (nodes - 1))

    def see(self, text):
        wait_until(lambda: text in self.log() or not self.running(), HANG_S, self.log_tail)
        assert text in self.log(), self.log_tail()

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(HANG_S) == 0, self.log_tail()
        wait_until(lambda: not listening_sockets(), 30, listening_sockets)
        assert not self.checkout.changes()

    def hint(self, title):
        """The commands that the script printed below a title."""
        return re.search(rf"\n  {title}.*\n((?:    .*\n)+)", self.log())[1].splitlines()

    def follow(self, title):
        return "".join(map(self.type, self.hint(title)))

    @contextlib.contextmanager
    def subscriber(self, line):
        client = Process(tempfile.mkdtemp(dir=self.folder), "subscriber")
        client.launch(["bash", "-c", f"exec stdbuf -oL {line} -d"])
        try:
            wait_until(lambda: "SUBACK" in client.log(), HANG_S, client.log)
            yield client
        finally:
            client.kill9()

    def delivers(self, title, message):
        subscribe, send = self.hint(title)
        with self.subscriber(subscribe) as client:
            self.type(send)
            wait_until(lambda: f"\n{message}\n" in client.log(), HANG_S, client.log)

    def omitted(self):
        return re.findall(r'Omitted the rule "(\w+)"', self.log())
