load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "damage",
    testonly = True,
    hdrs = ["damage.hpp"],
)

dunlin_library(
    name = "power_cut_env",
    testonly = True,
    hdrs = ["power_cut_env.hpp"],
    deps = [
        "//tests/fakes:random",
        "//third_party:rocksdb",
    ],
)

dunlin_test(
    name = "storage_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        ":damage",
        "//storage",
        "//tests/unit/rules:temp_dir",
        "//third_party:rocksdb",
    ],
)
