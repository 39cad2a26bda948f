"""Uses the generated Python client: main.py URL KEY. It prints what it has read back as JSON."""

import json
import sys

import client as dunlin

api = dunlin.ApiClient(dunlin.Configuration(host=sys.argv[1], access_token=sys.argv[2]))
created = dunlin.UsersApi(api).post_users(dunlin.User(name="ann"))
dunlin.MessagesApi(api).post_messages(dunlin.Publish(topic="lamps/1", payload="on"))
dunlin.ConfigApi(api).get_config()
read = {
    "node": dunlin.NodeApi(api).get_node().name,
    "client": dunlin.ClientsApi(api).get_clients().clients[0].client_id,
    "createdMs": int(created.created_ms),
    "spool": dunlin.RulesApi(api).get_rules_id_definition("report").spool_bytes_max,
}
print(json.dumps(read))
