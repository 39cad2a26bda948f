load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//load:__pkg__",
    "//tests:__subpackages__",
])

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
    name = "route_table",
    srcs = [
        "cross_site.cpp",
        "document.cpp",
        "gate.cpp",
        "parameters.cpp",
        "route_table.cpp",
    ],
    hdrs = [
        "cross_site.hpp",
        "document.hpp",
        "gate.hpp",
        "parameters.hpp",
        "route_table.hpp",
    ],
    deps = [
        ":http",
        ":proto_json",
        "//base:crypto",
        "//base:log",
        "//base:version",
        "//broker/config:http_keys",
        "//broker/config:value",
        "//proto:api",
        "//proto:catalog",
        "//proto:commented",
        "//proto:config",
        "//third_party:absl_status",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "routes",
    srcs = [
        "ask_all.cpp",
        "client_messages.cpp",
        "console.cpp",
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
        "node_calls.cpp",
        "role_watch.cpp",
        "routes.cpp",
        "trace_elsewhere.cpp",
        "troubles.cpp",
    ],
    hdrs = [
        "ask_all.hpp",
        "client_messages.hpp",
        "console.hpp",
        "describe.hpp",
        "handle_catalog.hpp",
        "node_calls.hpp",
        "role_watch.hpp",
        "routes.hpp",
        "trace_elsewhere.hpp",
        "troubles.hpp",
    ],
    deps = [
        ":http",
        ":proto_json",
        ":provider",
        ":route_table",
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
        "//broker/operate:client_query",
        "//console:pages",
        "//proto:api",
        "//proto:cluster",
        "//rules:mapping",
        "//rules:record",
        "//third_party:protobuf",
    ],
)
