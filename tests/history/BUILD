load("//tools/bazel:cc.bzl", "UNOPTIMIZED", "dunlin_binary", "dunlin_library", "dunlin_test")

package(default_visibility = ["//visibility:private"])

# Depends on nothing of the broker, so that it cannot share the broker's mistakes.
dunlin_library(
    name = "history",
    testonly = True,
    srcs = glob(
        ["*.cpp"],
        exclude = [
            "main.cpp",
            "*_test.cpp",
        ],
    ),
    hdrs = glob(["*.hpp"]),
    visibility = ["//tests:__subpackages__"],
    deps = ["//third_party:absl_status"],
)

dunlin_binary(
    name = "check",
    testonly = True,
    srcs = ["main.cpp"],
    copts = UNOPTIMIZED,
    deps = [":history"],
)

dunlin_test(
    name = "check_test",
    size = "small",
    srcs = [
        "check_test.cpp",
        "command_rules_test.cpp",
        "exemptions_test.cpp",
        "order_rules_test.cpp",
    ],
    data = ["exemptions.md"],
    deps = [":history"],
)
