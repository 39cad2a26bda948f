"""The packages of tools/package.sh and the image of tools/image.sh, each in a root file system that has nothing else of this machine."""
import gzip
import json
import os
import re
import resource
import shutil
import signal
import ssl
import subprocess
import time
from datetime import datetime
from pathlib import Path

import pytest

from conftest import ROOT
from kit.certificates import Authority
from kit.checkout import isolated_network
from kit.deployment import DEPLOYMENTS, Deployment
from kit.manual import commands, console_steps, matches
from kit.mock_backends import MockWebhook
from kit.node import Dunlin, Process, wait_until
from kit.old_system import OldSystem
from kit.rules import command as ask
from kit.slow import WAIT_S

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]


def run(*command, **more):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True, timeout=600, **more)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def packages(dunlin_bin, tmp_path_factory):
    if "E2E_SLOW" in os.environ:
        pytest.skip("a program with sanitizers is in no package")
    if os.geteuid() != 0:
        pytest.skip("root is needed to change the root file system")
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "tools/package.sh", folder, env={**os.environ, "DUNLIN_BIN": dunlin_bin})
    return folder


class Machine:
    """A root file system with processes and a network of its own. Its first process is the given command."""

    def __init__(self, root, *command, log, user="0:0", prepare=":"):
        """prepare: what the shell does before, in the folder of the root"""
        begin = f'mount --bind "$0" "$0" && cd "$0" && mkdir -p proc && mount -t proc proc proc && ip link set lo up && {prepare} && ' \
            f'exec chroot --userspec={user} . "$@"'
        self.process = subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child",
                                         "sh", "-c", begin, str(root), *map(str, command)], stdout=log, stderr=log, stdin=subprocess.DEVNULL)

    def first(self):
        """The ID of its first process, in a list that is empty when the machine has ended."""
        return Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()

    def run(self, *command):
        """Runs a command inside; returns its exit code and what it printed."""
        first = self.first()
        if not first:
            return None, "the machine has ended"
        done = subprocess.run(["nsenter", "--all", "--root", "--wd", "--target", first[0], *map(str, command)], capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout + done.stderr

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.returncode is not None:
            return
        for pid in self.first():  # --kill-child forgets one that has become another user
            os.kill(int(pid), signal.SIGKILL)
        self.process.kill()
        self.process.wait(WAIT_S)


def serves(machine, program):
    code, _ = machine.run(program, "connect", "--clients", "1", "--hold", "0", "--setup-max", "1")
    return code == 0


def test_the_archive_needs_nothing_but_glibc(packages, tmp_path):
    root = tmp_path / "root"
    (root / "tmp").mkdir(parents=True)
    loader = re.search(r"interpreter: (\S+)\]", run("readelf", "--program-headers", "/bin/sh"))[1]
    libraries = f"/lib/{run('gcc', '-print-multiarch').strip()}"
    names = "libc.so.6 libm.so.6 libdl.so.2 librt.so.1 libpthread.so.0 libresolv.so.2".split()
    run("cp", "--parents", "--dereference", loader, *(f"{libraries}/{n}" for n in names), root)
    run("tar", "--extract", "--file", next(packages.glob("*.tar.gz")), "--directory", root)
    folder = "/" + next(root.glob("dunlin-*")).name
    with open(tmp_path / "log", "w") as log, \
            Machine(root, f"{folder}/bin/dunlin", "serve", "--config", f"{folder}/dunlin.yaml", "--set", "node.data_dir=/tmp", log=log) as m:
        wait_until(lambda: serves(m, f"{folder}/bin/dunlin-load"), what=lambda: (tmp_path / "log").read_text())


def follow_the_quick_start(output_of):
    for command, shown in console_steps("start/quick-start.md"):
        output = output_of(command)
        assert matches(shown, output), f"{command}\n{output}"


def run_every_script(folder):
    scripts = [f for f in folder.rglob("*") if f.is_file() and f.read_bytes().startswith(b"#!")]
    scripts = [f for f in scripts if f.parent != folder / "compat/bin"]
    assert scripts
    for script in scripts:
        run(script, cwd=folder, env={"PATH": os.defpath})


def test_the_archive_runs_the_quick_start_and_its_scripts(packages, tmp_path):
    run("tar", "--extract", "--file", next(packages.glob("*.tar.gz")), "--directory", tmp_path)
    folder = next(tmp_path.glob("dunlin-*"))
    run_every_script(folder)
    page = (ROOT / "docs/start/installation.md").read_text()
    terminal = {"cwd": folder, "env": {"PATH": f"{folder}/bin:{os.defpath}"}}
    run(*re.search("`(cp .*?)`", page)[1].split(), **terminal)
    node = Process(tmp_path, "node")
    with isolated_network():
        node.launch(re.search("`(bin/dunlin serve.*?)`", page)[1].split(), **terminal)
        try:
            node.await_log(" ready ")
            follow_the_quick_start(lambda command: run("sh", "-c", command, **terminal))
        finally:
            node.kill9()


def check_licenses(folder, libraries):
    """Also of what ldd does not show: an archive, header-only libraries and glibc."""
    names = {file.name.removesuffix(".gz") for file in folder.iterdir() if file.stat().st_size}
    installed = Path("/usr/lib", run("gcc", "-print-multiarch").strip())
    debians = {library.name for library in libraries} - {"libstdc++.so.6", "libgcc_s.so.1"}
    files = [str((installed / name).resolve()) for name in debians]
    assert "GCC RUNTIME LIBRARY EXCEPTION" in (folder / "gcc").read_text()
    found = subprocess.getoutput("dpkg-query -S " + " ".join(f"{f} {f[4:]}" for f in files))
    owners = re.findall(r"^(\S+): /", found, re.M)
    assert len(owners) >= len(files) > 50
    sources = run("dpkg-query", "--show", "--showformat", "${source:Package} ", *owners).split()
    assert {*sources, "rocksdb", "cli11", "xxhash", "glibc"} <= names
    assert any(name.startswith("boost") for name in names)
    assert re.search(r"^rocksdb=\d", (folder / "README").read_text(), re.M)
    assert "Version 2.1" in (folder / "common-licenses/LGPL-2.1").read_text()


@pytest.fixture(scope="module")
def archive(packages, tmp_path_factory):
    folder = tmp_path_factory.mktemp("archive")
    run("tar", "--extract", "--file", next(packages.glob("*.tar.gz")), "--directory", folder)
    return next(folder.iterdir())


def test_the_archive_has_the_licenses_of_its_libraries(archive):
    check_licenses(archive / "licenses", (archive / "lib/dunlin").iterdir())


@pytest.mark.parametrize("programs", ["bin", "compat/bin"])
def test_the_symbols_resolve_the_stack_of_a_crash(packages, archive, programs, tmp_path):
    node = Dunlin(archive / programs / "dunlin", tmp_path, {"store": {"sessions": "disk"}}).start()
    try:
        assert Path(f"/proc/{node.process.pid}/comm").read_text() == "dunlin\n"
        node.config["log"] = {"format": "json"}
        node.config_path.write_text(json.dumps(node.config))
        ask(node, "reload")
        resource.prlimit(node.process.pid, resource.RLIMIT_CORE, (0, 0))
        node.process.send_signal(signal.SIGABRT)
        assert node.process.wait(WAIT_S) == -signal.SIGABRT
    finally:
        node.process.kill()
    [crash] = [json.loads(line) for line in node.log().splitlines() if "crashed" in line]
    assert crash["version"] in archive.name and crash["signal"] == "SIGABRT"
    assert abs(datetime.fromisoformat(crash["time"]).timestamp() - time.time()) < 600
    page = (ROOT / "docs/operate/troubleshooting.md").read_text()
    resolve = re.search(r"^(addr2line .*) \S+\.debug ", page, re.M)[1].split()
    assert "dunlin::" in run(*resolve, next(packages.glob("*.debug")), *crash["stack"].split())


@pytest.fixture(scope="module")
def old_system(archive, tmp_path_factory):
    return OldSystem(tmp_path_factory.mktemp("old-system"), archive)


def test_glibc_2_28_runs_the_quick_start_and_asks_dns(old_system, tmp_path):
    direct = old_system.command("/opt/the archive/bin/dunlin", tmp_path)
    assert re.search("GLIBC_.* not found", subprocess.getoutput(f"{direct} version"))
    dunlin = old_system.command("/usr/local/bin/dunlin", tmp_path)
    load = old_system.command("/usr/local/bin/dunlin-load", tmp_path)
    shutil.copy(old_system.root / "opt/the archive/quick-start.yaml", tmp_path / "dunlin.yaml")
    terminal = {"cwd": tmp_path, "env": {"PATH": f"{dunlin.parent}:{os.environ['PATH']}"}}
    node = Process(tmp_path, "node")
    with isolated_network(), old_system.name_server():
        node.launch([dunlin, "serve", "--config", "dunlin.yaml"])
        try:
            node.await_log(" ready ")
            follow_the_quick_start(lambda command: run("sh", "-c", command, **terminal))
            run(load, "connect", "--clients", "1", "--hold", "0", "--target", "broker.test:1883")
        finally:
            node.kill9()


@pytest.mark.parametrize("kind", DEPLOYMENTS)
def test_glibc_2_28_trusts_etc_pki_and_imports_utf_16(old_system, kind, tmp_path):
    authority = Authority(tmp_path)
    old_system.trust(authority.certificate)
    pair = authority.server(cn="backend.test", san="DNS:backend.test")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pair.certificate, pair.key)
    dunlin = old_system.command("/usr/local/bin/dunlin", tmp_path)
    with MockWebhook(tls) as backend, Deployment(kind, dunlin, tmp_path) as deploy:
        url = f"https://backend.test:{backend.server_port}/"
        everything = {"client_id": "any", "topics": [{"filter": "#"}]}
        config = {
            "http": {"keys": [{"name": "ops", "role": "admin", "secret": "s" * 32}]},
            "access": {"roles": [{"name": n, **everything} for n in ("anonymous", "default")]},
            "connectors": [backend.connector(url=url)],
            "rules": [{"id": "up", "type": "outbound", "topics": ["up/#"], "connector": "remote"}],
        }
        nodes = deploy(config, start=False)
        near, far = nodes[0].add_tls(pair), nodes[-1]
        deploy.start()
        subscriber = far.client("subscriber")
        subscriber.subscribe("up/a", 1)
        near.client("publisher").publish_acked("up/a", "hello")
        assert subscriber.take().payload == b"hello"
        wait_until(lambda: "hello" in backend.payloads(), what=near.log_tail)

        load = old_system.command("/usr/local/bin/dunlin-load", tmp_path)
        target = f"tls://backend.test:{near.tls_port}"
        run(load, "connect", "--clients", "1", "--hold", "0", "--target", target)

        (tmp_path / "users.csv").write_text("name,password\nzoë,one\n", "utf-16")
        ask(near, "users", "import", "users.csv")
        assert "zoë" in ask(near, "users", "list")


