load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "store",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/core",
    ],
)
