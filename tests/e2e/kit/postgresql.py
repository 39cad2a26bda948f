"""Real PostgreSQL servers for tests of `store.sessions: postgresql`, and faults to inject.

    db = database                               # fixture: fresh, on a server that tests share
    node = make_node(db.config())
    server = make_postgresql(standbys=2)        # fixture: servers of this test alone
    db = server.database()
    server.kill(); server.start(); server.freeze(); server.thaw(); server.failover()
    link = db.link(); node = make_node(link.config()); link.cut(); link.heal()

With E2E_SESSIONS=postgresql every node whose configuration does not set `store.sessions` gets a
database on the shared server; the nodes of a cluster get the same one.
"""

import atexit
import base64
import contextlib
import functools
import hashlib
import hmac
import itertools
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

from kit.node import free_ports, wait_until
from kit.proxy import Proxy

SCRIPT = Path(__file__).resolve().parents[3] / "tools/postgresql/cluster.sh"
# Tests kill processes, not the machine, so what a server wrote survives without fsync.
TEST_SETTINGS = "fsync = off\nshared_buffers = 32MB\njit = off"
MEMORY = "/dev/shm"


def process_state(pid):
    """The letter that ps shows, or "" if there is no such process."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return ""


def programs():
    """The folder of PostgreSQL's programs, as cluster.sh chooses it."""
    installed = Path("/usr/lib/postgresql").glob("*/bin")
    chosen = os.environ.get("POSTGRESQL_BIN")
    return Path(chosen or max(installed, key=lambda p: float(p.parent.name)))


def as_server_user(*command):
    """Servers refuse to run as root."""
    switch = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
    return [*(switch if os.getuid() == 0 else []), *map(str, command)]


def quick_verifier(password: str) -> str:
    """A password as PostgreSQL stores it, but with one iteration of SCRAM instead of 4,096."""
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 1)
    client, server = (hmac.digest(salted, key, "sha256") for key in (b"Client Key", b"Server Key"))
    parts = salt, hashlib.sha256(client).digest(), server
    return "SCRAM-SHA-256$1:{}${}:{}".format(*(base64.b64encode(part).decode() for part in parts))


