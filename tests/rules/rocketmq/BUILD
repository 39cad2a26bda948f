load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "rocketmq_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:control_characters",
        "//proto:config",
        "//proto:rocketmq",
        "//rules/rocketmq:answers",
        "//rules/rocketmq:convert",
        "//rules/rocketmq:inflate",
        "//rules/rocketmq:message_limits",
        "//rules/rocketmq:proxies",
        "//rules/rocketmq:queue",
        "//rules/rocketmq:signature",
        "//tests/fakes:authority",
        "//third_party:grpc",
        "//third_party:lz4",
        "//third_party:protobuf",
        "//third_party:zlib",
        "//third_party:zstd",
    ],
)
