"""What the Helm chart makes of its values. Helm only renders it: no cluster is needed."""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
import yaml

from kit.helm import (
    CHART,
    KUBERNETES,
    PRODUCTION,
    RELEASED_CHART,
    ROOT,
    by_name,
    decided,
    kustomize,
    pod_of,
    program,
    render,
    template,
    variables_of,
)
from kit.releases import RELEASED_VERSION

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]  # the first test installs Helm
COMPONENTS = sorted(folder.name for folder in (ROOT / "k8s/components").iterdir())
OVERLAYS = sorted(folder.name for folder in (ROOT / "k8s/overlays").iterdir())
OVERLAYS.remove("cloudnative-pg")  # the chart installs no database
KEYS = {"http": {"keys": [{"name": "ops", "role": "admin", "secret_file": "/keys/ops"}]}}
AUTOSCALER = ["cluster", "autoscaler"]
DATABASE = ["cluster", "postgresql"]
TIMEOUTS = {f"nginx.ingress.kubernetes.io/proxy-{way}-timeout": "86400" for way in ("read", "send")}


def ports_of(service):
    return {port["name"] for port in service["spec"]["ports"]}


def without_chart_labels(made):
    for one in made.values():
        assert one["metadata"].pop("labels")["app.kubernetes.io/instance"] == "fleet"
    return made


def pop_connection_target(made):
    if autoscaler := made.get("HorizontalPodAutoscaler dunlin"):
        return autoscaler["spec"]["metrics"][1]["pods"]["target"].pop("averageValue")
    return None


def test_the_template_is_what_its_script_writes():
    path = f"{Path(program('kubectl')).parent}:{os.environ['PATH']}"
    script = [sys.executable, ROOT / "k8s/chart.py"]
    written = subprocess.check_output(script, env=os.environ | {"PATH": path}, text=True)
    assert written == (CHART / "templates/dunlin.yaml").read_text(), (
        "run $(tests/e2e/venv.sh) k8s/chart.py > k8s/chart/templates/dunlin.yaml"
    )


def normalized(value):
    """Without what the order of lists and the namespace make different."""
    if isinstance(value, dict):
        return {
            k: yaml.safe_load(v) if k == "dunlin.yaml" else normalized(v)
            for k, v in value.items()
            if k != "namespace"
        }
    return sorted(map(normalized, value), key=json.dumps) if isinstance(value, list) else value


