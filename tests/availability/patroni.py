"""Three PostgreSQL servers that Patroni manages through one etcd, all on 127.0.0.1."""

import contextlib
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import yaml

from kit.node import Process, free_ports, wait_until

HERE = Path(__file__).resolve().parent
MANUAL = HERE.parents[1] / "docs/operate/high-availability.md"
# PostgreSQL refuses to run as root.
OWNER = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.getuid() == 0 else {}


def programs():
    return max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda p: int(p.parent.name))


def interpreter():
    """The Python of .python-version. Patroni's user must be able to run it."""
    python = subprocess.check_output([HERE.parents[1] / "tools/python.sh"], text=True).strip()
    if subprocess.run(["test", "-x", python], **OWNER).returncode:
        raise RuntimeError(f"the user postgres cannot run {python}: install Python outside /root")
    return python


def settings_of_the_manual():
    return yaml.safe_load(re.search(r"```yaml\n(# Patroni.*?)```", MANUAL.read_text(), re.S)[1])


class Member(Process):
    def __init__(self, folder, name):
        super().__init__(folder, name)
        self.name, self.data = name, folder / name
        self.port, self.api_port = free_ports(2)

    def kill_with_server(self):
        """As if its machine lost power."""
        if self.running():
            self.kill9()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            postmaster = int((self.data / "postmaster.pid").read_text().split()[0])
            os.kill(postmaster, signal.SIGSTOP)  # so that it starts no more children
            children = Path(f"/proc/{postmaster}/task/{postmaster}/children").read_text().split()
            for pid in [*map(int, children), postmaster]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        (self.data / "postmaster.pid").unlink(missing_ok=True)


class Patroni:
    def __init__(self):
        # Not below pytest's folder or the cache, which the user postgres cannot enter.
        self.folder = Path(tempfile.mkdtemp(prefix="dunlin-patroni-"))
        if OWNER:
            shutil.chown(self.folder, "postgres")
        self.password = secrets.token_hex(12)
        self.etcd = Process(self.folder, "etcd")
        self.etcd_port, self.etcd_peer_port = free_ports(2)
        self.members = [Member(self.folder, f"db{n}") for n in (1, 2, 3)]

    def start(self):
        venv = self.folder / "venv"
        subprocess.run([interpreter(), "-m", "venv", venv], check=True, umask=0o022)
        install = [venv / "bin/pip", "install", "--quiet", "--disable-pip-version-check"]
        subprocess.run([*install, "-r", HERE / "requirements.txt"], check=True, umask=0o022)
        clients, peers = (f"http://127.0.0.1:{p}" for p in (self.etcd_port, self.etcd_peer_port))
        self.etcd.launch([
            "etcd", f"--data-dir={self.folder / 'etcd'}",
            f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
            f"--initial-cluster=default={peers}",
        ])  # fmt: skip
        for member in self.members:
            self.launch(member)
        self.await_quorum()
        self.sql(f"CREATE ROLE dunlin LOGIN PASSWORD '{self.password}'")
        self.sql("CREATE DATABASE dunlin OWNER dunlin")

    def launch(self, member):
        address, api = f"127.0.0.1:{member.port}", f"127.0.0.1:{member.api_port}"
        config = settings_of_the_manual() | {
            "scope": "dunlin",
            "name": member.name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"host": f"127.0.0.1:{self.etcd_port}"},
            "watchdog": {"mode": "off"},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": str(member.data),
                "bin_dir": str(programs()),
                "pgpass": str(self.folder / f"{member.name}.pgpass"),
                "authentication": {
                    "superuser": {"username": "postgres", "password": self.password},
                    "replication": {"username": "replicator", "password": self.password},
                },
                "pg_hba": [f"host {d} all 127.0.0.1/32 md5" for d in ("all", "replication")],
                # The test kills processes, not the machine, so writes survive without fsync.
                "parameters": {"unix_socket_directories": str(self.folder), "fsync": "off"},
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
            },
        }
        config["bootstrap"]["initdb"] = ["no-sync", {"encoding": "UTF8"}, {"locale": "C"}]
        path = self.folder / f"{member.name}.yaml"
        path.write_text(yaml.safe_dump(config))
        environment = {"PATH": "/usr/bin:/bin", "HOME": str(self.folder)}
        command = [self.folder / "venv/bin/patroni", path]
        member.launch(command, cwd=self.folder, env=environment, **OWNER)

    def roles(self):
        """By member name, as the first member that responds knows them."""
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for member in self.members:
            with contextlib.suppress(OSError):
                url = f"http://127.0.0.1:{member.api_port}/cluster"
                with direct.open(url, timeout=5) as response:
                    return {m["name"]: m["role"] for m in json.load(response)["members"]}
        return {}

    def primary(self):
        roles = self.roles()
        return next((m for m in self.members if roles.get(m.name) == "leader"), None)

    def await_quorum(self):
        whole = ["leader", "quorum_standby", "quorum_standby"]
        wait_until(lambda: sorted(self.roles().values()) == whole, 240, self.logs, every=1)

    def logs(self):
        return "\n".join(f"{m.name}:\n{m.log_tail(15)}" for m in self.members)

    def url(self, user, database):
        hosts = ",".join(f"127.0.0.1:{member.port}" for member in self.members)
        primary = "target_session_attrs=read-write"
        return f"postgresql://{user}:{self.password}@{hosts}/{database}?{primary}"

    def sql(self, statement):
        url = self.url("postgres", "postgres")
        subprocess.run([programs() / "psql", "-qX", url, "-c", statement], check=True)

    def remove(self):
        for member in self.members:
            member.kill_with_server()
        if self.etcd.running():
            self.etcd.kill9()
        shutil.rmtree(self.folder)
