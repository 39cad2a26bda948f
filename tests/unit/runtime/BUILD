load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "runtime_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//base:locked_ptr",
        "//runtime",
        "//tests/fakes:random",
        "//third_party:caf",
    ],
)
