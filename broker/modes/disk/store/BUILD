load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "store",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/core",
        "//broker/guard",
        "//broker/routing/store",
        "//proto:config",
        "//storage",
        "//third_party:absl_hash",
        "//third_party:absl_status",
    ],
)
