load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "disk",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/session",
        "//broker/store",
    ],
)
