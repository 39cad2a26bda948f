"""The program accepts what the manifests of k8s/ set, all components at once."""

import json
import os
import re
import runpy
import subprocess
from pathlib import Path

import pytest
import yaml

from kit.certificates import Authority

pytestmark = pytest.mark.dunlin
FOLDER = Path(__file__).resolve().parents[3] / "k8s"
SECRETS = {  # variables whose values come from elsewhere
    "DUNLIN_ACCESS": "{anonymous: false, users: [{name: ann, password: one}]}",
    "DUNLIN_CLUSTER_ACCEPTED_SECRET": "old",
    "DUNLIN_CLUSTER_SECRET": "new",
    "DUNLIN_NODE_NAME": "dunlin-0",
    "DUNLIN_NODE_REACTORS": "1",
    "DUNLIN_STORE_POSTGRESQL_URL": "postgresql://dunlin:secret@127.0.0.1/dunlin",
}


def test_the_program_accepts_every_variable_and_file_of_the_manifests(dunlin_bin, tmp_path):
    pair = Authority(tmp_path).server()
    for name, file in {
        "tls.crt": pair.certificate,
        "tls.key": pair.key,
        "ca.crt": pair.certificate,
    }.items():
        (tmp_path / name).symlink_to(file)
    (tmp_path / "password").write_text("secret")
    text = "".join(
        p.read_text() for part in ("base", "components") for p in (FOLDER / part).rglob("*.yaml")
    )
    text = text.replace("/etc/dunlin-tls", str(tmp_path)).replace("$(POD_IP)", "10.0.0.1")
    text = text.replace("/etc/dunlin-postgresql/", f"{tmp_path}/")
    given = dict(re.findall(r'name: (DUNLIN_\w+), value: "?([^"}]+)', text))
    assert set(re.findall(r"DUNLIN_[A-Z]\w+", text)) == {*given, *SECRETS, "DUNLIN_PORT"}
    config = (
        (FOLDER / "base/dunlin.yaml").read_text().replace("/var/lib/dunlin", str(tmp_path / "data"))
    )
    (tmp_path / "dunlin.yaml").write_text(config)
    done = subprocess.run(
        [dunlin_bin, "check", "--config", tmp_path / "dunlin.yaml"],
        env={"PATH": os.environ["PATH"], **given, **SECRETS},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0 and done.stderr.count("warning") == 2, done


def test_the_chart_is_made_from_the_present_manifests():
    made_from = runpy.run_path(FOLDER / "chart.py")["sum_of_manifests"]()
    assert made_from in (FOLDER / "chart/templates/dunlin.yaml").read_text(), (
        "run $(tests/e2e/venv.sh) k8s/chart.py > k8s/chart/templates/dunlin.yaml"
    )


def test_the_schema_of_the_chart_knows_every_component_and_value():
    known = json.loads((FOLDER / "chart/values.schema.json").read_text())["properties"]
    components = {folder.name for folder in (FOLDER / "components").iterdir()}
    # `--set components={}` gives a list with one empty string.
    assert set(known["components"]["items"]["enum"]) == {"", *components}
    assert set(yaml.safe_load((FOLDER / "chart/values.yaml").read_text())) <= set(known)
