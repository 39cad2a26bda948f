load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary", "dunlin_library")

package(default_visibility = ["//visibility:private"])

dunlin_library(
    name = "generator",
    testonly = True,
    srcs = [
        "generator.cpp",
        "participant.cpp",
    ],
    hdrs = [
        "generator.hpp",
        "participant.hpp",
    ],
    visibility = ["//tests:__subpackages__"],
    deps = [
        "//broker/mqtt",
        "//tests/fakes:random",
        "//tests/history",
    ],
)

# It needs running nodes, so tests/e2e/delivery/test_order.py runs it.
dunlin_binary(
    name = "drive",
    testonly = True,
    srcs = ["main.cpp"],
    copts = UNOPTIMIZED,
    deps = [":generator"],
)
