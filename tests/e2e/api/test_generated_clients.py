"""Clients that OpenAPI Generator makes from the API's document compile, and work with a node."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from kit.missing import missing
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
PROGRAMS = Path(__file__).resolve().parents[1] / "clients/generated"
KEY = "a" * 32
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
    "access": {
        "roles": [
            {"name": r, "client_id": "any", "topics": [{"filter": "lamps/1"}]}
            for r in ("default", "anonymous")
        ]
    },
}
SPOOL_BYTES = 2**33 + 1  # more than 32 bits
WITHOUT_EXTRAS = "apiTests=false,modelTests=false,apiDocs=false,modelDocs=false"


def run(*command, folder, **variables):
    done = subprocess.run(
        command, cwd=folder, env=os.environ | variables, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


@pytest.mark.parametrize("language", ["go", "python"])
def test_a_generated_client_reads_exact_values(language, java_tools, make_node, tmp_path):
    if not shutil.which("go"):
        missing("go is not installed: tools/setup.sh test")
    tools = run(PROGRAMS / "fetch.sh", folder=tmp_path).strip()
    rule = {"id": "report", "type": "outbound", "topic": "a", "queue": "a"}
    node = make_node(CONFIG)
    node.api.key = KEY
    stored = node.api.call("PUT", "/api/v1/rules/report", rule | {"spoolBytesMax": SPOOL_BYTES})
    assert stored[0] == 200, stored
    lamp = Wire.open(node.port, "lamp", keep_alive=0)  # a first Go build can take minutes
    lamp.subscribe("lamps/1")
    (tmp_path / "openapi.json").write_text(node.api.get("/api/v1/openapi.json")[1])

    java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog.level=error"]
    generate = [*java, "-jar", f"{tools}/openapi-generator-cli.jar", "generate", "-g", language]
    generate += [
        "-i",
        "openapi.json",
        "--package-name=client",
        f"--global-property={WITHOUT_EXTRAS}",
    ]
    if language == "go":
        run(*generate, "-o", "client", "--additional-properties=withGoMod=false", folder=tmp_path)
        shutil.copy(PROGRAMS / "main.go", tmp_path)
        (tmp_path / "go.mod").write_text("module example.org/dunlin\n\ngo 1.27\n")
        command = ["go", "run", "-buildvcs=false", "-trimpath", "."]
        variables = {"GOTOOLCHAIN": "local", "CGO_ENABLED": "0"}
    else:
        run(*generate, "-o", "python", folder=tmp_path)
        command = [sys.executable, PROGRAMS / "main.py"]
        variables = {"PYTHONPATH": f"{tmp_path}/python:{tools}/python"}
    read = json.loads(run(*command, node.api.base, KEY, folder=tmp_path, **variables))

    created_ms = json.loads(node.api.get("/api/v1/users/ann")[1])["createdMs"]
    assert read == {"node": "e2e", "client": "lamp", "createdMs": created_ms, "spool": SPOOL_BYTES}
    assert lamp.take().payload == b"on"
