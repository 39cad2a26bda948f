"""What exists before the day begins: the devices' users, and the offline sessions s0, s1, ..."""

import contextlib
import hashlib
import shutil
import signal
import subprocess
from pathlib import Path

from devices import Devices
from kit.node import wait_until
from kit.postgresql import PostgreSQL, process_state, programs
from mqtt_backends import LOGIN
from nodes import make_nodes

ORIGINALS = 100  # enough for a route with a wildcard, which then covers the copies too
OFFLINE = "SELECT count(*) FROM dunlin.session WHERE node IS NULL AND expires = 'infinity'"


def populate(plan, node, sessions):
    users = plan.folder / "users.csv"
    lines = (f"d{n},secret-{n}\n" for n in range(plan.size.devices))
    users.write_text("name,password\n" + "".join(lines))
    command = [plan.dunlin, "users", "import", users, "--config", node.config_path]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    with contextlib.closing(Devices(plan.load)) as clients:
        clients.add(sessions, [f"127.0.0.1:{node.port}"], LOGIN | {"client-id": "s%n"})
        wait_until(
            lambda: clients.instruct()["ready"] == sessions,
            300,
            lambda: f"the stored sessions: {clients.last_errors}",
            every=0.2,
        )


def copy_sessions(database, count):
    """Copies the rows that a node has written, which is far faster than connecting each client."""

    def key(text):
        return f"encode(substr(sha256({text}), 1, 16), 'hex')::uuid"

    def copy(table, where, **changed):
        names = database.sql(
            "SELECT column_name FROM information_schema.columns WHERE table_schema = 'dunlin'"
            f" AND table_name = '{table}' AND is_generated = 'NEVER'"
        ).split()
        values = ", ".join(changed.get(name, f"original.{name}") for name in names)
        database.sql(
            f"INSERT INTO dunlin.{table}({', '.join(names)}) SELECT {values}"
            f" FROM (SELECT * FROM dunlin.{table} WHERE {where} LIMIT 1) original,"
            f" generate_series({ORIGINALS}, {count - 1}) n"
        )

    client, topic = (f"convert_to('{prefix}' || n, 'UTF8')" for prefix in ("s", "down/s"))
    numbers = "'dunlin.claim_number'"
    queue = database.sql(f"SELECT setval({numbers}, nextval({numbers}) + {count})") + " - n"
    wildcard = "route = (SELECT mode() WITHIN GROUP (ORDER BY route) FROM dunlin.subscription)"
    copy("session", "client_id = 's0'", id=key(client), client_id=client, queue=queue)
    copy("subscription", wildcard, key=key(topic), session=key(client), queue=queue, filter=topic)
    database.sql("VACUUM (FREEZE, ANALYZE) dunlin.session, dunlin.subscription, dunlin.item")
    assert int(database.sql(OFFLINE)) == count


@contextlib.contextmanager
def servers(plan, standbys):
    buffers = max(64, plan.size.stored // 1000)
    settings = f"fsync = off\njit = off\nshared_buffers = {buffers}MB\nwal_keep_size = 0"
    server = PostgreSQL(standbys, settings + "\nwal_recycle = off\nmax_wal_size = 4GB")
    try:
        yield server
    finally:  # without a final checkpoint
        pids = [int(f.read_text().split()[0]) for f in server.folder.glob("*/postmaster.pid")]
        server._signal(pids, signal.SIGQUIT)
        wait_until(lambda: all(process_state(p) in ("", "Z") for p in pids), what="PostgreSQL ends")
        shutil.rmtree(server.folder)


def copy_files(source, to):
    subprocess.run(["cp", "-a", source, to], check=True)


def prepare_template(plan):
    """Keeps the template of an earlier run while nothing that it depends on has changed."""
    schema = subprocess.check_output([plan.dunlin, "database", "schema", "fleet"])
    inputs = plan.size.devices, plan.size.stored, programs(), schema, Path(__file__).read_text()
    complete = plan.template / hashlib.sha256(repr(inputs).encode()).hexdigest()
    if complete.exists():
        return
    print(f"Storing {plan.size.devices:,} users and {plan.size.stored:,} sessions")
    shutil.rmtree(plan.template, ignore_errors=True)
    with servers(plan, standbys=0) as server:
        database = server.start().database()
        (node,) = make_nodes(plan, ["first"], database.config())
        with contextlib.closing(node):
            populate(plan, node.start(), ORIGINALS)
            wait_until(lambda: int(database.sql(OFFLINE)) == ORIGINALS, what="offline sessions")
            node.stop()
        copy_sessions(database, plan.size.stored)
        server.sql("CHECKPOINT")
        server.stop()
        copy_files(server.folder, plan.template)
        (plan.template / str(server.primary)).rename(plan.template / "data")
    complete.touch()


@contextlib.contextmanager
def copy_of_template(plan):
    """A database with a synchronous standby."""
    prepare_template(plan)
    with servers(plan, standbys=1) as server:
        copy_files(f"{plan.template}/.", server.folder)
        data = (server.folder / "data").rename(server.folder / str(server.ports[0]))
        (server.folder / "primary").write_text(data.name)
        (server.folder / "ports").write_text("".join(f"{port}\n" for port in server.ports))
        with open(data / "postgresql.conf", "a") as settings:
            names = ",".join(f"s{port}" for port in server.ports)
            settings.write(f"synchronous_standby_names = 'ANY 1 ({names})'\n")
            settings.write("wal_keep_size = 1GB\nwal_recycle = on\n")  # the template keeps no WAL
        yield server.start().database()
