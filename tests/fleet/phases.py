"""The events of the day. Each takes the Judge (judge.py), and happens under steady traffic."""

import signal

from fleet import DISCONNECTS, GROUP_ORDER, MESSAGE_ORDER, START_S
from ledger import BROADCASTS, EVERY_DEVICE
from overload import backlog, slow_database
from plan import UPLOAD_REPORTS


def connect(judge):
    judge.fleet.connect_devices()
    judge.catch_up()
    judge.fleet.set_traffic(True)  # the warm-up of RocketMQ and the query plans is not steady
    judge.pass_time(judge.size.steady_s // 3)


def steady(judge):
    judge.pass_time(judge.size.steady_s)


def upload(judge):
    judge.fleet.devices.instruct(f"upload 10 {UPLOAD_REPORTS}")


def broadcast(judge):
    for client, stream in zip(judge.fleet.broadcasters, BROADCASTS):
        client.publish("all/news", judge.fleet.streams[stream].next_payload(EVERY_DEVICE))


def commands(judge):
    for device in range(judge.size.devices):
        judge.fleet.send_command(device)


def put_reports_in_flight(judge):
    """Some are acknowledged and not yet delivered, and others are not yet acknowledged."""
    judge.fleet.devices.instruct("upload 100 4")
    judge.pass_time(0.1)
    judge.fleet.devices.instruct("upload 100 4")


def restart(judge, node, how):
    # While a member of the group is away, its devices' reports go to the others.
    judge.allowed |= {DISCONNECTS, GROUP_ORDER}
    judge.restarts_nodes = True
    node.end(how)
    if not judge.wait(f"the end of {node.name}", node.has_ended):
        node.close()
    elif how == signal.SIGTERM and node.process.returncode != 0:
        judge.fail(f"{node.name} stopped with exit code {node.process.returncode}")
    if how == signal.SIGKILL and judge.fleet.plan.clustered:
        judge.catch_up()  # without the node
    node.launch_only()
    judge.wait(f"the readiness of {node.name}", node.api.ready, START_S)
    judge.catch_up(only=("connected devices", "connected backends"))


def kill(judge):
    if not judge.fleet.plan.clustered:  # one node promises no order across a crash
        judge.allowed.add(MESSAGE_ORDER)
    put_reports_in_flight(judge)
    restart(judge, judge.fleet.nodes[-1], signal.SIGKILL)


def rocketmq(judge):
    put_reports_in_flight(judge)
    judge.meanwhile("the end of RocketMQ", judge.fleet.rocketmq.kill)
    judge.pass_time(judge.size.outage_s)
    judge.meanwhile("the start of RocketMQ", judge.fleet.rocketmq.start)


def rolling(judge):
    for node in judge.fleet.nodes:
        restart(judge, node, signal.SIGTERM)


def reconnect(judge):
    judge.allowed.add(DISCONNECTS)
    put_reports_in_flight(judge)
    with judge.expecting_wills():
        judge.fleet.devices.instruct("reconnect")


ALWAYS = (connect, steady)
EVENTS = (upload, broadcast, commands, backlog, kill, rocketmq, rolling, reconnect)
WITH_DATABASE = (slow_database,)  # last, because its trigger stays
PHASES = (*ALWAYS, *EVENTS, *WITH_DATABASE)
