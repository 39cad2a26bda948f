load("//tools/bazel:cc.bzl", "dunlin_library")

package(default_visibility = [
    "//broker:__subpackages__",
    "//tests:__subpackages__",
])

dunlin_library(
    name = "disk_backlog",
    srcs = [
        "disk_backlog.cpp",
        "kept_frame.cpp",
        "stored_frames.cpp",
    ],
    hdrs = [
        "disk_backlog.hpp",
        "kept_frame.hpp",
        "stored_frames.hpp",
    ],
    deps = [
        ":peer_disk",
        "//base:bytes",
        "//broker/core:forwarded",
        "//broker/core:incoming",
        "//broker/core:session_copy",
        "//proto:cluster",
    ],
)

dunlin_library(
    name = "peer_disk",
    srcs = ["peer_disk.cpp"],
    hdrs = ["peer_disk.hpp"],
    deps = [
        "//base:log",
        "//rules:spool",
        "//runtime:reactor",
        "//storage:group_commit",
    ],
)

dunlin_library(
    name = "fences",
    hdrs = ["fences.hpp"],
    deps = ["//broker/routing:peer_messages"],
)

dunlin_library(
    name = "jobs",
    hdrs = ["jobs.hpp"],
    deps = [
        "//broker/core:incoming",
        "//proto:cluster",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "kept_wills",
    hdrs = ["kept_wills.hpp"],
    deps = [
        "//broker/core:session_state",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "other_nodes",
    srcs = [
        "absence.cpp",
        "confirmations.cpp",
        "farewell.cpp",
        "link.cpp",
        "message_exchange.cpp",
        "operator_exchange.cpp",
        "operators.cpp",
        "other_nodes.cpp",
        "peer.cpp",
        "session_exchange.cpp",
    ],
    hdrs = [
        "absence.hpp",
        "confirmations.hpp",
        "link.hpp",
        "message_exchange.hpp",
        "operator_exchange.hpp",
        "other_nodes.hpp",
        "peer.hpp",
        "session_exchange.hpp",
    ],
    deps = [
        ":disk_backlog",
        ":fences",
        ":jobs",
        ":kept_wills",
        ":local_parts",
        ":peer_disk",
        ":shared_bans",
        "//base:log",
        "//base:wall_clock",
        "//broker/core:forwarded",
        "//broker/operate:cluster_facts",
        "//broker/routing:node_context",
        "//broker/routing:peer_messages",
        "//broker/routing:router",
        "//broker/routing:shard",
        "//broker/routing:targets",
        "//cluster:channel",
        "//cluster:frame",
        "//cluster:greeting",
        "//cluster:membership",
        "//proto:cluster",
        "//proto:config",
        "//runtime:carried",
        "//runtime:reactor",
        "//runtime:spawn_function",
        "//runtime:standstill",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "local_parts",
    hdrs = ["local_parts.hpp"],
    deps = [
        "//broker/routing:actors",
        "//broker/routing:node_context",
        "//runtime:pinned",
    ],
)

dunlin_library(
    name = "shared_bans",
    srcs = ["shared_bans.cpp"],
    hdrs = ["shared_bans.hpp"],
    deps = [
        "//broker/guard:ban",
        "//broker/guard:ban_file",
    ],
)