@pytest.mark.parametrize("overlay", [*OVERLAYS, None])
def test_the_chart_has_what_the_manifests_have(overlay, tmp_path):
    """For each overlay, and for all components at once."""
    if overlay:
        folder = ROOT / "k8s/overlays" / overlay
        listed = yaml.safe_load((folder / "kustomization.yaml").read_text()).get("components", [])
        values = {"components": [path.split("/")[-1] for path in listed]}
    else:
        folder = tmp_path
        shutil.copytree(ROOT / "k8s", tmp_path / "k8s")
        listed = [f"k8s/components/{name}" for name in COMPONENTS]
        kustomization = {"resources": ["k8s/base"], "components": listed}
        (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
        values = {"components": COMPONENTS, "service": {"exposePorts": ["websocket"]}}
    names = values["components"]
    wanted, made = kustomize(folder), without_chart_labels(render(**values))
    assert ("cluster" in names) == (made.pop("Secret dunlin-cluster", None) is not None)
    if "autoscaler" in names:  # Helm starts with three pods; kubectl leaves it to the autoscaler
        workload = "Deployment dunlin" if "postgresql" in names else "StatefulSet dunlin"
        assert made[workload]["spec"].pop("replicas") == 3
        wanted[workload]["spec"].pop("replicas", None)
        assert pop_connection_target(wanted) == "14k"  # the manifests assume TLS
        assert pop_connection_target(made) == ("14k" if "tls" in names else "89k")
    config = wanted["ConfigMap dunlin"]["data"]
    config["dunlin.yaml"] += yaml.safe_dump(decided(values)["configuration"]).removeprefix("{}")
    assert normalized(made) == normalized(wanted)


RELEASED_VALUES = [
    {},
    {"components": [], "image": "registry.example:5000/dunlin:1", "storage": "5Gi"},
    {
        "components": [*AUTOSCALER, "access", "cert-manager", "client-address", "rocketmq"]
        + ["tls", "tls-optional", "websocket", "load-balancer"],
        "storageClassName": "fast",
        "resources": {"requests": {"cpu": 2}},
        "serviceMetadata": {"annotations": {"a": "b"}, "labels": {"c": "d"}},
        "ports": [{"name": "more", "port": 1884}],
        "configuration": {"product": {"address": "0.0.0.0:8443"}},
        "environment": [{"name": "DUNLIN_LOG_LEVEL", "value": "debug"}],
        "pod": {"volumes": [{"name": "keys", "emptyDir": {}}], "nodeSelector": {"a": "b"}},
        "volumeMounts": [{"name": "keys", "mountPath": "/keys"}],
    },
    {
        "components": [*DATABASE, "autoscaler", "tls", "tls-only", "proxy-protocol", "websocket"],
        "postgresql": {"secretName": "dunlin-db-app", "secretKey": "uri"},
        "configuration": {"http": {"address": "0.0.0.0:8080"}},
        "ports": [{"name": "api", "port": 8080}],
        "makeSecret": False,
    },
]


def with_defaults_of(released, folder):
    """What `helm upgrade --reuse-values` renders: new templates, and the old values.yaml."""
    chart = shutil.copytree(CHART, folder / "chart")
    with tarfile.open(released) as archive:
        (chart / "values.yaml").write_bytes(archive.extractfile("dunlin/values.yaml").read())
    return chart


def production_values_of(released):
    with tarfile.open(released) as archive:
        readme = archive.extractfile("dunlin/README.md").read().decode()
    return yaml.safe_load(re.search(r"```yaml(.*?)```", readme, re.S)[1])


@pytest.mark.parametrize("values", [*RELEASED_VALUES, production_values_of(RELEASED_CHART)])
def test_released_values_give_the_objects_of_the_last_release(values, tmp_path):
    """Only the version, RocketMQ's minor version and the Secret's hook may differ."""
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]

    def comparable(chart):
        made = render(chart, **values)
        if secret := made.get("Secret dunlin-cluster"):
            del secret["data"]  # random
            for hook in ("helm.sh/hook", "helm.sh/hook-weight"):
                secret["metadata"]["annotations"].pop(hook, None)
        text = re.sub(r"(apache/rocketmq:5)[.\d]+", r"\1", json.dumps(made))
        return json.loads(text.replace(version, RELEASED_VERSION))

    released = comparable(RELEASED_CHART)
    for chart in (CHART, with_defaults_of(RELEASED_CHART, tmp_path)):
        assert comparable(chart) == released


@pytest.mark.parametrize(
    "values, said",
    [
        ({"components": ["clustr"]}, "components"),
        ({"components": ["cluster", "tls-only"]}, "tls-only requires tls"),
        ({"components": ["proxy-protocol"]}, "proxy-protocol requires tls"),
        ({"components": ["autoscaler"]}, "autoscaler requires cluster"),
        ({"components": ["postgresql"]}, "postgresql requires cluster"),
        ({"components": ["cluster", "postgresql-tls"]}, "postgresql-tls requires postgresql"),
        ({"replicaCount": 5}, "replicaCount"),
        ({"volumeMounts": [{"name": "keys"}]}, "mountPath"),
        ({"fullnameOverride": "My Broker"}, "fullnameOverride"),
        ({"api": {"enabled": True}}, "configuration.http.keys"),
        ({"api": {"enabled": True}, "configuration": {"http": {"keys": []}}}, "http.keys"),
        ({"api": {"ingress": {"enabled": True, "host": "a"}}}, "requires api.enabled"),
        (
            {"api": {"enabled": True, "ingress": {"enabled": True}}, "configuration": KEYS},
            "api.ingress.host is required",
        ),
        ({"ingress": {"enabled": True, "host": "a"}}, "requires the component websocket"),
        ({"service": {"type": "LoadBalancer"}}, "no TLS port to expose"),
        ({"service": {"exposePorts": ["ws"]}}, "no port is named ws"),
        ({"tls": {"dnsNames": ["a"]}}, "requires the component cert-manager"),
        ({"autoscaling": {"maxReplicas": 5}}, "requires the component autoscaler"),
        ({"components": AUTOSCALER, "autoscaling": {"maxReplicas": 2}}, "below the minimum of 3"),
        (
            {"components": [*AUTOSCALER, "tls"], "autoscaling": {"connectionsPerPod": 200_000}},
            "200000 connections need 4768 MiB, but a pod has 1Gi",
        ),
        ({"components": DATABASE, "postgresql": {"caKey": "a"}}, "component postgresql-tls"),
        ({"components": DATABASE, "postgresql": {"url": "postgres://a:b@c"}}, "has a password"),
        ({"components": DATABASE, "postgresql": {"url": "host=a password=b"}}, "has a password"),
    ],
)
def test_wrong_values_are_errors(values, said):
    done = template(decided(values))
    assert done.returncode != 0 and said in done.stderr, done


