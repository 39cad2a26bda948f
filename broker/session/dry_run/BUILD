load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "dry_run",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/access",
        "//broker/catalog",
        "//broker/mqtt",
        "//broker/session",
        "//broker/settings",
        "//proto:api",
    ],
)