class PostgreSQL:
    """A primary and its synchronous standbys. A server is known by its port."""

    def __init__(self, standbys=0, settings=TEST_SETTINGS, below=None):
        # Not below pytest's folder, which the user postgres cannot enter.
        self.folder = Path(tempfile.mkdtemp(prefix="dunlin-postgresql-", dir=below))
        self.ports = free_ports(1 + standbys)
        self.settings = settings
        self.frozen, self.links = [], []
        self.numbers = itertools.count(1)

    def script(self, command, *arguments):
        done = subprocess.run(
            [SCRIPT, command, self.folder, *map(str, arguments)],
            env=os.environ | {"POSTGRESQL_SETTINGS": self.settings},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, f"cluster.sh {command}: {done.stderr}"
        return done.stdout.strip()

    def start(self):
        """Starts every server that is down; a former primary returns as a standby."""
        self.script("start", *self.ports)
        for proxy in self._proxies():
            proxy.listen()
        return self

    def stop(self):
        self.thaw()
        self.script("stop")
        for proxy in self._proxies():
            proxy.refuse()

    def remove(self):
        for link in self.links:
            link.close()
        self.stop()
        shutil.rmtree(self.folder)

    @property
    def primary(self):
        return int((self.folder / "primary").read_text())

    @property
    def standbys(self):
        return [port for port in self.ports if port != self.primary]

    def log(self, port=None):
        return (self.folder / f"{port or self.primary}.log").read_text(errors="replace")

    def sql(self, statement, database="postgres"):
        """As superuser on the primary. Returns rows as lines, with | between columns."""
        return self.run_sql("", "-d", database, "-c", statement)

    def run_sql(self, script: str, *options: str) -> str:
        """Like `cluster.sh sql`, without the cost of a shell. Each statement commits by itself."""
        login = ["-h", "127.0.0.1", "-p", str(self.primary), "-U", "postgres"]
        done = subprocess.run(
            [programs() / "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", *login, *options],
            env=os.environ | {"PGPASSWORD": self.password},
            input=script,
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, f"psql: {done.stderr}"
        return done.stdout.strip()

    @property
    def password(self):
        """Of the superuser."""
        return (self.folder / "password").read_text().strip()

    def run(self, command):
        """In the servers' folder, with the superuser's password."""
        env = os.environ | {"PGPASSWORD": self.password}
        done = subprocess.run(command, cwd=self.folder, env=env, capture_output=True, text=True)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"

    def client(self, program, *arguments):
        """Runs pg_dump or the like as superuser on the primary."""
        login = ["-h", "127.0.0.1", "-p", str(self.primary), "-U", "postgres"]
        self.run([programs() / program, *login, *arguments])

    def psql(self, database):
        """A process that reads statements; its transaction ends with its input."""
        command = [SCRIPT, "sql", self.folder, "-d", database]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def database(self):
        """An empty one. kit/template.py makes those of the fixtures."""
        return Database(self, self.script("database", f"dunlin{next(self.numbers)}"))

    def pids(self, port=None):
        """The postmaster of a server (default: the primary), then its children."""
        pid = (self.folder / f"{port or self.primary}/postmaster.pid").read_text().split()[0]
        children = subprocess.run(["pgrep", "-P", pid], capture_output=True, text=True).stdout
        return [int(pid), *map(int, children.split())]

    def freeze(self, port=None):
        """All processes of a server stand still, and its connections stay open."""
        os.kill(self.pids(port)[0], signal.SIGSTOP)  # first, so that it starts no more children
        pids = self.pids(port)
        self._signal(pids, signal.SIGSTOP)
        self.frozen += pids
        return pids

    def thaw(self):
        self._signal(self.frozen, signal.SIGCONT)
        self.frozen = []

    def kill(self, port=None):
        """SIGKILL for all processes of a server (default: the primary)."""
        pids = self.freeze(port)
        # libpq tries the next host after a refusal, but not after an accepted connection ends.
        for proxy in self._proxies():
            if proxy.target == (port or self.primary):
                proxy.refuse()
        self._signal(pids, signal.SIGKILL)
        self.frozen = [pid for pid in self.frozen if pid not in pids]
        wait_until(lambda: all(process_state(p) in ("", "Z") for p in pids), what="the server ends")
        # A postmaster that nobody has reaped yet would pass for a running one.
        (self.folder / f"{port or self.primary}/postmaster.pid").unlink()

    def failover(self):
        """Kills the primary if it still runs, and promotes a standby. Needs two standbys."""
        if (self.folder / f"{self.primary}/postmaster.pid").exists():
            self.kill()
        self.script("failover")

    def preallocate_wal(self, segments):
        """Leaves every server with recycled WAL segments, as one has that has run for a while.

        Creating a segment stalls all commits. Needs a small wal_keep_size and a large min_wal_size.
        """
        switch = "--command=SELECT pg_logical_emit_message(true, '', ''), pg_switch_wal()"
        self.script("sql", *[switch] * segments)
        self._await_standbys()  # before the checkpoint recycles what they still need
        self.sql("CHECKPOINT")
        self._await_standbys()
        for port in self.standbys:
            self.script("sql", "-p", port, "--command=CHECKPOINT")

    def _await_standbys(self):
        end = self.sql("SELECT pg_current_wal_flush_lsn()")
        behind = f"SELECT count(*) FROM pg_stat_replication WHERE replay_lsn < '{end}'"
        wait_until(lambda: self.sql(behind) == "0", 60, "the standbys have caught up")

    def depose(self, keeping):
        """Promotes a standby while the primary goes on serving the connections with this name."""
        old, (new, other) = self.primary, self.standbys

        def on(port, *statements):
            return self.script("sql", "-p", port, *(f"--command={s}" for s in statements))

        upstream = on(other, "SHOW primary_conninfo").replace("'", "''")
        on(other, f"ALTER SYSTEM SET primary_conninfo = '{upstream} port={new}'")
        on(other, "SELECT pg_reload_conf()")
        follows = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
        wait_until(
            lambda: on(new, follows) == "1", what="the other standby follows the new primary"
        )
        on(new, "SELECT pg_promote()")
        (self.folder / "primary").write_text(str(new))
        on(
            old,
            "SET synchronous_commit = local",
            "ALTER ROLE ALL SET default_transaction_read_only = on",  # new connections skip it
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
            f" WHERE application_name LIKE 'dunlin%' AND application_name <> '{keeping}'",
        )

    def back_up(self):
        """Takes a physical backup of a server without standbys, which is down meanwhile."""
        self.stop()
        subprocess.run(["cp", "-a", str(self.primary), "backup"], cwd=self.folder, check=True)
        self.start()

    def restore(self):
        """Replaces the data with the backup, and starts the server."""
        self.stop()
        shutil.rmtree(self.folder / str(self.primary))
        (self.folder / "backup").rename(self.folder / str(self.primary))
        self.start()

    def _proxies(self):
        return [proxy for link in self.links for proxy in link.proxies]

    @staticmethod
    def _signal(pids, number):
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


class Database:
    """A database whose owner has the same name and is no superuser."""

    def __init__(self, server, url):
        self.server, self.url = server, url
        self.name, self.password = urlsplit(url).username, urlsplit(url).password

    def config(self, **more):
        """A node's configuration; `more` has further keys of store.postgresql."""
        return {"store": {"sessions": "postgresql", "postgresql": {"url": self.url, **more}}}

    def sql(self, statement):
        return self.server.sql(statement, self.name)

    def link(self, host="127.0.0.1"):
        """A path of its own to all servers, for one node. `host` is an address of this machine."""
        self.server.links.append(Link(self, host))
        return self.server.links[-1]

    def drop(self):
        self.server.sql(f"DROP DATABASE {self.name} WITH (FORCE)")


class Link(Database):
    """The same database behind proxies, which a test can cut."""

    def __init__(self, database, host):
        self.proxies = [Proxy(port, host) for port in database.server.ports]
        url = database.url
        for proxy in self.proxies:
            url = url.replace(f"127.0.0.1:{proxy.target}", f"{host}:{proxy.port}")
        super().__init__(database.server, url)

    def cut(self, requests=True, responses=True):
        """Nothing passes and nothing is closed. With requests=False only responses are held."""
        for proxy in self.proxies:
            proxy.cut(requests, responses)

    def heal(self):
        """What was held arrives late."""
        for proxy in self.proxies:
            proxy.heal()

    def reset(self):
        """Closes the open connections; what was held is lost."""
        for proxy in self.proxies:
            proxy.reset()

    def close(self):
        for proxy in self.proxies:
            proxy.close()


@functools.cache
def shared_server():
    """One server for all tests of this process that inject no faults into it."""
    # A database has hundreds of files, which are cheaper to create and remove in memory.
    has_room = os.path.isdir(MEMORY) and shutil.disk_usage(MEMORY).free > 8 << 30
    settings = TEST_SETTINGS + "\nwal_keep_size = 0"
    server = PostgreSQL(settings=settings, below=MEMORY if has_room else None)
    atexit.register(server.remove)
    server.start().sql(f"ALTER ROLE postgres PASSWORD '{quick_verifier(server.password)}'")
    return server
