load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "rocketmq_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//proto:config",
        "//proto:rocketmq",
        "//rules/rocketmq",
        "//tests/fakes:authority",
        "//third_party:grpc",
        "//third_party:lz4",
        "//third_party:protobuf",
        "//third_party:zlib",
        "//third_party:zstd",
    ],
)
