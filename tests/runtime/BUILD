load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "runtime_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:control_groups",
        "//runtime:cpu_limit",
        "//runtime:next_turn",
        "//runtime:pinned",
        "//runtime:reactor",
        "//runtime:timer_wheel",
        "//tests/fakes:random",
        "//third_party:caf",
    ],
)
