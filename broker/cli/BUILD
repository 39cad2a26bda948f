load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "byte_pipe",
    srcs = ["byte_pipe.cpp"],
    hdrs = ["byte_pipe.hpp"],
    deps = [
        "//broker/config:value",
        "//third_party:absl_status",
        "//third_party:openssl",
    ],
)

dunlin_library(
    name = "cli",
    srcs = [
        "access_commands.cpp",
        "ask.cpp",
        "ban_commands.cpp",
        "catalog_commands.cpp",
        "cli.cpp",
        "client_commands.cpp",
        "command_line.cpp",
        "message_commands.cpp",
        "node_commands.cpp",
        "queue_commands.cpp",
        "rebalance.cpp",
        "retained_commands.cpp",
        "store_commands.cpp",
        "trace_commands.cpp",
    ],
    hdrs = [
        "ask.hpp",
        "catalog_commands.hpp",
        "cli.hpp",
        "command_line.hpp",
        "rebalance.hpp",
        "store_commands.hpp",
    ],
    deps = [
        ":client_text",
        ":cluster_text",
        ":completion",
        ":mqtt_client",
        ":status_text",
        ":text",
        "//base:crypto",
        "//base:json_string",
        "//base:log",
        "//base:utf8",
        "//base:version",
        "//base:wall_clock",
        "//broker/access:scram",
        "//broker/access:tokens",
        "//broker/api:http_client",
        "//broker/api:proto_json",
        "//broker/catalog:accounts",
        "//broker/catalog:item_stamps",
        "//broker/config",
        "//broker/config:http_keys",
        "//broker/config:last_run",
        "//broker/config:to_settings",
        "//broker/config:tree",
        "//broker/config:value",
        "//broker/guard:ban_writer",
        "//broker/mqtt:topic",
        "//broker/session:topic_rules",
        "//broker/store:inspection",
        "//proto:api",
        "//storage:copy_database",
        "//storage:data_format",
        "//third_party:absl_status",
        "//third_party:cli11",
    ],
)

dunlin_library(
    name = "client_text",
    srcs = ["client_text.cpp"],
    hdrs = ["client_text.hpp"],
    deps = [
        ":text",
        "//proto:api",
    ],
)

dunlin_library(
    name = "cluster_text",
    srcs = ["cluster_text.cpp"],
    hdrs = ["cluster_text.hpp"],
    deps = [
        ":text",
        "//proto:api",
    ],
)

dunlin_library(
    name = "completion",
    srcs = ["completion.cpp"],
    hdrs = ["completion.hpp"],
    deps = ["//third_party:cli11"],
)

dunlin_library(
    name = "mqtt_client",
    srcs = ["mqtt_client.cpp"],
    hdrs = ["mqtt_client.hpp"],
    deps = [
        ":byte_pipe",
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "status_text",
    srcs = ["status_text.cpp"],
    hdrs = ["status_text.hpp"],
    deps = [
        ":text",
        "//broker/api:routes",
        "//proto:api",
    ],
)

dunlin_library(
    name = "text",
    srcs = ["text.cpp"],
    hdrs = ["text.hpp"],
    deps = [
        "//base:control_characters",
        "//base:utf8",
    ],
)
