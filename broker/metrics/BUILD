load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "listener_numbers",
    srcs = ["listener_numbers.cpp"],
    hdrs = ["listener_numbers.hpp"],
    deps = [":prometheus_text"],
)

dunlin_library(
    name = "metrics",
    srcs = ["metrics.cpp"],
    hdrs = ["metrics.hpp"],
    deps = [
        ":process",
        ":prometheus_text",
        "//base:version",
        "//broker/access:rights",
        "//broker/mqtt:packet",
        "//broker/mqtt:reason",
        "//rules:state",
        "//runtime:counters",
        "//storage:repair_count",
        "//storage:sync_times",
    ],
)

dunlin_library(
    name = "process",
    srcs = ["process.cpp"],
    hdrs = ["process.hpp"],
)

dunlin_library(
    name = "prometheus_text",
    srcs = ["prometheus_text.cpp"],
    hdrs = ["prometheus_text.hpp"],
    deps = ["//base:histogram"],
)

dunlin_library(
    name = "queue_metrics",
    srcs = ["queue_metrics.cpp"],
    hdrs = ["queue_metrics.hpp"],
    deps = [
        ":prometheus_text",
        "//rules/queue:topic_status",
    ],
)

dunlin_library(
    name = "topic_meters",
    srcs = ["topic_meters.cpp"],
    hdrs = ["topic_meters.hpp"],
    deps = [
        ":prometheus_text",
        "//broker/mqtt:topic",
        "//runtime:counters",
    ],
)

dunlin_library(
    name = "upkeep",
    srcs = ["upkeep.cpp"],
    hdrs = ["upkeep.hpp"],
    deps = [":prometheus_text"],
)