def test_the_image_runs_without_rights(dunlin_bin, packages, tmp_path):
    """As its user, on a file system that it cannot write to, except for its data. It has the
    configuration that docs/start/installation.md shows."""
    page = (ROOT / "docs/start/installation.md").read_text()
    shown = re.search(r"```yaml\n(.*?)```", page, re.S)[1]
    scram = re.search(r"SCRAM[^\s\"'}]+", run(dunlin_bin, "scram-user", "ann", input="password"))[0]
    folder = tmp_path / "srv"
    folder.mkdir()
    (folder / "dunlin.yaml").write_text(shown.replace("...", scram))
    run(ROOT / "tools/image.sh", "--to", tmp_path / "image.tar", env={**os.environ, "DUNLIN_BIN": dunlin_bin})
    assert (tmp_path / "image.tar").stat().st_size < 65e6
    run("tar", "--extract", "--file", tmp_path / "image.tar", "--directory", tmp_path)
    image = json.loads((tmp_path / "manifest.json").read_text())[0]
    config = json.loads((tmp_path / image["Config"]).read_text())["config"]
    final_stage = (ROOT / "Containerfile").read_text().split("FROM scratch")[1]
    for key in ("Entrypoint", "Cmd"):
        assert f"\n{key.upper()} {json.dumps(config[key])}\n" in final_stage
    assert f"\nUSER {config['User']}\n" in final_stage
    assert json.dumps(config["Healthcheck"]["Test"][1:]) in final_stage
    root = tmp_path / "root"
    root.mkdir()
    run("tar", "--extract", "--file", tmp_path / image["Layers"][0], "--directory", root)
    assert "BEGIN CERTIFICATE" in (root / "usr/lib/ssl/cert.pem").read_text()  # for Kafka
    licenses = root / "usr/share/doc/dunlin/licenses"
    check_licenses(licenses, (root / "usr/lib/dunlin").iterdir())
    assert (licenses / "ca-certificates").is_file()
    read_only = "mount -o remount,bind,ro . && mount -t tmpfs -o uid=10001 data var/lib/dunlin " \
        f"&& mount --bind {folder} etc/dunlin"
    with open(tmp_path / "log", "w") as log, \
            Machine(root, *config["Entrypoint"], *config["Cmd"], log=log, user=config["User"], prepare=read_only) as m:
        wait_until(lambda: m.run(*config["Healthcheck"]["Test"][1:])[0] == 0, what=lambda: (tmp_path / "log").read_text())
        assert "ann" in m.run("/usr/bin/dunlin", "show-config")[1]
        assert "fan-in" in m.run("/usr/bin/dunlin-load", "--help")[1]

        assert len(m.run("/usr/bin/dunlin", "api-key")[1].strip()) == 64

        roles = "  roles: [{name: default, topics: [{filter: '+/%u/#'}]}]\n"
        (folder / "dunlin.yaml").write_text(shown.replace("...", scram) + roles)
        assert m.run("/usr/bin/dunlin", "reload")[0] == 0
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            users = f"\ufeffname,password\nzoë-{encoding},one\n"
            (folder / "users.csv").write_text(users, encoding)
            code, told = m.run("/usr/bin/dunlin", "users", "import", "/etc/dunlin/users.csv")
            assert code == 0, told
            assert f"zoë-{encoding}" in m.run("/usr/bin/dunlin", "users", "list")[1]

        os.kill(int(m.first()[0]), signal.SIGABRT)  # the first process gets no unhandled signal
        assert m.process.wait(WAIT_S) == 128 + signal.SIGABRT
        assert " error crashed version=" in (tmp_path / "log").read_text()


