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

dunlin_binary(
    name = "codec_bench",
    testonly = True,
    srcs = ["codec_bench.cpp"],
    deps = [
        "//broker/mqtt",
        "//tests/unit/broker/mqtt:allocations",
        "//third_party:benchmark",
    ],
)

dunlin_binary(
    name = "condition_bench",
    testonly = True,
    srcs = ["condition_bench.cpp"],
    deps = [
        "//rules:common",
        "//third_party:boost_json",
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
        "//broker/product:actions",
        "//load:dunlin-load",
        "//tests/e2e:kit",
    ] + glob([
        "everyday*",
        "interfaces*",
        "replicated*",
    ]),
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