SESSIONS, LOGINS = "where sessions are stored", "who may connect"


def variable(name):
    return {"environment": [{"name": name, "value": "any"}]}


@pytest.mark.parametrize(
    "values, missing",
    [
        ({}, f"{SESSIONS} and {LOGINS}"),
        ({"components": ["cluster", "access"]}, SESSIONS),
        ({"configuration": {"access": {"anonymous": True}, "store": {"sync": "never"}}}, SESSIONS),
        ({"components": []}, LOGINS),
        ({"components": DATABASE}, LOGINS),
        ({"components": DATABASE, "configuration": {"access": {"hash_passwords": True}}}, LOGINS),
        ({"components": DATABASE, "configuration": {"access": {"users": []}}}, LOGINS),
        (variable("DUNLIN_STORE_SESSIONS"), LOGINS),
        (variable("DUNLIN_STORE_BYTES_MAX"), f"{SESSIONS} and {LOGINS}"),
        (variable("DUNLIN_ACCESS_USERS_ANN_PASSWORD"), SESSIONS),
        (variable("DUNLIN_LISTENERS_TLS_TLS_CLIENT_CERTIFICATE"), SESSIONS),
        ({"configuration": {"access": {"anonymous": False}}}, SESSIONS),
        ({"configuration": {"access": {"jwt": {"keys_file": "k"}}}}, SESSIONS),
        ({"configuration": {"product": {"topics": ["home"]}}}, SESSIONS),
        ({"configuration": {"listeners": [{"tls": {"client_certificate": "required"}}]}}, SESSIONS),
    ],
)
def test_the_values_must_state_the_store_and_the_logins(values, missing):
    done = template(values)
    assert done.returncode != 0 and f"do not state {missing}." in done.stderr, done


def test_the_recipes_of_the_error_render(tmp_path):
    """Also with --reuse-values. None becomes a variable, which would override the user's file."""
    *stores, _, anybody = re.findall(r"^ +(--set.*)", template({}).stderr, re.M)
    for chart in (CHART, with_defaults_of(RELEASED_CHART, tmp_path)):
        workloads = []
        for store in stores:
            command = f"{program('helm')} template a {chart} --kube-version {KUBERNETES}"
            command += f" {store} {anybody}"
            made = by_name(subprocess.check_output(command, shell=True))
            (workload,) = (o for o in made.values() if o["apiVersion"] == "apps/v1")
            sessions = variables_of(made).get("DUNLIN_STORE_SESSIONS")
            workloads.append((workload["kind"], workload["spec"]["replicas"], sessions))
        assert workloads == [
            ("Deployment", 3, "postgresql"),
            ("StatefulSet", 1, None),
            ("StatefulSet", 3, None),
        ]


def test_the_name_of_an_overlay_tells_its_workload():
    """`kubectl apply` would start a Deployment beside an overlay's former StatefulSet."""
    with_volumes = {"single", "cluster-without-database"}
    assert not {"cluster", "autoscaler", "rocketmq", "tls"} & {*OVERLAYS}
    for overlay in OVERLAYS:
        made = kustomize(ROOT / "k8s/overlays" / overlay)
        assert ("StatefulSet dunlin" in made) == (overlay in with_volumes), overlay


def test_an_ingress_outwaits_the_keep_alive_unless_told_otherwise():
    def annotations(**given):
        ingress = {"enabled": True, "host": "a", "annotations": given}
        api = {"enabled": True, "ingress": ingress}
        made = render(components=["websocket"], ingress=ingress, api=api, configuration=KEYS)
        return [made[f"Ingress {n}"]["metadata"]["annotations"] for n in ("dunlin", "dunlin-api")]

    assert annotations() == [TIMEOUTS] * 2
    own = {min(TIMEOUTS): "90", "a": "b"}
    assert annotations(**own) == [TIMEOUTS | own] * 2


