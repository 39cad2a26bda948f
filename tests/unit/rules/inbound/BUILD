load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "inbound_test",
    size = "small",
    deps = [
        "//rules/inbound",
        "//rules:common",
        "//tests/fakes:fake_queue",
        "//tests/unit/rules:temp_dir",
        "//third_party:caf",
    ],
)
