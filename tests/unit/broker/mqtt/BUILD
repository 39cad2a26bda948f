load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

exports_files(["malformed_cases.txt"])

dunlin_library(
    name = "allocations",
    testonly = True,
    srcs = ["allocations.cpp"],
    hdrs = ["allocations.hpp"],
    precompiled = False,
)

dunlin_library(
    name = "hex",
    testonly = True,
    hdrs = ["hex.hpp"],
)

dunlin_library(
    name = "samples",
    testonly = True,
    srcs = ["samples.cpp"],
    hdrs = ["samples.hpp"],
    copts = UNOPTIMIZED,
    precompiled = False,
    deps = [
        "//broker/mqtt",
    ],
)

dunlin_test(
    name = "allocation_test",
    size = "small",
    deps = [
        ":allocations",
        ":samples",
        "//broker/mqtt",
    ],
)

dunlin_test(
    name = "mqtt_test",
    size = "medium",
    srcs = glob(
        ["*_test.cpp"],
        exclude = ["allocation_test.cpp"],
    ),
    data = [
        "forbidden_cases.txt",
        "malformed_cases.txt",
    ],
    deps = [
        ":hex",
        ":samples",
        "//broker/mqtt",
    ],
)
