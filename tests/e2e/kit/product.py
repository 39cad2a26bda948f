"""The credentials and the OpenAPI of "Message Queue for MQTT"."""

import base64
import hashlib
import hmac

from alibabacloud_onsmqtt20200420 import models
from Tea.exceptions import TeaException

KEY, SECRET, INSTANCE = "LTAI5tTest", "TestSecret0123456789", "mqtt-cn-test001"


def act(node, action, **parameters):
    """The body of the answer, or the code of the error."""
    request = getattr(models, action.title().replace("_", "") + "Request")(**parameters)
    request.instance_id = INSTANCE
    try:
        return getattr(node.sdk, action)(request).body
    except TeaException as e:
        return e.code


def sign(client_id, secret=SECRET):
    return base64.b64encode(
        hmac.new(secret.encode(), client_id.encode(), hashlib.sha1).digest()
    ).decode()
