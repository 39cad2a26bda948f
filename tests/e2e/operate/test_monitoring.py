"""The alerts and the dashboard of k8s/monitoring, with a real Prometheus that reads the metrics of a real cluster."""
import json
import re
import shutil
import subprocess
import urllib.parse
import urllib.request

import pytest

from conftest import ROOT
from kit.missing import missing
from kit.node import free_ports, wait_until
from kit.operator import reload
from kit.slow import WAIT_S

MONITORING = ROOT / "k8s/monitoring"
pytestmark = pytest.mark.dunlin


@pytest.fixture
def folder(tmp_path):
    """Has the alerts as a rule file."""
    if shutil.which("promtool") is None:
        missing("Prometheus is not installed: tools/setup.sh test")
    shutil.copy(MONITORING / "alerts.yaml", tmp_path / "rules.yaml")
    return tmp_path


def test_every_alert_fires_when_it_should(folder):
    shutil.copy(ROOT / "tests/e2e/alerts_test.yaml", folder)
    done = subprocess.run(["promtool", "test", "rules", "alerts_test.yaml"], cwd=folder, capture_output=True, text=True, timeout=50)
    assert done.returncode == 0, done.stdout + done.stderr
    text = (MONITORING / "alerts.yaml").read_text()
    tested = set(re.findall(r'alertname="(\w+)"', (folder / "alerts_test.yaml").read_text()))
    assert set(re.findall(r"- alert: (\w+)", text)) == tested
    assert text.count("- alert:") == text.count("runbook:") == text.count("summary:")


@pytest.mark.parametrize(("script", "file"), [("dashboard.py", "dashboard.json"), ("rule.sh", "prometheus-rule.yaml")])
def test_files_for_kubernetes_are_what_their_scripts_write(script, file):
    made = subprocess.run([MONITORING / script], capture_output=True, text=True, check=True, timeout=50)
    assert made.stdout == (MONITORING / file).read_text(), f"run k8s/monitoring/{script} > k8s/monitoring/{file}"


def test_a_refused_configuration_shows_in_the_metrics(make_node):
    node = make_node()

    def refused_after(text):
        node.config_path.write_text(text)
        reload(node)
        return node.api.metrics()["dunlin_configuration_refused", ()]
    good = node.config_path.read_text()
    assert refused_after(good + "\nnonsense: 1\n") == 1
    assert refused_after(good) == 0


class Prometheus:
    """Reads the metrics of all nodes every second, with the labels that it gives them on Kubernetes."""

    def __init__(self, folder, nodes):
        (self.port,) = free_ports(1)
        targets = "".join(f"\n  - {{targets: ['127.0.0.1:{n.http_port}'], labels: {{namespace: dunlin, pod: {n.folder.name}}}}}" for n in nodes)
        (folder / "prometheus.yaml").write_text("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [rules.yaml]\n"
                                                f"scrape_configs:\n- job_name: monitoring/dunlin\n  static_configs:{targets}\n")
        self.log = folder / "log"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(["prometheus", "--config.file=prometheus.yaml", "--storage.tsdb.path=data",
                                             f"--web.listen-address=127.0.0.1:{self.port}"], cwd=folder, stdout=log, stderr=log)

    def ask(self, path, **parameters):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/api/v1/{path}?{urllib.parse.urlencode(parameters)}", timeout=WAIT_S) as reply:
            return json.loads(reply.read())["data"]

    def query(self, text):
        try:
            return self.ask("query", query=text)["result"]
        except ConnectionError:
            return []
        except urllib.error.URLError:
            assert self.process.poll() is None, self.log.read_text()
            return []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(WAIT_S)


def test_all_queries_work_and_a_lost_node_raises_the_alarm(folder, make_cluster, database):
    (with_database,) = make_cluster(1, database.config() | {"commands": {"enabled": True}}).nodes
    wait_until(lambda: "offline_sessions" in with_database.api.get("/metrics")[1], what="a count")
    cluster = make_cluster(3, no_database=True)
    with Prometheus(folder, cluster.nodes) as p:
        # Two samples of each node, so that rates exist.
        wait_until(lambda: len(p.query("count_over_time(dunlin_info[1m]) > 2")) == 3, what="Prometheus reads three nodes", every=0.2)
        known = set(p.ask("metadata"))  # also of metrics that have no sample yet
        known |= set(re.findall(r"# TYPE (\w+)", with_database.api.get("/metrics")[1]))
        known |= {name for name, _ in with_database.api.metrics()}  # the parts of histograms
        shown = {}
        for panel in json.loads((MONITORING / "dashboard.json").read_text())["panels"]:
            for target in panel.get("targets", []):
                text = target["expr"].replace("$namespace", "dunlin").replace("$pod", ".*").replace("$__rate_interval", "10s")
                shown[panel["title"]] = p.ask("query", query=text)["result"]
        for title in ("Connections", "CPU time", "Busy reactors", "Memory", "Connected", "Round trip", "Traffic"):
            assert shown[title], f"{title} shows nothing"
        files = (MONITORING / "dashboard.json").read_text() + (MONITORING / "alerts.yaml").read_text()
        unknown = {re.sub("_bucket$", "", m) for m in re.findall(r"\b(?:dunlin|process)_\w+", files)} - known
        assert not unknown, f"no node has the metrics {unknown}"
        assert all(rule["health"] == "ok" for rule in p.ask("rules")["groups"][0]["rules"])

        cluster.nodes[2].kill9()
        pending = 'ALERTS{alertname=~"DunlinNodeDown|DunlinNodeMissing"}'
        wait_until(lambda: len({a["metric"]["alertname"] for a in p.query(pending)}) == 2, what="both alerts notice the lost node", every=0.2)
