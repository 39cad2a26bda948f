load("//tools/bazel:cc.bzl", "HOT", "dunlin_library")

dunlin_library(
    name = "disk",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    copts = HOT,
    visibility = ["//visibility:public"],
    deps = [
        "//broker/session",
        "//broker/store",
    ],
)
