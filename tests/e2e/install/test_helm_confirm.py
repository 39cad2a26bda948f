"""Mistakes that the chart refuses unless `confirm` permits them."""

import http.server
import json
import subprocess
import threading

import pytest

from kit.helm import CHART, decided, program, render, template

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]  # the first test installs Helm
DATABASE = ["cluster", "postgresql"]
MEMORY = {"limits": {"memory": "2Gi"}}


def test_an_autoscaler_needs_a_cpu_request():
    values = {"components": [*DATABASE, "autoscaler"], "resources": MEMORY}
    assert "confirm.autoscalerWithoutCpuRequest" in template(decided(values)).stderr
    for remedy in (
        {"components": DATABASE},
        {"resources": {"limits": {"cpu": 2}}},
        {"container": {"resources": {"requests": {"cpu": "500m"}}}},
        {"confirm": {"autoscalerWithoutCpuRequest": True}},
    ):
        render(**values | remedy)


class ApiServer(http.server.BaseHTTPRequestHandler):
    """As much of Kubernetes as Helm's `lookup` needs, for the objects in `server.objects`."""

    def do_GET(self):
        path = self.path.split("?")[0]
        kinds = {"/api/v1": ["Secret"], "/apis/apps/v1": ["Deployment", "StatefulSet"]}
        plural, _, name = path.partition("/namespaces/dunlin/")[2].partition("/")
        found = [o for o in self.server.objects if f"{o['kind'].lower()}s" == plural]
        if path in kinds:
            listed = [{"name": f"{k.lower()}s", "kind": k, "namespaced": True} for k in kinds[path]]
            body = {"kind": "APIResourceList", "resources": listed}
        elif plural and not name:
            body = {"apiVersion": "v1", "kind": "List", "items": found}
        else:
            body = next((o for o in found if o["metadata"]["name"] == name), None)
        self.send_response(200 if body else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode() if body else b"")

    def log_message(self, *_):
        pass


@pytest.fixture
def upgrade(tmp_path):
    """Renders an upgrade of the release "fleet", in a namespace with these objects."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), ApiServer)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    kubeconfig = tmp_path / "kubeconfig"
    cluster = {"name": "c", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}
    contexts = [{"name": "c", "context": {"cluster": "c"}}]
    kubeconfig.touch(0o600)
    kubeconfig.write_text(
        json.dumps({"clusters": [cluster], "contexts": contexts, "current-context": "c"})
    )

    def run(objects, **values):
        server.objects = objects
        command = [program("helm"), "template", "fleet", CHART, "--is-upgrade", "--dry-run=server"]
        command += ["--kubeconfig", kubeconfig, "--namespace", "dunlin", "--kube-version", "1.34"]
        return subprocess.run(
            [*command, "--values", "-"], input=json.dumps(values), capture_output=True, text=True
        )

    yield run
    server.shutdown()
    server.server_close()


def installed(release="fleet", **values):
    objects = [o for o in render(**values).values() if o["apiVersion"] == "apps/v1"]
    for one in objects:
        one["metadata"]["annotations"] = {"meta.helm.sh/release-name": release}
    return objects


@pytest.mark.parametrize("name", ["dunlin", "mqtt"])
def test_an_upgrade_without_the_values_does_not_drop_the_database(upgrade, name):
    values = {"components": DATABASE, "fullnameOverride": name}
    live = installed(**values)
    done = upgrade(live, image={"tag": "next"})
    assert done.returncode != 0 and f"the Deployment {name} " in done.stderr, done.stderr
    for permitted in (values, {"confirm": {"removePostgresql": True}}):
        done = upgrade(live, **decided(permitted))
        assert done.returncode == 0, done.stderr


def test_other_deployments_do_not_hinder_an_upgrade(upgrade):
    for live in (
        installed("other", components=DATABASE, fullnameOverride="other"),
        installed(components=["cluster", "rocketmq"], fullnameOverride="former"),
        installed() + installed(components=DATABASE, fullnameOverride="second-subchart"),
    ):
        done = upgrade(live, **decided({}))
        assert done.returncode == 0, done.stderr
