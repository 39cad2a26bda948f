load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "mqtt",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    hot = True,
    visibility = ["//visibility:public"],
    deps = [
        "//base",
    ],
)