def test_pod_settings_are_merged_with_those_of_the_chart():
    volume = {"name": "keys", "secret": {"secretName": "jwt-keys"}}
    mount = {"name": "keys", "mountPath": "/etc/dunlin-keys"}
    pod = {
        "volumes": [volume],
        "containers": [{"name": "tunnel", "image": "stunnel"}],
        "securityContext": {"runAsUser": 1000650000, "fsGroup": None},
        "terminationGracePeriodSeconds": 90,
        "nodeSelector": {"disk": "ssd"},
    }
    made = render(pod=pod, volumeMounts=[mount], storageClassName="fast")
    spec = made["StatefulSet dunlin"]["spec"]
    pod = spec["template"]["spec"]
    assert [v["name"] for v in pod["volumes"]] == ["config", "keys"]
    assert [c["name"] for c in pod["containers"]] == ["dunlin", "tunnel"]
    assert pod["containers"][0]["volumeMounts"][2:] == [mount]
    security = pod["securityContext"]
    assert (security["runAsUser"], security["runAsNonRoot"]) == (1000650000, True)
    assert "fsGroup" not in security
    assert (pod["terminationGracePeriodSeconds"], pod["nodeSelector"]) == (90, {"disk": "ssd"})
    assert spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"


def test_the_component_postgresql_makes_a_deployment_without_claims():
    made = render(
        components=["postgresql", "cluster", "autoscaler", "access"],
        postgresql={"secretName": "dunlin-db-app", "secretKey": "uri"},
        pod={"nodeSelector": {"pool": "mqtt"}},
        storageClassName="fast",
    )
    assert "StatefulSet dunlin" not in made
    spec = made["Deployment dunlin"]["spec"]
    assert set(spec) == {"replicas", "selector", "strategy", "template"}
    pod = spec["template"]["spec"]
    assert {"name": "data", "emptyDir": {}} in pod["volumes"]
    assert pod["nodeSelector"] == {"pool": "mqtt"}
    variables = {v["name"]: v for v in pod["containers"][0]["env"]}
    assert "DUNLIN_ACCESS" in variables
    url = variables["DUNLIN_STORE_POSTGRESQL_URL"]["valueFrom"]["secretKeyRef"]
    assert url == {"name": "dunlin-db-app", "key": "uri"}
    autoscaler = made["HorizontalPodAutoscaler dunlin"]["spec"]
    assert autoscaler["scaleTargetRef"]["kind"] == "Deployment"
    assert "selectPolicy" not in autoscaler["behavior"]["scaleDown"]


def test_amqp_and_the_openapi_get_ports():
    listeners = [
        {"name": "tcp", "address": "0.0.0.0:1883"},
        {"name": "a", "transport": "amqp", "address": "0.0.0.0:5672"},
        {"name": "b", "transport": "amqp", "address": "[::]:5673"},
        {"name": "local", "transport": "amqp", "address": "127.0.0.1:5674"},
        {"name": "listed", "address": "0.0.0.0:1884"},
        {"name": "unlisted", "address": "0.0.0.0:1885"},
    ]
    made = render(
        configuration={"listeners": listeners, "product": {"address": "0.0.0.0:8443"}},
        ports=[{"name": "internal", "port": 1884}],
    )
    wanted = {"mqtt": 1883, "internal": 1884, "amqp": 5672, "amqp-5673": 5673, "openapi": 8443}
    container = made["StatefulSet dunlin"]["spec"]["template"]["spec"]["containers"][0]
    assert wanted.items() <= {p["name"]: p["containerPort"] for p in container["ports"]}.items()
    assert {p["targetPort"]: p["port"] for p in made["Service dunlin"]["spec"]["ports"]} == wanted
    allowed = made["NetworkPolicy dunlin"]["spec"]["ingress"][0]["ports"]
    assert {p["port"] for p in allowed} == set(wanted)


