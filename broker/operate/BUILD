load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "operate",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/core",
        "//broker/guard",
        "//broker/mqtt",
        "//proto:config",
        "//third_party:absl_status",
    ],
)
