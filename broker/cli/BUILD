load("//tools/bazel:cc.bzl", "COLD", "dunlin_library")

dunlin_library(
    name = "cli",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    copts = COLD,
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/api",
        "//broker/catalog",
        "//broker/config",
        "//broker/guard",
        "//broker/mqtt",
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