def test_common_values_reach_the_pods_and_never_the_selector():
    direct = {
        "imagePullSecrets": [{"name": "registry"}],
        "nodeSelector": {"pool": "mqtt"},
        "tolerations": [{"operator": "Exists"}],
        "affinity": {"podAntiAffinity": {}},
        "topologySpreadConstraints": [{"maxSkew": 2}],
        "priorityClassName": "high",
    }
    made = render(
        **direct,
        image={"repository": "registry.example/mqtt", "tag": 20270101, "pullPolicy": "Always"},
        commonLabels={"team": "iot"},
        podLabels={"tier": "edge", "app.kubernetes.io/name": "other"},
        podAnnotations={"example.org/mesh": "false"},
        serviceAccount={"create": True, "annotations": {"example.org/role": "mqtt"}},
        container={"livenessProbe": {"periodSeconds": 30}},
        podDisruptionBudget={"maxUnavailable": "25%"},
    )
    assert all(one["metadata"]["labels"]["team"] == "iot" for one in made.values())
    spec, pod = made["StatefulSet dunlin"]["spec"], pod_of(made)
    selector = {"app.kubernetes.io/name": "dunlin"}
    assert spec["selector"] == {"matchLabels": selector}
    assert spec["volumeClaimTemplates"][0]["metadata"] == {"name": "data"}
    assert spec["template"]["metadata"] == {
        "labels": {**selector, "team": "iot", "tier": "edge"},
        "annotations": {"example.org/mesh": "false"},
    }
    assert {key: pod[key] for key in direct} == direct
    assert f"ServiceAccount {pod['serviceAccountName']}" in made
    (container,) = pod["containers"]
    assert container["image"] == "registry.example/mqtt:20270101"
    assert container["imagePullPolicy"] == "Always"
    assert container["livenessProbe"]["periodSeconds"] == 30
    assert container["livenessProbe"]["httpGet"]["path"] == "/healthz"
    assert made["PodDisruptionBudget dunlin"]["spec"]["maxUnavailable"] == "25%"


def test_objects_can_be_removed_and_added():
    extra = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "extra"}}
    off = {"enabled": False}
    made = render(networkPolicy=off, podDisruptionBudget=off, extraObjects=[extra])
    assert made.keys() ^ render().keys() == {
        "NetworkPolicy dunlin",
        "PodDisruptionBudget dunlin",
        "ConfigMap extra",
    }


def test_a_changed_configuration_rolls_the_pods_only_on_request():
    def pods(restart, level):
        made = render(restartOnConfigChange=restart, configuration={"log": {"level": level}})
        return made["StatefulSet dunlin"]["spec"]["template"]

    assert pods(False, "info") == pods(False, "debug")
    assert pods(True, "info") != pods(True, "debug")


def test_a_release_with_another_name_shares_nothing_with_the_default_one():
    values = PRODUCTION | {"components": [c for c in COMPONENTS if c != "rocketmq"]}
    made = render(**values, fullnameOverride="{{ .Release.Name }}-mqtt")
    assert all(o["metadata"]["name"].startswith("fleet-mqtt") for o in made.values())
    for name in ("ConfigMap fleet-mqtt", "Ingress fleet-mqtt-api"):  # they quote the values
        made[name] = made[name]["metadata"]
    # Not paths, the chart, the metric, nor the namespace.
    left = set(re.findall(r'"([*.]*dunlin[^"]*)"', json.dumps(made)))
    assert left == {
        "dunlin",
        made["Service fleet-mqtt"]["metadata"]["labels"]["helm.sh/chart"],
        "dunlin_connections",
        "dunlin-api-keys",
        "dunlin/fleet-mqtt",
    }
    assert json.dumps(made).count('"dunlin"') == 1
    assert pod_of(made, "fleet-mqtt")["containers"][0]["name"] == "dunlin"


SERVERS = {
    "listeners": [
        {"name": "tcp", "address": "0.0.0.0:1883"},
        {"name": "a", "transport": "amqp", "address": "0.0.0.0:5672"},
        {"name": "b", "transport": "amqp_tls", "address": "0.0.0.0:5671"},
    ],
    "product": {"address": "0.0.0.0:8443"},
    "http": {"address": "0.0.0.0:9090"},
}
SECURE = {"mqtts", "amqps", "listed"}
PLAINTEXT = {"mqtt", "websocket", "amqp", "openapi"}


