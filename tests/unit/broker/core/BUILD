load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "outgoing_fixture",
    testonly = True,
    hdrs = ["outgoing_fixture.hpp"],
    deps = [
        ":packets",
        "//broker/core",
        "//tests/fakes:random",
        "//third_party:gtest",
    ],
)

dunlin_library(
    name = "packets",
    testonly = True,
    hdrs = ["packets.hpp"],
    deps = [
        "//broker/mqtt",
    ],
)

dunlin_test(
    name = "core_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        ":outgoing_fixture",
        ":packets",
        "//broker/core",
        "//broker/mqtt",
        "//tests/fakes:random",
        "//third_party:absl_hash",
    ],
)
