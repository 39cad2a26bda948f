load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "cli",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/api",
        "//broker/catalog",
        "//broker/config",
        "//broker/guard",
        "//broker/inbox",
        "//broker/mqtt",
        "//broker/node",
        "//broker/peers",
        "//broker/postgresql",
        "//broker/session",
        "//broker/session/dry_run",
        "//broker/store",
        "//proto:api",
        "//storage",
        "//third_party:absl_status",
        "//third_party:cli11",
        "//third_party:openssl",
    ],
)
