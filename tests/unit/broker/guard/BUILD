load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "guard_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//broker/guard",
        "//broker/peers",
        "//tests/fakes:random",
        "//third_party:mimalloc",
    ],
)
