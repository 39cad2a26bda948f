load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//load:__pkg__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "ask_all",
    srcs = ["ask_all.cpp"],
    hdrs = ["ask_all.hpp"],
    deps = [":provider"],
)

dunlin_library(
    name = "audit_log",
    srcs = ["audit_log.cpp"],
    hdrs = ["audit_log.hpp"],
    deps = [
        ":http",
        ":proto_json",
        "//base:log",
        "//proto:api",
    ],
)

dunlin_library(
    name = "client_messages",
    srcs = ["client_messages.cpp"],
    hdrs = ["client_messages.hpp"],
    deps = [
        ":proto_json",
        "//broker/operate:client_query",
        "//proto:api",
    ],
)

dunlin_library(
    name = "console",
    srcs = ["console.cpp"],
    hdrs = ["console.hpp"],
    deps = [
        ":route_table",
        "//console:pages",
    ],
)

dunlin_library(
    name = "cross_site",
    srcs = ["cross_site.cpp"],
    hdrs = ["cross_site.hpp"],
    deps = [
        ":http",
        "//proto:config",
    ],
)

dunlin_library(
    name = "document",
    srcs = ["document.cpp"],
    hdrs = ["document.hpp"],
    deps = [
        ":proto_json",
        ":route_table",
        "//base:version",
        "//proto:api",
        "//proto:catalog",
        "//proto:commented",
        "//proto:config",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "gate",
    srcs = ["gate.cpp"],
    hdrs = ["gate.hpp"],
    deps = [
        ":http",
        ":route_table",
        "//base:crypto",
        "//base:log",
        "//broker/config:http_keys",
        "//broker/config:value",
        "//proto:config",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "history",
    srcs = ["history.cpp"],
    hdrs = ["history.hpp"],
    deps = ["//proto:api"],
)

dunlin_library(
    name = "http",
    srcs = ["http.cpp"],
    hdrs = ["http.hpp"],
    deps = [
        ":proto_json",
        ":key_rights",
        "//proto:api",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "http_client",
    srcs = ["http_client.cpp"],
    hdrs = ["http_client.hpp"],
    deps = [
        ":http",
        ":http_stream",
        "//base:host_port",
        "//net:tls_context",
        "//third_party:absl_status",
        "//third_party:boost",
    ],
)

dunlin_library(
    name = "http_server",
    srcs = [
        "http_server.cpp",
        "http_session.cpp",
        "http_session.hpp",
    ],
    hdrs = ["http_server.hpp"],
    deps = [
        ":cross_site",
        ":gate",
        ":http_stream",
        ":proto_json",
        ":route_table",
        "//base:log",
        "//broker/config:listener_options",
        "//broker/config:value",
        "//net:tls_context",
        "//proto:config",
        "//third_party:absl_status",
        "//third_party:boost",
    ],
)

dunlin_library(
    name = "http_stream",
    hdrs = [
        "http_parser.hpp",
        "http_stream.hpp",
    ],
    deps = [
        "//third_party:boost",
        "//third_party:openssl",
    ],
)

dunlin_library(
    name = "node_calls",
    srcs = ["node_calls.cpp"],
    hdrs = ["node_calls.hpp"],
    deps = [
        ":http",
        ":proto_json",
        "//proto:cluster",
    ],
)

dunlin_library(
    name = "parameters",
    srcs = ["parameters.cpp"],
    hdrs = ["parameters.hpp"],
    deps = [
        ":http",
        "//broker/config:value",
    ],
)

dunlin_library(
    name = "proto_json",
    srcs = ["proto_json.cpp"],
    hdrs = ["proto_json.hpp"],
    deps = [
        "//base:utf8",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "provider",
    hdrs = ["provider.hpp"],
    deps = [
        ":audit_log",
        ":history",
        ":http",
        "//broker/config",
        "//broker/guard:bans",
        "//broker/guard:monitor",
        "//broker/metrics:listener_numbers",
        "//broker/operate:change",
        "//broker/operate:client_events",
        "//broker/operate:client_query",
        "//broker/operate:cluster_facts",
        "//broker/operate:lag",
        "//broker/operate:publication",
        "//broker/operate:retained_facts",
        "//broker/operate:session_facts",
        "//broker/operate:traces",
        "//rules:dead_letter",
        "//rules:state",
        "//rules/queue:embedded_queue",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "key_rights",
    srcs = ["key_rights.cpp"],
    hdrs = ["key_rights.hpp"],
)

dunlin_library(
    name = "role_watch",
    srcs = ["role_watch.cpp"],
    hdrs = ["role_watch.hpp"],
    deps = [
        ":proto_json",
        ":provider",
        ":route_table",
        "//proto:api",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "route_table",
    srcs = ["route_table.cpp"],
    hdrs = ["route_table.hpp"],
    deps = [
        ":http",
        "//base:log",
    ],
)

dunlin_library(
    name = "routes",
    srcs = [
        "handle_bans.cpp",
        "handle_catalog.cpp",
        "handle_client_events.cpp",
        "handle_client_list.cpp",
        "handle_clients.cpp",
        "handle_cluster.cpp",
        "handle_manage.cpp",
        "handle_messages.cpp",
        "handle_node.cpp",
        "handle_queues.cpp",
        "handle_retained.cpp",
        "handle_rule_changes.cpp",
        "handle_rule_trial.cpp",
        "handle_rules.cpp",
        "handle_tokens.cpp",
        "handle_traces.cpp",
        "routes.cpp",
    ],
    hdrs = [
        "describe.hpp",
        "handle_catalog.hpp",
        "routes.hpp",
    ],
    deps = [
        ":ask_all",
        ":client_messages",
        ":document",
        ":parameters",
        ":proto_json",
        ":provider",
        ":route_table",
        ":trace_elsewhere",
        ":troubles",
        "//base:crypto",
        "//base:utf8",
        "//base:version",
        "//base:wall_clock",
        "//broker/access:product_keys",
        "//broker/catalog",
        "//broker/catalog:accounts",
        "//broker/catalog:revocations",
        "//broker/catalog:sharing",
        "//broker/config:rule_json",
        "//broker/metrics:queue_metrics",
        "//broker/mqtt:topic",
        "//proto:api",
        "//rules:mapping",
        "//rules:record",
    ],
)

dunlin_library(
    name = "trace_elsewhere",
    srcs = ["trace_elsewhere.cpp"],
    hdrs = ["trace_elsewhere.hpp"],
    deps = [
        ":proto_json",
        ":provider",
        "//proto:api",
    ],
)

dunlin_library(
    name = "troubles",
    srcs = ["troubles.cpp"],
    hdrs = ["troubles.hpp"],
    deps = ["//proto:api"],
)
