load("//tools/bazel:cc.bzl", "COLD", "dunlin_library")

dunlin_library(
    name = "config",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    copts = COLD,
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/core",
        "//broker/guard",
        "//broker/metrics",
        "//broker/mqtt",
        "//broker/postgresql",
        "//broker/settings",
        "//net",
        "//proto:config",
        "//rules:common",
        "//rules/webhook",
        "//storage",
        "//third_party:absl_status",
        "//third_party:openssl",
        "//third_party:protobuf",
        "//third_party:yaml_cpp",
    ],
)
