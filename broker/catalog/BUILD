load("//tools/bazel:cc.bzl", "COLD", "dunlin_library")

dunlin_library(
    name = "catalog",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    copts = COLD,
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//broker/access",
        "//broker/mqtt",
        "//net",
        "//proto:catalog",
        "//proto:config",
        "//storage",
        "//third_party:absl_status",
        "//third_party:cjose",
        "//third_party:rocksdb",
    ],
)
