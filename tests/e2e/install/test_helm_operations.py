"""The chart's values for rollouts and upgrades."""

import os
import subprocess

import pytest

from kit.helm import PRODUCTION, decided, pod_of, render, template, variables_of

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]  # the first test installs Helm
DATABASE = ["cluster", "postgresql"]


def refusal(values):
    done = template(decided(values))
    assert done.returncode != 0
    return done.stderr


def test_the_strategy_is_merged_with_the_default():
    def strategy(**given):
        return render(components=DATABASE, strategy=given)["Deployment dunlin"]["spec"]["strategy"]

    for given in ({"maxSurge": 0, "maxUnavailable": 1}, {"maxUnavailable": "25%"}):
        merged = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1} | given}
        assert strategy(rollingUpdate=given) == merged
    assert strategy(type="Recreate") == {"type": "Recreate"}
    stuck = {"rollingUpdate": {"maxSurge": 0}}
    assert "both 0" in refusal({"components": DATABASE, "strategy": stuck})
    assert "requires the component postgresql" in refusal({"strategy": {"type": "Recreate"}})


def test_the_spread_of_a_deployment_ignores_the_pods_that_a_rollout_removes():
    def keys(components):
        spread = pod_of(render(components=components))["topologySpreadConstraints"]
        return [constraint.get("matchLabelKeys") for constraint in spread]

    assert keys(DATABASE) == [["pod-template-hash"]] * 2
    assert keys(["cluster"]) == [None] * 2  # a StatefulSet stops a pod before it starts the next


def test_the_production_values_drain_one_pod_at_a_time():
    made = render(**PRODUCTION)
    spec = made["Deployment dunlin"]["spec"]
    assert spec["strategy"]["rollingUpdate"] == {"maxSurge": 1, "maxUnavailable": 0}
    assert spec["minReadySeconds"] >= pod_of(made)["terminationGracePeriodSeconds"]
    assert render(minReadySeconds=5)["StatefulSet dunlin"]["spec"]["minReadySeconds"] == 5


def test_the_replicas_can_be_left_to_the_autoscaler():
    omit = {"omitReplicas": True}
    for components, kind in ((DATABASE, "Deployment"), (["cluster"], "StatefulSet")):
        made = render(components=[*components, "autoscaler"], replicas=5, autoscaling=omit)
        assert "replicas" not in made[f"{kind} dunlin"]["spec"]
        assert made["HorizontalPodAutoscaler dunlin"]["spec"]["minReplicas"] == 5
    assert "requires the component autoscaler" in refusal({"autoscaling": omit})


def test_helm_3_renders_the_same_objects():
    made = [render(helm=helm, **PRODUCTION, checkBeforeUpgrade=True) for helm in ("helm", "helm3")]
    for objects in made:
        del objects["Secret dunlin-cluster"]["data"]  # random
    assert made[0] == made[1]


def test_a_variable_replaces_that_of_the_chart():
    given = [
        {"name": "REGION", "value": "west"},
        {"name": "DUNLIN_NODE_REACTORS", "value": "4"},
        {"name": "DUNLIN_HTTP_ADDRESS", "value": "0.0.0.0:8080"},
        {"name": "DUNLIN_STORE_POSTGRESQL_URL", "value": "host=$(REGION)"},
        {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}},
    ]
    components = [*PRODUCTION["components"], "client-address"]
    made = render(**PRODUCTION | {"components": components, "environment": given})
    variables = pod_of(made)["containers"][0]["env"]
    names = [v["name"] for v in variables]
    assert len(names) == len(set(names)) and all(v in variables for v in given)
    # $(NAME) finds only earlier variables.
    assert names.index("POD_IP") < names.index("DUNLIN_CLUSTER_CLIENT_ADDRESS")
    assert names.index("REGION") < names.index("DUNLIN_STORE_POSTGRESQL_URL")


def test_a_variable_that_extends_that_of_the_chart_keeps_it():
    made = render(environment=[{"name": "DUNLIN_NODE_NAME", "value": "$(DUNLIN_NODE_NAME)-west"}])
    names = [v["name"] for v in pod_of(made)["containers"][0]["env"]]
    assert names[0] == names[-1] == "DUNLIN_NODE_NAME"


def test_the_check_has_the_files_of_a_node_and_is_none():
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": []}}
    sidecar = {"containers": [{"name": "tunnel", "image": "stunnel"}]}
    values = PRODUCTION | {"affinity": apart, "pod": sidecar, "makeSecret": False}
    made = render(**values, checkBeforeUpgrade=True)
    job, configuration = made.pop("Job dunlin-check"), made.pop("ConfigMap dunlin-check")
    assert made == render(**values)
    assert configuration["data"] == made["ConfigMap dunlin"]["data"]
    first, second = (o["metadata"]["annotations"] for o in (configuration, job))
    assert first["helm.sh/hook"] == second["helm.sh/hook"] == "pre-upgrade"
    assert int(first["helm.sh/hook-weight"]) < int(second["helm.sh/hook-weight"])

    labels = job["spec"]["template"]["metadata"]["labels"]
    assert not made["Service dunlin"]["spec"]["selector"].items() <= labels.items()
    pod, node = job["spec"]["template"]["spec"], pod_of(made)
    (container,) = pod["containers"]
    for key in ("image", "env", "volumeMounts", "securityContext"):
        assert container[key] == node["containers"][0][key]
    assert not pod["affinity"] and not any(key.endswith("Probe") for key in container)
    assert pod["volumes"][0] == {"name": "config", "configMap": {"name": "dunlin-check"}}
    assert pod["volumes"][1:] == node["volumes"][1:]


@pytest.mark.parametrize("key, code", [("level", 0), ("levle", 2)])
def test_the_check_finds_a_misspelled_key(dunlin_bin, tmp_path, key, code):
    configuration = {"log": {key: "debug"}, "node": {"data_dir": str(tmp_path)}}
    configuration["access"] = {"anonymous": True}
    made = render(checkBeforeUpgrade=True, configuration=configuration)
    pod = made["Job dunlin-check"]["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert {m["name"] for m in container["volumeMounts"]} == {v["name"] for v in pod["volumes"]}
    (tmp_path / "dunlin.yaml").write_text(made["ConfigMap dunlin-check"]["data"]["dunlin.yaml"])
    arguments = [a.replace("/etc/dunlin", str(tmp_path)) for a in container["args"]]
    variables = {name: value for name, value in variables_of(made).items() if value}
    variables |= {"DUNLIN_NODE_NAME": "dunlin-check-x7k2p", "DUNLIN_CLUSTER_SECRET": "s" * 32}
    done = subprocess.run(
        [dunlin_bin, *arguments], env=os.environ | variables, capture_output=True, text=True
    )
    assert done.returncode == code and (code == 0 or key in done.stderr), done