@pytest.fixture(scope="module")
def debian():
    """A bare Debian 12 with systemd, as an archive."""
    if run("bash", "-c", ". tools/lib.sh && debian_release", cwd=ROOT).strip() != "12":
        pytest.skip("a package for Debian 12 must be built there")
    return run(ROOT / "tests/e2e/debian.sh").strip()


@pytest.fixture
def machine(packages, debian, tmp_path):
    """A Debian that runs systemd and has two packages. /old.deb, which differs only in its
    version, is installed, and /new.deb is not."""
    new, old, root = next(packages.glob("*.deb")), tmp_path / "old", tmp_path / "root"
    run("dpkg-deb", "--raw-extract", new, old)
    control = old / "DEBIAN/control"
    control.write_text(re.sub("Version: .*", "Version: 0.0.1", control.read_text()))
    root.mkdir()
    run("tar", "--extract", "--file", debian, "--directory", root)
    shutil.copy(new, root / "new.deb")
    run("dpkg-deb", "--root-owner-group", "-Znone", "--build", old, root / "old.deb")
    run("chroot", root, "dpkg", "--install", "/old.deb")
    mounts = "mount -t sysfs sys sys && mount -t tmpfs run run && mount -t tmpfs groups sys/fs/cgroup && mkdir sys/fs/cgroup/systemd && " \
        "mount -t cgroup -o none,name=systemd systemd sys/fs/cgroup/systemd && export container=test"
    with open(tmp_path / "log", "w") as log, Machine(root, "/lib/systemd/systemd", "--system", log=log, prepare=mounts) as m:
        wait_until(lambda: service(m)[1] == "active", 60,
                   lambda: f"{m.run('journalctl', '--no-pager', '-n', '50')[1]} {(tmp_path / 'log').read_text()}", every=0.3)
        m.root = root
        yield m


