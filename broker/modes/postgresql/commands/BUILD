load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "commands",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/commands",
        "//broker/modes/postgresql/client",
    ],
)
