load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "outbound_world",
    testonly = True,
    hdrs = ["outbound_world.hpp"],
    deps = [
        "//rules:common",
        "//rules/outbound",
    ],
)

dunlin_test(
    name = "outbound_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        ":outbound_world",
        "//rules/outbound",
        "//tests/fakes:random",
    ],
)