def service(machine):
    """What systemd says about it: whether it starts with the machine, and whether it runs."""
    questions = "is-enabled", "is-active"
    return tuple(machine.run("systemctl", q, "dunlin")[1].strip() for q in questions)


def install(machine, package="/new.deb"):
    code, told = machine.run("dpkg", "--install", package)
    assert code == 0, told
    return told


def test_the_debian_package_leaves_the_service_as_the_operator_wants_it(machine):
    config = machine.root / "etc/dunlin/dunlin.yaml"
    install(machine)  # an upgrade
    assert service(machine) == ("enabled", "active")
    assert machine.run("dpkg", "--remove", "dunlin")[0] == 0 and service(machine)[1] == "inactive"
    install(machine)
    assert service(machine) == ("enabled", "active")

    assert machine.run("systemctl", "stop", "dunlin")[0] == 0
    install(machine)
    assert service(machine) == ("enabled", "inactive")
    assert machine.run("systemctl", "disable", "dunlin")[0] == 0
    install(machine)
    assert service(machine) == ("disabled", "inactive")
    assert machine.run("systemctl", "enable", "--now", "dunlin")[0] == 0

    # A service that cannot start is no reason for a package that is half installed.
    written = config.read_text()
    config.write_text("no: configuration")
    config.chmod(0o600)
    assert "does not start" in install(machine)
    assert config.stat().st_mode & 0o777 == 0o600
    config.unlink()
    assert "does not start" in install(machine) and not config.exists()
    config.write_text(written)
    install(machine)
    assert service(machine) == ("enabled", "active")

    assert machine.run("dpkg", "--purge", "dunlin")[0] == 0
    link = "etc/systemd/system/multi-user.target.wants/dunlin.service"
    for path in ("var/lib/dunlin", "etc/dunlin", link):
        assert not os.path.lexists(machine.root / path), path


