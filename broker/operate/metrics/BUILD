load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "metrics",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/access/catalog",
        "//broker/guard",
        "//broker/mqtt",
        "//broker/operate",
        "//rules/queue",
        "//rules:common",
        "//runtime",
        "//storage",
    ],
)
