"""Takes the README's picture: the overview of a three-node PostgreSQL cluster under
`dunlin-load fleet` over TLS. dunlin-load must be in ../load/, as seen from the program.

    $(tests/e2e/venv.sh) tests/e2e/overview_picture.py bazel-bin/broker/dunlin --devices 6000
"""

import argparse
import contextlib
import json
import os
import resource
import shutil
import sys
import tempfile
import time
from pathlib import Path

from kit.browser import Browser
from kit.certificates import Authority
from kit.cluster import Cluster
from kit.load_tool import LoadTool
from kit.node import wait_until
from kit.postgresql import PostgreSQL

# The load goes on for so long after the picture is due.
SPARE_S = 25


def take(asked: argparse.Namespace, folder: Path, cleanup: contextlib.ExitStack) -> int:
    server = PostgreSQL(standbys=1, settings="")
    cleanup.callback(server.remove)
    config = server.start().database().config() | {"node": {"reactors": 1}}
    cluster, ca = Cluster(asked.program.absolute(), folder, 3, config), Authority(folder)
    cleanup.callback(cluster.end)
    certificate = ca.server()
    targets = ",".join(f"tls://127.0.0.1:{n.add_tls(certificate).tls_port}" for n in cluster.nodes)
    first = cluster.start().nodes[0]
    page = cleanup.enter_context(Browser(shutil.which("chromium"), folder / "profile"))
    fleet = ["fleet", "--devices", asked.devices, "--rate", asked.rate, "--ca", ca.certificate]
    fleet += ["--seconds", asked.seconds + SPARE_S, "--setup-max", 300]
    load = cleanup.enter_context(LoadTool(cluster.nodes, *fleet, targets=targets))

    def has_begun() -> bool:
        totals = json.loads(first.api.get("/api/v1/node?cluster=true")[1])["cluster"]
        return totals["messagesIn"] > asked.rate / 2 or load.process.poll() is not None

    wait_until(has_begun, 300, "the load", every=1)
    if load.process.poll() is None:
        time.sleep(asked.seconds)
        page.open(f"http://127.0.0.1:{first.http_port}/console/")
        page.see("Last hour of the cluster")
        page.picture(asked.output)
    return int(load.result()["exit_code"])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--devices", type=int, default=6000)
    parser.add_argument("--rate", type=int, default=1200, help="reports per second")
    parser.add_argument("--seconds", type=int, default=120, help="of load before the picture")
    parser.add_argument("--output", type=Path, default=Path("docs/pictures/now.png"))
    os.environ["OPENSSL_CONF"] = os.devnull  # the system's may force a slow key exchange
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
        return take(parser.parse_args(), Path(folder), cleanup)


if __name__ == "__main__":
    sys.exit(main())
