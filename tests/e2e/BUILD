load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary", "dunlin_test")

package(default_visibility = ["//visibility:private"])

# rocketmq_queue.sh runs it, because it needs a real RocketMQ.
dunlin_binary(
    name = "rocketmq_queue_e2e",
    testonly = True,
    srcs = ["rocketmq_queue_e2e.cpp"],
    copts = UNOPTIMIZED,
    deps = [
        "//rules/rocketmq",
        "//third_party:gtest_main",
    ],
)

dunlin_test(
    name = "http_server_test",
    deps = [
        "//broker/api",
    ],
)

filegroup(
    name = "kit",
    srcs = glob(["kit/*.py"]),
    visibility = ["//tests/bench:__pkg__"],
)
