load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "address",
    srcs = ["address.cpp"],
    hdrs = ["address.hpp"],
    deps = ["//base:host_port"],
)

dunlin_library(
    name = "failed_logins",
    srcs = ["failed_logins.cpp"],
    hdrs = ["failed_logins.hpp"],
    deps = [
        ":address",
        ":token_bucket",
        "//base:log",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "address_limits",
    srcs = ["address_limits.cpp"],
    hdrs = ["address_limits.hpp"],
    deps = [
        ":address",
        ":limits",
        ":token_bucket",
        "//base:log",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "ban",
    hdrs = ["ban.hpp"],
)

dunlin_library(
    name = "ban_file",
    srcs = ["ban_file.cpp"],
    hdrs = ["ban_file.hpp"],
    deps = [
        ":ban",
        ":ban_list",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "ban_list",
    srcs = ["ban_list.cpp"],
    hdrs = ["ban_list.hpp"],
    deps = [
        ":address",
        ":ban",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "ban_writer",
    srcs = ["ban_writer.cpp"],
    hdrs = ["ban_writer.hpp"],
    deps = [
        "//base:log",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "bans",
    srcs = ["bans.cpp"],
    hdrs = ["bans.hpp"],
    deps = [
        ":ban_file",
        ":ban_list",
        ":ban_writer",
        ":flapping",
        ":limits",
        "//base:log",
        "//third_party:absl_hash",
        "//third_party:absl_status",
    ],
)

dunlin_library(
    name = "busiest",
    hdrs = ["busiest.hpp"],
    deps = ["//third_party:absl_hash"],
)

dunlin_library(
    name = "client_rate",
    hdrs = ["client_rate.hpp"],
    deps = [
        ":limits",
        ":token_bucket",
    ],
)

dunlin_library(
    name = "flapping",
    hdrs = ["flapping.hpp"],
    deps = [":limits"],
)

dunlin_library(
    name = "kept_memory",
    srcs = ["kept_memory.cpp"],
    hdrs = ["kept_memory.hpp"],
    deps = [
        ":limits",
        ":overload",
        "//base:log",
    ],
)

dunlin_library(
    name = "limits",
    hdrs = ["limits.hpp"],
    deps = [
        ":ban",
        ":token_bucket",
    ],
)

dunlin_library(
    name = "listener_guard",
    hdrs = ["listener_guard.hpp"],
    deps = [
        ":limits",
        ":token_bucket",
    ],
)

dunlin_library(
    name = "large_pages",
    hdrs = ["large_pages.hpp"],
)

dunlin_library(
    name = "memory",
    srcs = ["memory.cpp"],
    hdrs = ["memory.hpp"],
    deps = ["//base:control_groups"],
)

dunlin_library(
    name = "monitor",
    srcs = ["monitor.cpp"],
    hdrs = ["monitor.hpp"],
    deps = [
        ":memory",
        ":overload",
        "//base:log",
    ],
)

dunlin_library(
    name = "node_guard",
    srcs = ["node_guard.cpp"],
    hdrs = ["node_guard.hpp"],
    deps = [
        ":address_limits",
        ":bans",
        ":kept_memory",
        ":limits",
        ":listener_guard",
        ":monitor",
        "//base:wall_clock",
        "//broker/mqtt:reason",
    ],
)

dunlin_library(
    name = "overload",
    srcs = ["overload.cpp"],
    hdrs = ["overload.hpp"],
    deps = [":limits"],
)

dunlin_library(
    name = "reactor_watch",
    srcs = ["reactor_watch.cpp"],
    hdrs = ["reactor_watch.hpp"],
    deps = [
        ":busiest",
        ":memory",
        ":node_guard",
        "//base:kept_bytes",
        "//runtime:reactor",
    ],
)

dunlin_library(
    name = "token_bucket",
    hdrs = ["token_bucket.hpp"],
)