def install_with_configuration(machine, tmp_path, addition):
    """Installs a package whose own dunlin.yaml differs from that of /new.deb."""
    other = tmp_path / "other"
    run("dpkg-deb", "--raw-extract", machine.root / "new.deb", other)
    config = other / "etc/dunlin/dunlin.yaml"
    config.write_text(config.read_text().replace("\naccess:\n", f"\naccess:\n{addition}\n"))
    run("dpkg-deb", "--root-owner-group", "-Znone", "--build", other, machine.root / "other.deb")
    install(machine, "/other.deb")


def main_pid(machine):
    return int(machine.run("systemctl", "show", "dunlin", "--property", "MainPID", "--value")[1])


def test_an_unedited_configuration_with_roles_is_upgraded(machine, tmp_path):
    roles = "  roles: [{name: anonymous, client_id: any, topics: [{filter: '#'}]}]"
    install_with_configuration(machine, tmp_path, roles)
    assert "access.roles" in (machine.root / "var/lib/dunlin/closed").read_text()
    former = main_pid(machine)
    assert "does not start" not in install(machine)
    assert main_pid(machine) not in (0, former) and serves(machine, "/usr/bin/dunlin-load")


def test_the_former_process_keeps_running_if_the_check_fails(machine):
    config = machine.root / "etc/dunlin/dunlin.yaml"
    config.write_text(config.read_text().replace("127.0.0.1:1883", "0.0.0.0:1883"))
    former = main_pid(machine)
    assert "access: {anonymous: true}" in install(machine)
    assert main_pid(machine) == former

    drop_in = machine.root / "etc/systemd/system/dunlin.service.d"
    drop_in.mkdir()
    (drop_in / "open.conf").write_text('[Service]\nEnvironment="DUNLIN_ACCESS={anonymous: true}"\n')
    assert "does not start" not in install(machine)
    assert main_pid(machine) not in (0, former)


