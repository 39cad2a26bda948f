load("//tools/bazel:cc.bzl", "dunlin_library")

# The protocol as pure state machines.
PROTOCOL = [
    "recent_connects.*",
    "registry_side.*",
    "replica_table.*",
    "session_side.*",
    "steps.*",
    "will_frames.*",
]

dunlin_library(
    name = "protocol",
    srcs = [
        "registry_side.cpp",
        "session_side.cpp",
        "will_frames.cpp",
    ],
    hdrs = [
        "recent_connects.hpp",
        "registry_side.hpp",
        "replica_table.hpp",
        "session_side.hpp",
        "steps.hpp",
        "will_frames.hpp",
    ],
    visibility = ["//tests:__subpackages__"],
    deps = [
        "//broker/core",
        "//proto:cluster",
        "//third_party:absl_hash",
    ],
)

dunlin_library(
    name = "takeover",
    srcs = glob(
        ["*.cpp"],
        exclude = PROTOCOL,
    ),
    hdrs = glob(
        ["*.hpp"],
        exclude = PROTOCOL,
    ),
    visibility = [
        "//broker/node:__pkg__",
        "//tests:__subpackages__",
    ],
    deps = [
        ":protocol",
        "//broker/peers",
        "//broker/session",
        "//broker/modes/disk/session",
    ],
)
