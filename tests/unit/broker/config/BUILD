load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "whole_sample",
    testonly = True,
    hdrs = ["whole_sample.hpp"],
    data = ["//tools:dunlin.sample.yaml"],
    deps = [
        "//tests/fakes:authority",
        "//third_party:gtest_main",
    ],
)

dunlin_test(
    name = "config_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    data = ["//tools:dunlin.sample.yaml"],
    deps = [
        ":whole_sample",
        "//broker/config",
        "//tests/fakes:authority",
        "//tests/fakes:random",
        "//tests/unit/rules:temp_dir",
    ],
)