def test_the_check_has_the_files_credentials_and_command_of_the_service(machine):
    folder = machine.root / "etc/dunlin"
    config, variables = folder / "dunlin.yaml", folder / "variables"
    config.write_text(config.read_text().replace("127.0.0.1:1883", "0.0.0.0:1883"))
    for secret in (folder / "key", variables):
        secret.touch(0o600)
    (folder / "key").write_text("s" * 32)
    variables.write_text("DUNLIN_ACCESS={anonymous: true}\n")
    drop_in = machine.root / "etc/systemd/system/dunlin.service.d/own.conf"
    drop_in.parent.mkdir()
    settings = """[Service]
        EnvironmentFile = /etc/dunlin/variables
        LoadCredential=key:/etc/dunlin/key
        Environment="DUNLIN_HTTP_KEYS=[{name: ops, role: admin, secret_file: %d/key}]"
        ExecStart=
        ExecStart=/usr/bin/dunlin serve --watch \\
          --config /etc/dunlin/dunlin.yaml"""
    drop_in.write_text(settings)
    assert machine.run("mount", "--make-rshared", "/")[0] == 0  # as on a host: credentials need it
    former = main_pid(machine)
    assert "does not start" not in install(machine)
    running = main_pid(machine)
    assert running not in (0, former)

    drop_in.write_text(settings + " --set node.bogus=1")
    assert "bogus" in install(machine) and main_pid(machine) == running
    drop_in.write_text(settings)
    variables.write_text(variables.read_text() + "DUNLIN_NODE_REACTORS=many\n")
    assert "many" in install(machine) and main_pid(machine) == running
    assert "dunlin-check" not in machine.run("systemctl", "list-units", "--all")[1]
    assert (machine.root / "var/lib/dunlin").is_dir() and serves(machine, "/usr/bin/dunlin-load")


def test_the_dependencies_are_the_highest_versions_that_a_file_needs(tmp_path):
    versions = "GLIBC_2.9 GLIBC_2.41 GLIBC_2.99 OPENSSL_3.0.0 OPENSSL_3.3.0".split()
    (tmp_path / "map").write_text("".join(f"{v} {{ f{n}; }};" for n, v in enumerate(versions)))

    def library(name, source, *options):
        run("gcc", "-shared", "-fPIC", "-o", name, "-xc", "-", *options, input=source, cwd=tmp_path)
        return tmp_path / name

    defined = "".join(f"void f{n}() {{}}" for n in range(len(versions)))
    files = [library("libsystem.so", defined, "-Wl,--version-script=map")]
    for n in (1, 0, 4, 3):  # 2.99 is only defined
        files.append(library(f"{n}.so", f"void f{n}(); void g() {{ f{n}(); }}", "-L.", "-lsystem"))
    assert run(ROOT / "tools/package/depends.sh", *files) == (
        "libc6 (>= 2.41), libssl3 (>= 3.3.0) | libssl3t64 (>= 3.3.0)\n"
    )


