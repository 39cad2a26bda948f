load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "added_rules",
    srcs = ["added_rules.cpp"],
    hdrs = ["added_rules.hpp"],
    deps = [
        ":backend",
        ":catalog_port",
        ":signals",
        "//base:log",
        "//base:wall_clock",
        "//broker/config:rule_json",
    ],
)

dunlin_library(
    name = "backend",
    srcs = ["backend.cpp"],
    hdrs = ["backend.hpp"],
    deps = [
        ":letter_retry",
        "//base:log",
        "//broker/amqp:server",
        "//broker/config",
        "//rules:rule_set",
        "//rules/queue:embedded_queue",
        "//rules/queue:message_queue",
        "//rules/rocketmq:queue",
        "//rules/rocketmq:tls_files",
        "//runtime:spawn_function",
        "//third_party:absl_status",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "letter_retry",
    srcs = ["letter_retry.cpp"],
    hdrs = ["letter_retry.hpp"],
    deps = [
        "//rules:record",
        "//rules:rule_set",
        "//rules/queue:message_queue",
        "//runtime:spawn_function",
        "//third_party:absl_status",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "cluster_metrics",
    srcs = ["cluster_metrics.cpp"],
    hdrs = ["cluster_metrics.hpp"],
    deps = [
        "//broker/metrics:prometheus_text",
        "//broker/operate:cluster_facts",
    ],
)

dunlin_library(
    name = "control",
    srcs = ["control.cpp"],
    hdrs = ["control.hpp"],
    deps = [
        ":node",
        "//broker/api:node_calls",
        "//broker/api:provider",
        "//broker/routing:retained_list",
        "//broker/session:client_list",
        "//runtime:spawn_function",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "drain",
    srcs = ["drain.cpp"],
    hdrs = ["drain.hpp"],
    deps = [
        ":node",
        "//base:log",
        "//broker/session:registry",
    ],
)

dunlin_library(
    name = "guard_hooks",
    srcs = ["guard_hooks.cpp"],
    hdrs = ["guard_hooks.hpp"],
    deps = ["//broker/routing:node_context"],
)

dunlin_library(
    name = "guard_metrics",
    srcs = ["guard_metrics.cpp"],
    hdrs = ["guard_metrics.hpp"],
    deps = [
        "//broker/guard:node_guard",
        "//broker/guard:reactor_watch",
        "//broker/metrics:prometheus_text",
    ],
)

dunlin_library(
    name = "listeners",
    srcs = ["listeners.cpp"],
    hdrs = ["listeners.hpp"],
    deps = [
        "//base:log",
        "//broker/metrics:listener_numbers",
        "//broker/routing:node_context",
        "//broker/session:handshake",
        "//broker/settings:listener_profile",
        "//net:certificate_watcher",
        "//net:tcp",
        "//net:transport",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "manage",
    srcs = ["manage.cpp"],
    hdrs = ["manage.hpp"],
    deps = [
        ":backend",
        ":control",
        ":node",
        "//broker/api:provider",
        "//broker/metrics",
        "//runtime:spawn_function",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "incarnation",
    srcs = ["incarnation.cpp"],
    hdrs = ["incarnation.hpp"],
    deps = [
        "//base:log",
        "//base:wall_clock",
        "//broker/guard:ban_writer",
    ],
)

dunlin_library(
    name = "cluster_port",
    srcs = ["cluster_port.cpp"],
    hdrs = ["cluster_port.hpp"],
    deps = [
        ":incarnation",
        "//broker/peers:other_nodes",
        "//broker/routing:node_context",
        "//cluster:resolver",
        "//net:dial",
        "//net:first_byte",
        "//net:tcp",
        "//net:transport",
        "//third_party:absl_status",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "last_wills",
    srcs = ["last_wills.cpp"],
    hdrs = ["last_wills.hpp"],
    deps = [
        ":node",
        "//broker/session:stored_wills",
    ],
)

dunlin_library(
    name = "node",
    srcs = ["node.cpp"],
    hdrs = ["node.hpp"],
    deps = [
        ":cluster_port",
        ":guard_hooks",
        ":listeners",
        "//base:log",
        "//broker/guard:memory",
        "//broker/routing:ingress",
        "//broker/routing:node_context",
        "//broker/routing:shard",
        "//broker/routing:stored_messages",
        "//broker/session:registry",
        "//broker/session:stored_sessions",
        "//broker/settings",
        "//rules:rule_set",
        "//runtime:cpu_limit",
        "//third_party:absl_status",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "file_watch",
    srcs = ["file_watch.cpp"],
    hdrs = ["file_watch.hpp"],
)

dunlin_library(
    name = "service_manager",
    srcs = ["service_manager.cpp"],
    hdrs = ["service_manager.hpp"],
)

dunlin_library(
    name = "store_metrics",
    srcs = ["store_metrics.cpp"],
    hdrs = ["store_metrics.hpp"],
    deps = [
        "//broker/metrics:prometheus_text",
        "//broker/store:session_store",
    ],
)

dunlin_library(
    name = "catalog_port",
    srcs = ["catalog_port.cpp"],
    hdrs = ["catalog_port.hpp"],
    deps = [
        ":guard_hooks",
        ":login_service",
        ":node",
        ":signals",
        "//base:log",
        "//broker/api:proto_json",
        "//broker/api:provider",
        "//broker/api:routes",
        "//broker/catalog",
        "//broker/catalog:accounts",
        "//broker/catalog:outdated",
        "//broker/catalog:revocations",
        "//broker/catalog:sharing",
        "//broker/session:client_list",
        "//broker/settings",
        "//proto:config",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "login_service",
    srcs = ["login_service.cpp"],
    hdrs = ["login_service.hpp"],
    deps = [
        "//base:crypto",
        "//base:log",
        "//broker/api:http_client",
        "//broker/api:proto_json",
        "//broker/catalog:accounts",
        "//broker/catalog:remembered",
        "//proto:config",
    ],
)

dunlin_library(
    name = "serve",
    srcs = ["serve.cpp"],
    hdrs = ["serve.hpp"],
    deps = [
        ":added_rules",
        ":backend",
        ":catalog_port",
        ":cluster_metrics",
        ":control",
        ":drain",
        ":file_watch",
        ":guard_hooks",
        ":guard_metrics",
        ":manage",
        ":last_wills",
        ":node",
        ":service_manager",
        ":signals",
        ":store_metrics",
        "//base:log",
        "//base:version",
        "//base:wall_clock",
        "//broker/api:console",
        "//broker/api:http_server",
        "//broker/api:node_calls",
        "//broker/api:role_watch",
        "//broker/api:routes",
        "//broker/config",
        "//broker/config:last_run",
        "//broker/config:listener_options",
        "//broker/config:to_settings",
        "//broker/metrics",
        "//broker/metrics:upkeep",
        "//broker/operate:reloader",
        "//broker/product:openapi",
        "//broker/store:disk_store",
    ],
)

dunlin_library(
    name = "signals",
    srcs = ["signals.cpp"],
    hdrs = ["signals.hpp"],
    deps = [":file_watch"],
)
