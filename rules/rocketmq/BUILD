load("//tools/bazel:cc.bzl", "dunlin_library")

dunlin_library(
    name = "rocketmq",
    srcs = glob(["*.cpp"]),
    hdrs = glob(["*.hpp"]),
    visibility = ["//visibility:public"],
    deps = [
        "//base",
        "//proto:config",
        "//proto:rocketmq",
        "//rules/queue:message_queue",
        "//third_party:absl_time",
        "//third_party:absl_status",
        "//third_party:grpc",
        "//third_party:lz4",
        "//third_party:openssl",
        "//third_party:protobuf",
        "//third_party:zlib",
        "//third_party:zstd",
    ],
)
