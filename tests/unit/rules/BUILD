load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "disk_use",
    testonly = True,
    hdrs = ["disk_use.hpp"],
    deps = ["//tests/fakes:random"],
)

dunlin_library(
    name = "faulty_env",
    testonly = True,
    hdrs = ["faulty_env.hpp"],
    deps = ["//third_party:rocksdb"],
)

dunlin_library(
    name = "temp_dir",
    testonly = True,
    hdrs = ["temp_dir.hpp"],
)

dunlin_test(
    name = "rules_test",
    size = "medium",
    srcs = glob(
        ["*_test.cpp"],
        exclude = ["condition_*"],
    ),
    deps = [
        ":disk_use",
        ":faulty_env",
        ":temp_dir",
        "//proto:envelope",
        "//rules",
        "//rules/outbound",
        "//rules/queue",
        "//rules:common",
        "//runtime",
        "//tests/fakes:random",
        "//tests/unit/storage:damage",
        "//third_party:caf",
        "//third_party:rocksdb",
    ],
)

dunlin_test(
    name = "condition_test",
    size = "small",
    srcs = glob(["condition_*test.cpp"]),
    deps = [
        "//rules:common",
        "//tests/fakes:random",
    ],
)
