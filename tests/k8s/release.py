"""A Helm release named dunlin, in a namespace of its own."""

import contextlib
import json
import re
import secrets
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kit.helm import decided
from kit.node import wait_until
from kubernetes import is_ready, kubectl

SMALL = {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}}


class Release:
    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        self.program = "helm"

    def helm(self, verb: str, *arguments: str | Path, exact: bool = False, **values: Any) -> str:
        """Unless `exact`, new values get what the chart requires, such as anonymous clients."""
        command = [self.program, verb, "dunlin", *map(str, arguments)]
        command += ["--namespace", self.namespace]
        if values and not exact and "--reuse-values" not in arguments:
            values = decided(values)
        command += ["--values", "-"] if values else []
        done = subprocess.run(
            command, input=json.dumps(values), capture_output=True, text=True, timeout=120
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def kubectl(self, *arguments: str, **more: Any) -> Any:
        return kubectl(*arguments, namespace=self.namespace, **more)

    def get(self, *arguments: str) -> Any:
        return json.loads(self.kubectl("get", *arguments, "--output", "json"))

    def create_secret(self, name: str, **data: str) -> None:
        literals = [f"--from-literal={key}={value}" for key, value in data.items()]
        self.kubectl("create", "secret", "generic", name, *literals)

    def patch_secret(self, name: str, **data: str) -> None:
        self.kubectl("patch", "secret", name, "--patch", json.dumps({"stringData": data}))

    def paste(self, text: str, pattern: str, folder: Path | None = None) -> None:
        """Runs the commands that a pattern finds in documentation, in this namespace."""
        commands = "\n".join(re.findall(pattern, text))
        assert commands, pattern
        commands = commands.replace("-n dunlin ", f"-n {self.namespace} ")
        subprocess.run(["bash", "-ec", commands], cwd=folder, check=True, timeout=170)

    def address(self, port: int = 1883) -> tuple[str, int]:
        return self.get("service", "dunlin")["spec"]["clusterIP"], port

    def pods(self) -> list[Any]:
        return list(self.get("pods", "--selector", "app.kubernetes.io/name=dunlin")["items"])

    def await_rollout(self, count: int = 3) -> None:
        """Waits until only the pods of the current revision are left. None may have crashed."""
        workload = self.kubectl("get", "statefulsets,deployments", "--output", "name").strip()
        self.kubectl("rollout", "status", workload, "--timeout=140s")

        def settled() -> bool:
            return [is_ready(pod) for pod in self.pods()] == [True] * count

        wait_until(settled, 60, f"{count} ready pods", every=1)
        for pod in self.pods():
            assert pod["status"]["containerStatuses"][0]["restartCount"] == 0, pod["status"]

    def versions(self) -> set[str]:
        """As the programs in the pods report them."""
        names = [pod["metadata"]["name"] for pod in self.pods()]
        return {self.kubectl("exec", n, "--", "dunlin", "--version").split()[1] for n in names}


@contextlib.contextmanager
def new_release() -> Iterator[Release]:
    """Not yet installed. Its namespace admits only restricted pods, and is deleted afterwards."""
    name = f"dunlin-chart-{secrets.token_hex(4)}"
    kubectl("create", "namespace", name)
    try:
        kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
        yield Release(name)
    finally:
        kubectl("delete", "namespace", name, "--wait=false")