@pytest.mark.parametrize(
    "components, service, exposed",
    [
        (["load-balancer"], {}, SECURE | PLAINTEXT),
        (["load-balancer", "tls-only"], {}, SECURE),
        (["load-balancer", "tls-only"], {"exposePorts": ["api", "amqp"]}, {*SECURE, "api", "amqp"}),
        ([], {"type": "LoadBalancer"}, SECURE),
        ([], {"type": "NodePort", "exposePorts": ["mqtt"]}, {*SECURE, "mqtt"}),
    ],
)
def test_a_balancer_has_no_plaintext_or_api_port_unless_asked(components, service, exposed):
    made = render(
        components=["cluster", "tls", "websocket", *components],
        configuration=SERVERS,
        ports=[{"name": "api", "port": 9090}, {"name": "listed", "port": 1884}],
        service=service,
        ingress={"enabled": True, "host": "ws.example.org"},
    )
    assert ports_of(made["Service dunlin"]) == exposed
    internal = made["Service dunlin-internal"]
    assert "type" not in internal["spec"]
    closed = {"mqtt"} if "tls-only" in components else set()
    assert ports_of(internal) == {"api", *SECURE, *PLAINTEXT} - closed
    (path,) = made["Ingress dunlin"]["spec"]["rules"][0]["http"]["paths"]
    backend = path["backend"]["service"]
    assert backend["port"]["name"] in ports_of(made[f"Service {backend['name']}"])


