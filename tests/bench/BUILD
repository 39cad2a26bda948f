load("//tools/bazel:cc.bzl", "dunlin_binary", "dunlin_library")

package(default_visibility = ["//visibility:private"])

dunlin_binary(
    name = "limit",
    srcs = ["limit.cpp"],
    visibility = ["//tests:__subpackages__"],
)

dunlin_binary(
    name = "fill_store",
    testonly = True,
    srcs = ["fill_store.cpp"],
    deps = [
        "//broker/modes/disk/store",
    ],
)

# Sending to RocketMQ: the bare gRPC sender and the same through rocketmq_queue.
dunlin_library(
    name = "send_bench",
    testonly = True,
    hdrs = ["send_bench.hpp"],
)

dunlin_binary(
    name = "rocketmq_sender",
    testonly = True,
    srcs = ["rocketmq_sender.cpp"],
    deps = [
        ":send_bench",
        "//proto:rocketmq",
        "//third_party:grpc",
    ],
)

dunlin_binary(
    name = "rocketmq_queue_bench",
    testonly = True,
    srcs = ["rocketmq_queue_bench.cpp"],
    deps = [
        ":send_bench",
        "//rules/rocketmq",
    ],
)

dunlin_binary(
    name = "codec_bench",
    testonly = True,
    srcs = ["codec_bench.cpp"],
    deps = [
        "//broker/mqtt",
        "//tests/broker/mqtt:allocations",
        "//third_party:benchmark",
    ],
)

dunlin_binary(
    name = "rules_bench",
    testonly = True,
    srcs = ["rules_bench.cpp"],
    deps = [
        "//rules/outbound",
        "//rules/queue",
        "//rules:common",
        "//third_party:benchmark",
        "//third_party:caf",
    ],
)

filegroup(
    name = "brokers",
    srcs = [
        "brokers.sh",
        "peers.sh",
    ],
    visibility = ["//tests:__subpackages__"],
)

# Every scenario of the load tool, in small, against a real node. Both use two cores.
sh_test(
    name = "smoke_test",
    size = "medium",
    timeout = "long",
    srcs = ["smoke.sh"],
    args = [
        "$(location //broker:dunlin)",
        "$(location //load:dunlin-load)",
    ],
    data = [
        ":brokers",
        "//broker:dunlin",
        "//load:dunlin-load",
    ],
    tags = ["cpu:2"],
)

sh_test(
    name = "compare_test",
    size = "small",
    srcs = ["compare_selftest.sh"],
    data = ["compare_report.py"],
)

sh_test(
    name = "transports_test",
    size = "small",
    srcs = ["transports_selftest.sh"],
    data = ["transports_report.py"],
)
