"""How the chart and the overlays give nodes the database's password and CA."""

import os
import re
import shutil
from pathlib import Path

import pytest

from kit.certificates import Authority
from kit.helm import PRODUCTION, ROOT, kustomize, pod_of, render, variables_of
from kit.node import Dunlin, free_ports, wait_until

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]  # the first test installs Helm


def test_the_cloudnative_pg_overlay_mounts_only_the_password_and_the_ca():
    made = kustomize(ROOT / "k8s/overlays/cloudnative-pg")
    secrets = [v["secret"] for v in pod_of(made)["volumes"] if "secret" in v]
    assert {s["secretName"]: [item["key"] for item in s["items"]] for s in secrets} == {
        "dunlin-db-app": ["password"],
        "dunlin-db-ca": ["ca.crt"],
    }
    url = {
        "name": "DUNLIN_STORE_POSTGRESQL_URL",
        "value": "postgresql://dunlin@dunlin-db-rw/dunlin",
    }
    assert url in pod_of(made)["containers"][0]["env"]
    assert variables_of(made)["PGSSLMODE"] == "verify-full"


def test_the_cloudnative_pg_overlay_overrides_no_more_of_the_configuration_than_its_base():
    base = kustomize(ROOT / "k8s/overlays/postgresql-tls")
    made = kustomize(ROOT / "k8s/overlays/cloudnative-pg")
    assert variables_of(made).keys() <= {*variables_of(base), "DUNLIN_STORE_POSTGRESQL_URL"}


def mount_secrets(made, secrets, root):
    """Writes the pod's Secret volumes below `root`, as the kubelet does."""
    pod = pod_of(made)
    paths = {m["name"]: m["mountPath"] for m in pod["containers"][0]["volumeMounts"]}
    for volume in (v for v in pod["volumes"] if "secret" in v):
        folder, data = (
            Path(f"{root}{paths[volume['name']]}"),
            secrets[volume["secret"]["secretName"]],
        )
        folder.mkdir(parents=True, exist_ok=True)
        for item in volume["secret"].get("items") or [{"key": k, "path": k} for k in data]:
            (folder / item["path"]).write_text(data[item["key"]])


def test_a_node_runs_with_the_production_values_of_the_readme(
    dunlin_bin, tmp_path, make_postgresql
):
    """With the pod's files and variables; only addresses and the root of paths are replaced."""
    authority = Authority(tmp_path)
    pair, ca = authority.server(), authority.certificate.read_text()
    server = make_postgresql()
    for file, name in ((pair.certificate, "server.crt"), (pair.key, "server.key")):
        copy = shutil.copy(file, server.folder / str(server.primary) / name)
        shutil.chown(copy, (server.folder / str(server.primary)).owner())
    server.sql("ALTER SYSTEM SET ssl = on")
    server.sql("SELECT pg_reload_conf()")
    database = server.database()
    url = database.url.replace(f":{database.password}@", "@")
    made = render(**PRODUCTION | {"postgresql": {"url": url}})
    tls = {"tls.crt": pair.certificate.read_text(), "tls.key": pair.key.read_text(), "ca.crt": ca}
    secrets = {
        "dunlin-tls": tls,
        "dunlin-devices-tls": tls,
        "dunlin-api-keys": {"ops": "o" * 32, "shop": "s" * 32},
        "dunlin-postgresql": {"password": database.password},
        "dunlin-postgresql-ca": {"ca.crt": Authority(tmp_path, "other").certificate.read_text()},
    }
    mount_secrets(made, secrets, tmp_path)
    node = Dunlin(dunlin_bin, tmp_path / "node", {"store": {"sessions": "postgresql"}})
    variables = variables_of(made) | {
        "DUNLIN_NODE_NAME": "dunlin-0",
        "DUNLIN_NODE_REACTORS": "1",
        "DUNLIN_NODE_DATA_DIR": str(node.data_dir),
        "DUNLIN_ACCESS": "{anonymous: false, users: [{name: ann, password: one}]}",
        "DUNLIN_CLUSTER_SECRET": "secret",
        "DUNLIN_CLUSTER_SEEDS_0": "0.0.0.0:7946",
    }
    ports = {"8080": node.http_port}

    def local(text):
        def address(found):
            if found[1] not in ports:
                (ports[found[1]],) = free_ports(1)
            return f"127.0.0.1:{ports[found[1]]}"

        text = text.replace("/etc/dunlin-", f"{tmp_path}/etc/dunlin-")
        return re.sub(r"(?:0\.0\.0\.0|127\.0\.0\.1):(\d{4})\b", address, text)

    node.config_path.write_text(local(made["ConfigMap dunlin"]["data"]["dunlin.yaml"]))
    environment = {name: local(value) for name, value in variables.items() if value}
    node.launch([node.binary, "serve", "--config", node.config_path], env=os.environ | environment)
    try:
        wait_until(lambda: "certificate verify failed" in node.log(), what=node.log_tail)
        assert not node.api.ready()
        secrets["dunlin-postgresql-ca"] = {"ca.crt": ca}
        mount_secrets(made, secrets, tmp_path)
        node.await_ready()
        assert node.api.get("/api/v1/node")[0] == 401
        node.api.key = secrets["dunlin-api-keys"]["ops"]
        assert node.api.get("/api/v1/node")[0] == 200

        # The password is rotated, and every connection is lost, as in a failover.
        secrets["dunlin-postgresql"] = {"password": "rotated"}
        server.sql(f"ALTER ROLE {database.name} PASSWORD 'rotated'")
        mount_secrets(made, secrets, tmp_path)
        own = f"FROM pg_stat_activity WHERE usename = '{database.name}'"
        server.sql(f"SELECT pg_terminate_backend(pid, 10000) {own}")
        wait_until(lambda: server.sql(f"SELECT count(*) {own}") != "0", what=node.log_tail)
    finally:
        node.stop()
