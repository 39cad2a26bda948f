load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "ack_window_test",
    size = "small",
    deps = ["//rules/connector"],
)
