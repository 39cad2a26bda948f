load("//tools/bazel:cc.bzl", "dunlin_binary", "dunlin_library")

package(default_visibility = ["//tests/load:__pkg__"])

dunlin_library(
    name = "clock",
    hdrs = ["clock.hpp"],
)

dunlin_library(
    name = "arrivals",
    hdrs = ["arrivals.hpp"],
)

dunlin_library(
    name = "histogram",
    srcs = ["histogram.cpp"],
    hdrs = ["histogram.hpp"],
)

dunlin_library(
    name = "stream_check",
    srcs = ["stream_check.cpp"],
    hdrs = ["stream_check.hpp"],
)

dunlin_library(
    name = "nodes",
    srcs = ["nodes.cpp"],
    hdrs = ["nodes.hpp"],
)

dunlin_library(
    name = "inbox",
    hdrs = ["inbox.hpp"],
    deps = [":stream_check"],
)

dunlin_library(
    name = "message",
    srcs = ["message.cpp"],
    hdrs = ["message.hpp"],
    deps = [
        "//broker/mqtt:encode",
        "//broker/mqtt:packet",
    ],
)

dunlin_library(
    name = "endpoint",
    srcs = ["endpoint.cpp"],
    hdrs = ["endpoint.hpp"],
    deps = ["//base:host_port"],
)

dunlin_library(
    name = "tls_client",
    srcs = ["tls_client.cpp"],
    hdrs = ["tls_client.hpp"],
    deps = ["//third_party:openssl"],
)

dunlin_library(
    name = "websocket_client",
    srcs = ["websocket_client.cpp"],
    hdrs = ["websocket_client.hpp"],
    deps = [
        ":tls_client",
        "//third_party:openssl",
    ],
)

dunlin_library(
    name = "channel",
    srcs = ["channel.cpp"],
    hdrs = ["channel.hpp"],
    deps = [
        ":endpoint",
        ":tls_client",
        ":websocket_client",
    ],
)

dunlin_library(
    name = "options",
    srcs = ["options.cpp"],
    hdrs = ["options.hpp"],
    deps = [
        ":endpoint",
        ":message",
        ":tls_client",
        "//broker/mqtt:packet",
        "//third_party:cli11",
    ],
)

dunlin_library(
    name = "usage",
    srcs = ["usage.cpp"],
    hdrs = ["usage.hpp"],
)

dunlin_library(
    name = "progress",
    srcs = ["progress.cpp"],
    hdrs = ["progress.hpp"],
)

dunlin_library(
    name = "worker",
    srcs = [
        "worker.cpp",
        "worker_publish.cpp",
        "worker_receive.cpp",
    ],
    hdrs = [
        "client.hpp",
        "run_state.hpp",
        "worker.hpp",
    ],
    linkopts = ["-lpthread"],
    deps = [
        ":channel",
        ":clock",
        ":histogram",
        ":inbox",
        ":message",
        ":nodes",
        ":options",
        "//broker/mqtt:decode",
        "//broker/mqtt:encode",
    ],
)

dunlin_library(
    name = "engine",
    srcs = ["engine.cpp"],
    hdrs = ["engine.hpp"],
    deps = [
        ":arrivals",
        ":clock",
        ":options",
        ":progress",
        ":usage",
        ":worker",
    ],
)

dunlin_library(
    name = "verify",
    srcs = ["verify.cpp"],
    hdrs = ["verify.hpp"],
    deps = [
        ":histogram",
        ":nodes",
        ":stream_check",
        ":worker",
    ],
)

dunlin_library(
    name = "report",
    srcs = [
        "report.cpp",
        "report_json.cpp",
    ],
    hdrs = ["report.hpp"],
    deps = [
        ":engine",
        ":options",
        ":verify",
        "//base:json_string",
    ],
)

dunlin_library(
    name = "queue_reader",
    srcs = ["queue_reader.cpp"],
    hdrs = ["queue_reader.hpp"],
    deps = [
        ":message",
        ":options",
        ":stream_check",
        "//broker/api:http_client",
        "//proto:api",
        "//proto:envelope",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "scenarios",
    srcs = [
        "scenario_idle.cpp",
        "scenario_retained.cpp",
        "scenario_rules.cpp",
        "scenario_traffic.cpp",
        "scenarios.cpp",
    ],
    hdrs = ["scenarios.hpp"],
    deps = [
        ":clock",
        ":engine",
        ":options",
        ":queue_reader",
        ":report",
    ],
)

dunlin_library(
    name = "team",
    srcs = [
        "merge.cpp",
        "team.cpp",
    ],
    hdrs = [
        "merge.hpp",
        "team.hpp",
    ],
    deps = [
        ":endpoint",
        ":options",
        ":report",
        "//base:host_port",
    ],
)

dunlin_binary(
    name = "dunlin-load",
    srcs = ["main.cpp"],
    visibility = ["//visibility:public"],
    deps = [
        ":scenarios",
        ":team",
    ],
)
