"""The first ten pages of the manual work in order, in one folder.

The reader runs every `sh` and `console` block. The paragraph above a block says whether to press
Ctrl-C first, where to save a program, or how to edit dunlin.yaml. A block without a language needs
the reader's own servers. tests/k8s/test_trial.py runs the Kubernetes page.
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from kit import helm
from kit.manual import DOCS, blocks, commands, matches
from kit.run_script import HANG_S, Script

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]
PAGES = re.findall(r"^\| \[\d+\. .*?\]\((.*?)\)", (DOCS / "README.md").read_text(), re.M)
KUBERNETES = "operate/kubernetes.md"
# The reader starts with the programs of a minimal Debian, and these commands add more.
MINIMAL = """dpkg-query -W -f='${Essential} ${Package}\n' | sed -n 's/^yes //p' | xargs dpkg -L |
    grep -E '^(/usr)?/bin/.'"""
INSTALLS = {
    "./run.sh": ["curl", "mosquitto_pub", "mosquitto_sub", "openssl"],
}


def edited(config, block):
    """Edits the text as a reader would, so that a wrong indentation or a repeated key shows."""
    asked = re.search(r"(Add|Replace) .*?the `(\w+)` (section|line) of", block.introduction)
    assert asked, f"unclear edit: {block.introduction}"
    verb, key, unit = asked.groups()
    place = rf"^ *{key}:.*\n" if unit == "line" else rf"^{key}:.*\n(?:(?: .*)?\n)*"
    [old] = re.findall(place, config, re.M)
    return config.replace(old, old + block.text if verb == "Add" else block.text)


class Reader:
    """Has ./run.sh in one terminal, and types everything else in another."""

    def __init__(self, script):
        self.script, self.folder = script, script.checkout.path
        self.programs, self.exports = script.folder / "programs", script.folder / "exports"
        self.programs.mkdir()
        self.install(["awk", *script.type(MINIMAL).split()])
        (self.programs / "java").symlink_to(shutil.which("java"))  # a prerequisite, not Debian's
        # The pages run without a network.
        script.type("tools/rocketmq4/fetch.sh")
        wheels = Path(sys.prefix) / "wheels"
        if not any(wheels.glob("*.whl")):
            requirements = "examples/commands/requirements.txt"
            script.type(f"{sys.executable} -m pip download -d {wheels} -r {requirements}")
        self.exports.write_text(
            f"export PATH={self.programs} PYTHONPATH= PIP_NO_INDEX=1 PIP_FIND_LINKS={wheels}"
        )

    def install(self, names):
        for name in names:
            link = self.programs / Path(name).name
            if not link.exists() and (program := shutil.which(name, path=os.defpath)):
                link.symlink_to(program)

    def install_python(self):
        """The real interpreter, without the libraries of the tests."""
        for name in ("python3", f"python3.{sys.version_info.minor}"):
            (self.programs / name).symlink_to(os.path.realpath(sys.executable))

    def type(self, line, code=0):
        lines = f". {self.exports}\n{line} && export -p >{self.exports}"
        command = ["timeout", str(HANG_S), "bash", "-c", lines]
        done = subprocess.run(command, capture_output=True, text=True, **self.script.terminal)
        assert done.returncode == code, f"{done}\n{self.script.log_tail()}"
        return done.stdout

    def start(self, line, introduction):
        if "Ctrl-C" in introduction:
            self.script.interrupt()
        elif self.script.process:
            self.script.process.wait(HANG_S)
        self.script.start(line)
        if nodes := re.search(r"--nodes (\d)", line):
            self.script.await_cluster(int(nodes[1]))

    def follow(self, block):
        if block.language == "console":
            for line, shown in block.steps():
                output = self.type(line, code=int(shown.startswith("refused")))
                assert matches(shown, output), f"{line}\n{output}"
        elif block.language == "sh":
            for line in block.text.splitlines():
                if line == "tools/setup.sh python":  # it only checks
                    self.install_python()
                if line.startswith("./run.sh"):
                    self.start(line, block.introduction)
                else:
                    self.type(line)
                self.install(INSTALLS.get(line, []))
        elif block.language == "python":
            name = re.search("Save it as `(.*?)`", block.introduction)[1]
            (self.folder / name).write_text(block.text)
        elif "`dunlin.yaml`" in block.introduction:
            config = self.folder / "dunlin.yaml"
            config.write_text(edited(config.read_text(), block))


@pytest.mark.rocketmq
def test_the_pages_work_in_order(java_tools, dunlin_bin, tmp_path):
    with contextlib.ExitStack() as cleanup:
        reader = Reader(Script(dunlin_bin, tmp_path, cleanup))
        for page in PAGES:
            for block in blocks(page) if page != KUBERNETES else []:
                print(f"{page}: {block.heading}")
                reader.follow(block)


def test_each_page_ends_with_a_link_to_the_next():
    assert len(PAGES) == 10
    for page, following in zip(PAGES, [*PAGES[1:], "start/production.md"], strict=True):
        last = (DOCS / page).read_text().splitlines()[-1]
        link = os.path.relpath(following, os.path.dirname(page))
        assert last.startswith("Next: ") and f"]({link})" in last, page


@pytest.fixture
def trial(tmp_path):
    """The objects of the Kubernetes page, before and after it adds RocketMQ."""
    shutil.copytree(helm.ROOT / "k8s", tmp_path / "k8s")
    stages = []
    for heading in ("Start the nodes", "Add RocketMQ"):
        edits = re.sub("^kubectl .*", "", commands(KUBERNETES, heading)[0], flags=re.M)
        subprocess.run(["bash", "-ec", edits], cwd=tmp_path, check=True)
        stages.append(helm.kustomize(tmp_path / "k8s/mine"))
    return stages


def requested(objects, resource):
    """In cores or GiB, including the additional pod of a rollout."""
    units = {"": 1, "m": 0.001, "Mi": 1 / 1024, "Gi": 1}
    total = 0
    for spec in (o["spec"] for o in objects.values() if "template" in o.get("spec", {})):
        pods = spec.get("replicas", spec.get("parallelism", 1))
        pods += spec.get("strategy", {}).get("rollingUpdate", {}).get("maxSurge", 0)
        for container in spec["template"]["spec"]["containers"]:
            amount = re.fullmatch(r"(\d+)(\D*)", str(container["resources"]["requests"][resource]))
            total += pods * int(amount[1]) * units[amount[2]]
    return total


def test_the_kubernetes_trial_fits_the_stated_machine(trial):
    page = (DOCS / KUBERNETES).read_text()
    cores, memory = re.search(r"needs (\d+) free CPU cores and (\d+) GiB", page).groups()
    options = re.findall(r"--set\S* (?:'.*?'|\S+)", "".join(commands(KUBERNETES, "With Helm")))
    render = f"{helm.program('helm')} template dunlin {helm.CHART} "
    render += f"--kube-version {helm.KUBERNETES} "
    chart = helm.by_name(subprocess.check_output(render + " ".join(options), shell=True))
    others = helm.kustomize(helm.ROOT / "k8s/load")
    others |= helm.by_name((helm.ROOT / "k8s/trial-database.yaml").read_text())
    for objects in (trial[-1], chart):
        assert "StatefulSet rocketmq-broker" in objects
        assert "queue: reports" in objects["ConfigMap dunlin"]["data"]["dunlin.yaml"]
        assert int(cores) - 1 < requested(objects | others, "cpu") <= int(cores)
        assert int(memory) - 1 < requested(objects | others, "memory") <= int(memory)


def test_the_kubernetes_page_validates_with_the_variables_of_the_pods(trial, dunlin_bin, tmp_path):
    [line] = commands(KUBERNETES, "Change the configuration")
    check = re.search("exec -i deployment/dunlin -- dunlin (.*) < k8s/base/dunlin.yaml &&", line)[1]
    plain, with_rule = (stage["ConfigMap dunlin"]["data"]["dunlin.yaml"] for stage in trial)

    def accepts(objects, config):
        variables = {name: value for name, value in helm.variables_of(objects).items() if value}
        variables["DUNLIN_CLUSTER_SECRET"] = "s" * 32
        variables["DUNLIN_STORE_POSTGRESQL_URL"] = f"postgresql:///dunlin?host={tmp_path}"
        config = config.replace("/var/lib/dunlin", str(tmp_path / "data"))
        done = subprocess.run([dunlin_bin, *check.split()], input=config, text=True, env=variables)
        return done.returncode == 0

    before, after = trial
    assert accepts(before, plain + "cluster: {name: east}")
    assert not accepts(before, plain + "limits: {queue_qos0: true}")
    assert not accepts(before, with_rule)
    assert accepts(after, with_rule)