def test_the_debian_package_declares_what_its_files_need(packages, tmp_path):
    package = next(packages.glob("*.deb"))
    run("dpkg-deb", "--extract", package, tmp_path)
    files = [*tmp_path.glob("usr/bin/*"), *tmp_path.glob("usr/lib/dunlin/*")]
    needed = run(ROOT / "tools/package/depends.sh", *files).strip()
    assert run("dpkg-deb", "--field", package, "Depends") == f"{needed}, adduser\n"


def test_the_debian_package_brings_a_service_and_its_manual(machine):
    config = machine.root / "etc/dunlin/dunlin.yaml"
    sample = "# - {name: local, transport: unix"
    assert sample in config.read_text()
    config.write_text(config.read_text().replace(sample, sample[2:]))
    install(machine)
    assert serves(machine, "/usr/bin/dunlin-load")  # Type=notify: an active service takes clients
    assert machine.run("test", "-S", "/run/dunlin/mqtt.sock")[0] == 0
    assert json.loads(machine.run("dunlin", "rules", "--json")[1])["rules"] == []
    shown = machine.run("systemctl", "show", "dunlin", "--property", "User,Type,LimitNOFILE,StateDirectory")[1]
    assert "User=dunlin" in shown and "Type=notify" in shown and "StateDirectory=dunlin" in shown, shown
    assert machine.run("systemctl", "reload", "dunlin")[0] == 0 and service(machine)[1] == "active"
    [step] = [c for c in commands("start/installation.md", "Debian") if "quick-start" in c]
    assert machine.run("sh", "-c", step)[0] == 0

    def output_of(command):
        if command.startswith("dunlin"):
            return machine.run("sh", "-c", command)[1]
        return run("nsenter", "--net", "--target", machine.first()[0], "sh", "-c", command)

    follow_the_quick_start(output_of)
    began = time.monotonic()
    assert machine.run("systemctl", "stop", "dunlin")[0] == 0 and time.monotonic() - began < 15
    assert "Result=success" in machine.run("systemctl", "show", "dunlin", "--property", "Result")[1]

    documents = machine.root / "usr/share/doc/dunlin"
    run_every_script(documents)
    for file in ("README.md", "docs/README.md", "k8s/monitoring/alerts.yaml", "licenses/rocksdb",
                 "proto/api.proto"):
        assert (documents / file).is_file(), file
    page = gzip.decompress((machine.root / "usr/share/man/man1/dunlin.1.gz").read_bytes()).decode()
    assert "clients" in page and "/etc/dunlin/dunlin.yaml" in page and "@" not in page, page


def test_the_debian_package_documents_and_completes_each_program(packages, tmp_path):
    package = next(packages.glob("*.deb"))
    run("dpkg-deb", "--extract", package, tmp_path)
    share = tmp_path / "usr/share"
    wanted = {"dunlin": {"serve", "--help"}, "dunlin-load": {"fan-in", "failover", "--target"}}
    assert {program.name for program in (tmp_path / "usr/bin").iterdir()} == wanted.keys()
    tab = """. "$0" && COMP_WORDS=("$1" "") COMP_CWORD=1 && eval "set -- $(complete -p "$1")"
             if [ "$4" = -F ]; then "$5" && echo "${COMPREPLY[@]}"; else echo "$5"; fi"""
    for program, words in wanted.items():
        offered = run("bash", "-c", tab, share / f"bash-completion/completions/{program}", program)
        assert words <= set(offered.split()), offered
        for_zsh = (share / f"zsh/vendor-completions/_{program}").read_text()
        assert for_zsh.startswith(f"#compdef {program}\n") and all(w in for_zsh for w in words)
        page = gzip.decompress((share / f"man/man1/{program}.1.gz").read_bytes()).decode()
        assert "@" not in page and "retained" in page, page
    changelog = gzip.decompress((share / "doc/dunlin/changelog.gz").read_bytes()).decode()
    version = run("dpkg-parsechangelog", "--file", "-", "--show-field", "Version", input=changelog)
    assert version == run("dpkg-deb", "--field", package, "Version")
    assert b"## 0.3.0" in gzip.decompress((share / "doc/dunlin/NEWS.gz").read_bytes())


