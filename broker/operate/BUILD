load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "change",
    hdrs = ["change.hpp"],
)

dunlin_library(
    name = "client_events",
    srcs = ["client_events.cpp"],
    hdrs = ["client_events.hpp"],
    deps = [
        "//base:stable_hash",
        "//broker/core:shared_text",
    ],
)

dunlin_library(
    name = "client_query",
    srcs = ["client_query.cpp"],
    hdrs = ["client_query.hpp"],
    deps = [
        ":page",
        ":session_facts",
        "//base:stable_hash",
        "//broker/guard:address",
        "//broker/mqtt:packet",
    ],
)

dunlin_library(
    name = "cluster_facts",
    hdrs = ["cluster_facts.hpp"],
)

dunlin_library(
    name = "config_diff",
    srcs = ["config_diff.cpp"],
    hdrs = ["config_diff.hpp"],
    deps = [
        ":change",
        "//broker/config",
        "//proto:config",
        "//third_party:protobuf",
    ],
)

dunlin_library(
    name = "lag",
    srcs = ["lag.cpp"],
    hdrs = ["lag.hpp"],
    deps = ["//base:kept_bytes"],
)

dunlin_library(
    name = "page",
    hdrs = ["page.hpp"],
)

dunlin_library(
    name = "publication",
    hdrs = ["publication.hpp"],
)

dunlin_library(
    name = "reloader",
    srcs = ["reloader.cpp"],
    hdrs = ["reloader.hpp"],
    deps = [
        ":change",
        ":config_diff",
        "//broker/config",
    ],
)

dunlin_library(
    name = "retained_facts",
    hdrs = ["retained_facts.hpp"],
    deps = [":page"],
)

dunlin_library(
    name = "session_facts",
    hdrs = ["session_facts.hpp"],
)

dunlin_library(
    name = "session_trace",
    srcs = ["session_trace.cpp"],
    hdrs = ["session_trace.hpp"],
    deps = [
        ":trace",
        "//broker/core:outgoing",
        "//broker/mqtt:decode",
    ],
)

dunlin_library(
    name = "trace",
    srcs = ["trace.cpp"],
    hdrs = ["trace.hpp"],
)

dunlin_library(
    name = "traces",
    srcs = ["traces.cpp"],
    hdrs = ["traces.hpp"],
    deps = [
        ":trace",
        "//proto:config",
        "//third_party:absl_status",
    ],
)
