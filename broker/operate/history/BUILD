load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "history",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/core",
        "//broker/guard",
        "//broker/mqtt",
        "//broker/operate",
        "//net/http_client",
        "//proto:config",
        "//storage",
        "//third_party:absl_status",
        "//third_party:rocksdb",
    ],
)
