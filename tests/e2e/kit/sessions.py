"""Clients with stored and clean sessions, and a node that loses its data."""

import shutil

from kit.wire import Wire

STORED = {"clean": False, "props": {"session_expiry": 600}}


def stored(node, client_id, **more):
    return Wire.open(node.port, client_id, 5, timeout=30, **STORED, **more)


def clean(node, client_id, **more):
    return Wire.open(node.port, client_id, 5, timeout=30, **more)


def offline(node, client_id, topic_filter, qos=1):
    client = stored(node, client_id)
    assert client.subscribe(topic_filter, qos) == qos
    client.disconnect()


def wipe(node):
    node.kill9()
    shutil.rmtree(node.data_dir)


def owners(database):
    return database.sql("SELECT count(*) FROM dunlin.session WHERE node IS NOT NULL")
