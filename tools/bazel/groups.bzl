"""Libraries that an optimized build compiles together, as one file.

Libraries with the same headers instantiate the same templates, which is half of the compiler's front-end time. If one member of a
group depends on another through a library outside the group, Bazel reports a cycle: add that library to the group.
"""

# The path of a message. In a large file GCC stops inlining too early, which costs 8 % more instructions per message.
_HOT = ["--param=inline-unit-growth=200"]

# Off the path of a message: the image has a size limit.
_SMALL = ["-Os"]

def _group(members, copts = []):
    return struct(members = members, copts = copts)

# Those that take longest come first, so that no core is idle at the end.
GROUPS = {
    "sessions": _group(["//broker/routing", "//broker/session", "//broker/modes/disk/session"], _HOT),
    "transports": _group(["//broker/peers", "//broker/modes/postgresql/inbox", "//broker/product/amqp"]),
    "api": _group(["//console:pages", "//broker/api/http", "//broker/api", "//broker/product", "//proto:api"], _SMALL),
    "foundation": _group([
        "//runtime",
        "//net",
        "//cluster",
        "//storage",
        "//broker/guard",
        "//broker/access",
        "//broker/routing/store",
        "//broker/modes/disk/store",
        "//broker/modes/postgresql/client",
        "//proto:cluster",
    ]),
    "rules": _group([
        "//net/http_client",
        "//rules:common",
        "//rules/queue",
        "//rules/inbound",
        "//rules/outbound",
        "//rules/connector",
        "//rules/kafka",
        "//rules/webhook",
        "//rules",
        "//broker/mqtt_client",
        "//broker/bridge",
        "//broker/commands",
        "//proto:command",
    ]),
    "node": _group([
        "//broker/modes/postgresql/admin",
        "//broker/session/control",
        "//broker/session/dry_run",
        "//broker/node",
    ], _SMALL),
    "cli": _group(["//broker/cli"], _SMALL),
    "rocketmq": _group(["//rules/rocketmq", "//rules/remoting", "//proto:rocketmq"]),
    "modes": _group([
        "//broker/modes/takeover:protocol",
        "//broker/modes/takeover",
        "//broker/modes/postgresql/spool",
        "//broker/modes/postgresql/commands",
    ], _SMALL),
    "configuration": _group(["//broker/access/catalog", "//broker/operate/metrics", "//broker/config/settings", "//broker/config", "//broker/operate", "//broker/operate/history", "//proto:catalog"], _SMALL),
    "protocol": _group(["//base", "//broker/mqtt", "//broker/core"], _HOT),
}
