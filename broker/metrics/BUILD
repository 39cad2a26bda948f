load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "metrics",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/mqtt",
        "//rules/queue",
        "//rules:common",
        "//runtime",
        "//storage",
    ],
)
