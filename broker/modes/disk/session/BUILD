load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "session",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/session",
        "//broker/modes/disk/store",
    ],
)
