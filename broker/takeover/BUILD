load("//tools/bazel:cc.bzl", "dunlin_library")

# The protocol as pure state machines.
PROTOCOL = [
    "recent_connects.*",
    "registry_side.*",
    "session_side.*",
    "steps.*",
]

dunlin_library(
    name = "protocol",
    srcs = [
        "registry_side.cpp",
        "session_side.cpp",
    ],
    hdrs = [
        "recent_connects.hpp",
        "registry_side.hpp",
        "session_side.hpp",
        "steps.hpp",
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
        "//broker/session",
        "//broker/session/storage/disk",
    ],
)
