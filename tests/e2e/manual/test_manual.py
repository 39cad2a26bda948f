"""The manual matches the program: references, examples, names, runbooks, and the site."""
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from kit.deployment import both_clusters
from kit.manual import console_steps, matches

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(180)]
ROOT = Path(__file__).resolve().parents[3]
REFERENCE = ROOT / "docs/reference"
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/*/*.md"))]
# test_tutorial.py runs the first ten pages.
GUIDES = [
    "operate/administration.md",
    "develop/embedded-queue.md",
    "develop/fleet-commands.md",
    "security/rate-limits.md",
    "operate/backup.md",
]


def run(*command, **more):
    return subprocess.run(list(map(str, command)), capture_output=True, text=True, **more)


def rows(page):
    """The table rows of a reference page, by the name in their first cell."""
    found = re.findall(r"^\| `([^`]+)` \|(.*)\|$", (REFERENCE / page).read_text(), re.M)
    return {name: [cell.strip() for cell in rest.split("|")] for name, rest in found}


def test_the_references_are_up_to_date(dunlin_bin):
    done = run(sys.executable, ROOT / "tools/reference.py", "--check", dunlin_bin)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_stale_reference_is_reported_and_left_unchanged(dunlin_bin, tmp_path):
    stale = (REFERENCE / "metrics.md").read_text().replace("dunlin_sessions", "dunlin_former")
    (tmp_path / "metrics.md").write_text(stale)
    done = run(sys.executable, ROOT / "tools/reference.py", "--check", "--folder", tmp_path,
               dunlin_bin)
    assert done.returncode == 1 and "\n-| `dunlin_former`" in done.stdout
    assert (tmp_path / "metrics.md").read_text() == stale


@both_clusters
def test_the_references_have_what_running_nodes_emit(make_node, deploy):
    """Metrics and log events are found by reading the sources, which could overlook some."""
    rule = {"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"}
    single = make_node({"rules": [rule], "topics": {"metrics": ["#"]}})
    metrics, events = rows("metrics.md"), rows("log-events.md")
    for node in [single, *deploy()]:
        text = node.api.get("/metrics")[1]
        types = dict(re.findall(r"^# TYPE (\w+) (\w+)$", text, re.M))
        assert len(types) > 50
        assert types == {name: metrics.get(name, ["missing"])[0] for name in types}
        for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
            family = name if name in types else name.rsplit("_", 1)[0]  # of a histogram
            used = set(re.findall(r'(\w+)="', labels)) - {"le"}
            assert used <= set(re.findall(r"\w+", metrics[family][1])), name
        node.await_log(" ready ")
        logged = set(re.findall(r"^\S+Z \w+ +(\w+)", node.log(), re.M))
        assert "ready" in logged and logged <= set(events)


@pytest.mark.parametrize("guide", GUIDES)
def test_the_commands_of_a_guide_print_what_it_shows(guide, make_node, dunlin_bin, tmp_path):
    sample = yaml.safe_load((ROOT / "tools/dunlin.sample.yaml").read_text())
    node = make_node({"node": {"name": "n1"}, "access": sample["access"], "rules": sample["rules"],
                      "commands": sample["commands"]})
    (tmp_path / "dunlin").symlink_to(Path(dunlin_bin).resolve())
    path = f"{tmp_path}:{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path}
    ports = {"1883": str(node.port), "8080": str(node.http_port)}
    steps = console_steps(guide)
    assert steps
    for command, shown in steps:
        done = run("bash", "-c", re.sub("1883|8080", lambda m: ports[m[0]], command),
                   cwd=node.folder, env=environment, timeout=60)
        assert done.returncode == 0, f"{command}\n{done.stderr}"
        assert matches(shown, done.stdout), f"{command}\n{done.stdout}"


def test_pages_name_only_commands_and_options_that_exist(dunlin_bin):
    commands = {
        c["command"]: {name for o in c["options"] for name in o["name"].split(",")}
        for c in json.loads(run(dunlin_bin, "help", "--json").stdout)["commands"]
    }
    wrong, checked = [], 0
    for page in PAGES:
        for line in re.findall(r"(?:^|^\$ |`)(dunlin [a-z][^`\n|&#;]*)", page.read_text(), re.M):
            words, command = line.split()[1:], "dunlin"
            while words and f"{command} {words[0]}" in commands:
                command += " " + words.pop(0)
            is_group = any(other.startswith(command + " ") for other in commands)
            options = {word.split("=")[0] for word in words if word.startswith("--")}
            misspelt = is_group and not commands[command] and words and words[0].isalpha()
            if command == "dunlin" or misspelt or options - commands[command] - {"--help"}:
                wrong.append(f"{page.relative_to(ROOT)}: {line}")
            checked += 1
    assert checked > 100 and not wrong, "\n".join(wrong)


def test_every_key_is_explained_and_applies_to_its_section(dunlin_bin):
    keys = {k["key"]: k for k in json.loads(run(dunlin_bin, "help", "--json").stdout)["keys"]}
    assert not [n for n, k in keys.items() if not any(x["description"] for x in [k, *k["values"]])]
    assert [n for n in keys if n.endswith(".user_name_from")] == ["listeners[].tls.user_name_from"]


def test_every_alert_has_a_runbook():
    groups = yaml.safe_load((ROOT / "k8s/monitoring/alerts.yaml").read_text())["groups"]
    alerts = {rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule}
    runbooks = re.findall(r"^## (\w+)$", (ROOT / "docs/operate/runbooks.md").read_text(), re.M)
    assert alerts == set(runbooks)


def test_the_guides_to_watching_name_only_metrics_and_alerts_that_exist():
    pages = ("develop/no-data-loss.md", "operate/monitoring.md")
    text = "".join((ROOT / "docs" / page).read_text() for page in pages)
    alerts = re.findall(r"alert: (\w+)", (ROOT / "k8s/monitoring/alerts.yaml").read_text())
    named = set(re.findall(r"`(dunlin_\w+|Dunlin\w+)`", text))
    assert len(named) > 20 and named <= {*rows("metrics.md"), *alerts}


def test_the_site_builds_and_its_search_index_has_the_usual_terms(tmp_path):
    done = run(ROOT / "tools/site.sh", "build", "--site-dir", tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    index = json.loads((tmp_path / "search/search_index.json").read_text())["docs"]
    titles = " ".join(entry["title"] for entry in index).lower()
    for term in ("network partition", "takeover", "consistency", "throughput", "acl", "million"):
        assert term in titles


@pytest.mark.parametrize("words, shown", [
    ("limits.packet_bytes_max", ["size", "default:  1MiB", "reload:   new connections", "0x95"]),
    ("limits.queue_full", ["default:  drop_new", "drop_oldest", "reload:   live"]),
    ("listeners.0.tls.passphrase", ["listeners[].tls.passphrase", "(secret)"]),
    ("node.drain_s", ["duration", "default:  20s", "maximum:  1h", "reload:   restart"]),
    ("log", ["log.level", "log.format"]),
    ("store.*", ["store.sync"]),
    ("store", ["backup", "dunlin help 'store.*'"]),
])
def test_help_explains_a_key(dunlin_bin, words, shown):
    done = run(dunlin_bin, "help", words)
    assert done.returncode == 0 and all(text in done.stdout for text in shown), done.stdout


@pytest.mark.parametrize("key, hint", [
    ("limits.qos_mx", "did you mean limits.qos_max?"),
    ("drain_s", "did you mean node.drain_s?"),
    ("nothing.like.it", "dunlin show-config"),
    (".", "dunlin show-config"),
])
def test_help_suggests_a_key(dunlin_bin, key, hint):
    done = run(dunlin_bin, "help", key)
    assert done.returncode == 2 and hint in done.stderr, done.stderr
