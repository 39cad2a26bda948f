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
        "//broker/access/catalog",
        "//broker/config",
        "//broker/guard",
        "//broker/modes/postgresql/inbox",
        "//broker/mqtt",
        "//broker/node",
        "//broker/peers",
        "//broker/modes/postgresql/client",
        "//broker/session",
        "//broker/session/dry_run",
        "//broker/modes/disk/store",
        "//proto:api",
        "//storage",
        "//third_party:absl_status",
        "//third_party:cli11",
        "//third_party:openssl",
    ],
)
