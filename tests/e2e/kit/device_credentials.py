"""Logs in with a device credential of the catalog."""

import base64
import hashlib
import hmac

from kit import wire
from kit.wire import Wire


def sign(client_id, secret):
    digest = hmac.new(secret.encode(), client_id.encode(), hashlib.sha1).digest()
    return base64.b64encode(digest).decode()


def log_in(node, client_id, user, password, version=5):
    c = Wire(node.port, version)
    c.send(wire.connect(client_id, version, user=user, password=password))
    return c, c.expect("connack").reason


def device_login(node, device):
    user = f"DeviceCredential|{device['key']}|mqtt-cn-1"
    return log_in(node, device["clientId"], user, sign(device["clientId"], device["secret"]), 4)