@pytest.mark.parametrize("component", ["load-balancer", "proxy-protocol"])
def test_settings_of_the_service_reach_the_balancer(component):
    made = render(
        components=["cluster", "tls", component],
        serviceMetadata={"annotations": {"example.org/internal": "true"}, "labels": {"a": "b"}},
        service={"annotations": {"c": "d"}, "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    )
    services = [o for o in made.values() if o["kind"] == "Service"]
    (balancer,) = [s for s in services if s["spec"].get("type") == "LoadBalancer"]
    assert [s for s in services if "annotations" in s["metadata"]] == [balancer]
    assert balancer["metadata"]["annotations"] == {"example.org/internal": "true", "c": "d"}
    assert balancer["spec"]["loadBalancerSourceRanges"] == ["10.0.0.0/8"]
    assert balancer["metadata"]["labels"]["a"] == made["Service dunlin"]["metadata"]["labels"]["a"]


@pytest.mark.parametrize("ports", [[], [{"name": "api", "port": 9090}]])
def test_the_api_has_a_service_and_an_ingress_of_its_own(ports):
    backends = [{"podSelector": {"matchLabels": {"app": "shop"}}}]
    prometheus = [{"namespaceSelector": {"matchLabels": {"name": "observability"}}}]
    made = render(
        components=["cluster", "load-balancer"],
        configuration={"http": {"address": "127.0.0.1:9090"}},
        environment=[{"name": "DUNLIN_HTTP_KEYS_OPS_SECRET_FILE", "value": "/keys/ops"}],
        api={"enabled": True, "ingress": {"enabled": True, "host": "a.example", "className": "c"}},
        networkPolicy={"apiFrom": backends, "metricsFrom": prometheus},
        ports=ports,
    )
    assert variables_of(made)["DUNLIN_HTTP_ADDRESS"] == "0.0.0.0:9090"
    assert [p["containerPort"] for p in pod_of(made)["containers"][0]["ports"]].count(9090) == 1
    assert ports_of(made["Service dunlin"]) == {"mqtt"}
    assert made["Service dunlin-api"]["spec"] == {
        "selector": {"app.kubernetes.io/name": "dunlin"},
        "ports": [{"name": "http", "port": 8080, "targetPort": 9090}],
    }
    ingress = made["Ingress dunlin-api"]["spec"]
    assert (ingress["ingressClassName"], ingress["tls"][0]["hosts"]) == ("c", ["a.example"])
    backend = ingress["rules"][0]["http"]["paths"][0]["backend"]["service"]
    assert backend == {"name": "dunlin-api", "port": {"name": "http"}}
    clients, _, metrics, api = made["NetworkPolicy dunlin"]["spec"]["ingress"]
    assert clients == {"ports": [{"port": "mqtt"}]}
    assert metrics == {"from": prometheus, "ports": [{"port": "health"}]}
    assert api == {"from": backends, "ports": [{"port": 9090}]}


@pytest.mark.parametrize(
    "values, bounds, connections",
    [
        ({"replicas": 6}, (6, 10), "89k"),
        ({"replicas": 12, "resources": {"limits": {"memory": "1.5Gi"}}}, (12, 12), "134k"),
        ({"resources": {"limits": {"memory": 600_000_000}}}, (3, 10), "50k"),
        ({"resources": {"requests": {"memory": "64G"}}}, (3, 10), "200k"),
        ({"configuration": {"listeners": [{"tls": {"key": "k"}}]}}, (3, 10), "14k"),
        ({"autoscaling": {"minReplicas": 2, "connectionsPerPod": 5000}}, (2, 10), "5000"),
        ({"autoscaling": {"maxReplicas": 4, "connectionsPerPod": 0}}, (3, 4), None),
    ],
)
def test_the_autoscaler_fits_the_replicas_and_the_memory(values, bounds, connections):
    values = values | {"container": {"resources": {"requests": {"cpu": 1}}}}
    spec = render(components=AUTOSCALER, **values)["HorizontalPodAutoscaler dunlin"]["spec"]
    assert (spec["minReplicas"], spec["maxReplicas"]) == bounds
    targets = [m["pods"]["target"]["averageValue"] for m in spec["metrics"][1:]]
    assert targets == ([connections] if connections else [])


def test_the_certificate_for_devices_has_their_host_name():
    def secret_of(made, variable):
        pod, folder = pod_of(made), os.path.dirname(variables_of(made)[variable])
        mounts = {m["mountPath"]: m["name"] for m in pod["containers"][0]["volumeMounts"]}
        (volume,) = [v for v in pod["volumes"] if v["name"] == mounts[folder]]
        return volume["secret"]["secretName"]

    def certificate_of(made, variable):
        certificates = [o["spec"] for o in made.values() if o["kind"] == "Certificate"]
        return next(c for c in certificates if c["secretName"] == secret_of(made, variable))

    components = ["cluster", "tls", "cert-manager", "proxy-protocol"]
    for issuer in ({}, {"kind": "ClusterIssuer", "name": "public"}):
        made = render(
            components=components, tls={"dnsNames": ["mqtt.example"], "issuerRef": issuer}
        )
        private = {"name": "dunlin-authority"}
        assert certificate_of(made, "DUNLIN_CLUSTER_TLS_KEY")["issuerRef"] == private
        for listener in ("TLS", "BALANCER"):
            certificate = certificate_of(made, f"DUNLIN_LISTENERS_{listener}_TLS_KEY")
            assert "mqtt.example" in certificate["dnsNames"]
            assert certificate["issuerRef"] == (issuer or private)
    assert certificate["dnsNames"] == ["mqtt.example"]  # a public CA signs no internal name
    made = render(components=["cluster", "tls"], tls={"devicesSecretName": "bought"})
    assert secret_of(made, "DUNLIN_LISTENERS_TLS_TLS_CERTIFICATE") == "bought"


def test_the_monitor_scrapes_the_pods_as_a_job_that_the_alerts_select():
    made = render(fullnameOverride="mqtt", podMonitor={"enabled": True, "labels": {"release": "p"}})
    monitor = made["PodMonitor mqtt"]
    assert monitor["metadata"]["labels"]["release"] == "p"
    assert monitor["spec"]["selector"] == made["StatefulSet mqtt"]["spec"]["selector"]
    (endpoint,) = monitor["spec"]["podMetricsEndpoints"]
    assert endpoint["port"] in [p["name"] for p in pod_of(made, "mqtt")["containers"][0]["ports"]]
    job = re.search(r'job=~"(.*?)"', (ROOT / "k8s/monitoring/alerts.yaml").read_text())[1]
    assert re.fullmatch(job, endpoint["relabelings"][0]["replacement"])


def test_the_notes_say_how_to_connect_and_what_is_unsafe(tmp_path):
    chart = shutil.copytree(CHART, tmp_path / "chart")  # `helm template` does not print notes
    (chart / "templates/NOTES.txt").rename(chart / "NOTES.txt")
    (chart / "templates/notes.yaml").write_text(
        'kind: Notes\nmetadata: {name: n}\ntext: {{ tpl (.Files.Get "NOTES.txt") . | toJson }}'
    )
    notes = render(chart)["Notes n"]["text"]
    assert "port-forward statefulset/dunlin 8080:8080" in notes and "WARNING" not in notes
    assert "WARNING: a database password" in render(chart, components=DATABASE)["Notes n"]["text"]
    notes = render(chart, **PRODUCTION)["Notes n"]["text"]
    assert "wss://ws.example.org/mqtt" in notes and "http://dunlin-api.dunlin.svc:8080" in notes
    assert "WARNING" not in notes
