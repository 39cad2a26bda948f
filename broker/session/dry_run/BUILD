load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "dry_run",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//broker/access",
        "//broker/access/catalog",
        "//broker/mqtt",
        "//broker/session",
        "//broker/config/settings",
        "//proto:api",
    ],
)