def test_package_sh_explains_itself(tmp_path):
    assert "tools/package.sh [FOLDER]" in run(ROOT / "tools/package.sh", "--help", cwd=tmp_path)
    assert not list(tmp_path.iterdir())


def test_the_checklist_for_production(machine, tmp_path):
    """The configuration and commands of docs/start/production.md, with the packaged service."""
    page = re.sub(r"\bPASSWORD\b", "pw", (ROOT / "docs/start/production.md").read_text())
    install(machine)
    authority = Authority(tmp_path)
    pair, folder = authority.server(), machine.root / "etc/dunlin"
    (folder / "tls").mkdir()
    shutil.copy(pair.certificate, folder / "tls/fullchain.pem")
    shutil.copy(pair.key, folder / "tls/privkey.pem")
    shown = re.search(r"```yaml\n(.*?)```", page, re.S)[1].replace("...", "pw")
    (folder / "dunlin.yaml").write_text(shown)

    def says(command):
        assert command.replace("|", r"\|") in page
        return machine.run("sh", "-c", command)[1]

    def do(commands):
        code, told = machine.run("sh", "-ec", commands)
        assert code == 0, told + machine.run("journalctl", "-u", "dunlin", "-n", "20")[1]

    def client(command):
        """A program that the bare Debian lacks, in its network."""
        return subprocess.getoutput(f"nsenter --net --target {machine.first()[0]} {command}")

    do(re.search(r"```\n(chown .*?)```", page, re.S)[1])
    checked = says("dunlin check")
    assert checked.startswith("ok") and "warning" not in checked, checked
    assert "listener: tcp" not in checked and "anonymous clients: refused" in checked
    publish = re.search("^mosquitto_pub .*", page, re.M)[0].replace("mqtt.example.org", "localhost")
    publish = publish.replace("--capath /etc/ssl/certs", f"--cafile {authority.certificate}")
    assert client(f"{publish} --disable-clean-session") == ""
    assert "not authorised" in client(publish.replace("-u lamp1 -P pw", ""))
    load = re.search("^(.* dunlin-load .*) 60$", page, re.M)[1]
    shutil.copy(authority.certificate, machine.root / "ca.pem")
    (machine.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    do(f"{load} 1 --ca /ca.pem".replace("mqtt.example.org", "localhost"))
    assert "refused" in says("dunlin access test lamp1 lamp1 publish home/lamp2/on")
    assert "requires an API key" in client("curl http://127.0.0.1:8080/api/v1/node")
    assert "dunlin_connections" in client("curl http://127.0.0.1:8090/metrics")
    assert "1048576" in says("systemctl show dunlin -p LimitNOFILE")
    assert "memory" in says("dunlin status")
    assert "connects_per_s" in says("dunlin show-config | grep limits.address")

    says("systemctl kill --signal=KILL dunlin")
    wait_until(lambda: "lamp1" in says("dunlin clients list"), what="the session", every=0.5)
    do("""dunlin store backup /backup; systemctl stop dunlin
          find /var/lib/dunlin -mindepth 1 -delete
          cp -a /backup/. /var/lib/dunlin/; chown -R dunlin:dunlin /var/lib/dunlin
          systemctl reset-failed; systemctl start dunlin""")
    assert "lamp1" in says("dunlin clients list")
    assert says("dunlin store check").startswith("ok")
    (folder / "dunlin.yaml").write_text(shown + "bogus: 1\n")
    assert "nothing was changed" in says("dunlin reload")
