load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "api_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//broker/api",
        "//proto:api",
        "//proto:config",
        "//rules:common",
        "//tests/fakes:fake_provider",
        "//tests/fakes:log_lines",
    ],
)
