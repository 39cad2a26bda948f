load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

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
    name = "node",
    srcs = [
        "added_rules.cpp",
        "backend.cpp",
        "catalog_port.cpp",
        "cluster_port.cpp",
        "control.cpp",
        "drain.cpp",
        "last_wills.cpp",
        "letter_retry.cpp",
        "listeners.cpp",
        "manage.cpp",
        "node.cpp",
        "serve.cpp",
    ],
    hdrs = [
        "added_rules.hpp",
        "backend.hpp",
        "catalog_port.hpp",
        "cluster_port.hpp",
        "control.hpp",
        "drain.hpp",
        "last_wills.hpp",
        "letter_retry.hpp",
        "listeners.hpp",
        "manage.hpp",
        "node.hpp",
        "serve.hpp",
    ],
    deps = [
        ":cluster_metrics",
        ":file_watch",
        ":guard_hooks",
        ":guard_metrics",
        ":incarnation",
        ":login_service",
        ":service_manager",
        ":signals",
        ":store_metrics",
        "//base:log",
        "//base:version",
        "//base:wall_clock",
        "//broker/amqp:server",
        "//broker/api:http_server",
        "//broker/api:proto_json",
        "//broker/api:provider",
        "//broker/api:routes",
        "//broker/catalog",
        "//broker/catalog:accounts",
        "//broker/catalog:outdated",
        "//broker/catalog:revocations",
        "//broker/catalog:sharing",
        "//broker/config",
        "//broker/config:last_run",
        "//broker/config:listener_options",
        "//broker/config:rule_json",
        "//broker/config:to_settings",
        "//broker/guard:memory",
        "//broker/metrics",
        "//broker/metrics:listener_numbers",
        "//broker/metrics:upkeep",
        "//broker/operate:reloader",
        "//broker/peers:other_nodes",
        "//broker/product:openapi",
        "//broker/routing:node_context",
        "//broker/routing:shard",
        "//broker/session:handshake",
        "//broker/session:registry",
        "//broker/settings",
        "//broker/settings:listener_profile",
        "//broker/store:disk_store",
        "//cluster:resolver",
        "//net:certificate_watcher",
        "//net:dial",
        "//net:first_byte",
        "//net:tcp",
        "//net:transport",
        "//proto:config",
        "//rules:record",
        "//rules:rule_set",
        "//rules/queue:embedded_queue",
        "//rules/queue:message_queue",
        "//rules/rocketmq:queue",
        "//rules/rocketmq:tls_files",
        "//runtime:cpu_limit",
        "//runtime:spawn_function",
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
    name = "signals",
    srcs = ["signals.cpp"],
    hdrs = ["signals.hpp"],
    deps = [":file_watch"],
)
