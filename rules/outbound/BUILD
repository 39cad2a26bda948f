load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//rules:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "backlog",
    srcs = ["backlog.cpp"],
    hdrs = ["backlog.hpp"],
    deps = [
        ":lanes",
        "//rules:record",
        "//rules:spool",
    ],
)

dunlin_library(
    name = "core",
    srcs = [
        "batch_builder.cpp",
        "core.cpp",
        "core_send.cpp",
    ],
    hdrs = [
        "batch_builder.hpp",
        "core.hpp",
    ],
    deps = [
        ":backlog",
        ":entry_writer",
        ":envelope",
        ":lanes",
        "//proto:config",
        "//rules:errors",
        "//rules:interfaces",
        "//rules:mapping",
        "//rules:rate_meter",
        "//rules:record",
        "//rules:retry",
        "//rules:spool",
        "//rules/queue:message_queue",
    ],
)

dunlin_library(
    name = "driver",
    srcs = ["driver.cpp"],
    hdrs = ["driver.hpp"],
    deps = [
        ":core",
        "//base:log",
        "//rules:change_rule",
        "//rules:spool",
        "//rules/queue:message_queue",
        "//third_party:caf",
    ],
)

dunlin_library(
    name = "entry_writer",
    srcs = ["entry_writer.cpp"],
    hdrs = ["entry_writer.hpp"],
    deps = ["//rules:spool"],
)

dunlin_library(
    name = "envelope",
    srcs = ["envelope.cpp"],
    hdrs = ["envelope.hpp"],
    deps = ["//rules:record"],
)

dunlin_library(
    name = "lanes",
    srcs = ["lanes.cpp"],
    hdrs = ["lanes.hpp"],
)

dunlin_library(
    name = "outbound",
    srcs = ["outbound.cpp"],
    hdrs = ["outbound.hpp"],
    deps = [
        ":driver",
        "//rules:interfaces",
        "//rules:record",
        "//rules:status",
        "//runtime:told",
        "//third_party:caf",
    ],
)
