load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//visibility:private"])

# The program's name before it had a folder of its own.
alias(
    name = "dunlin-load",
    actual = "//load:dunlin-load",
    visibility = ["//visibility:public"],
)

dunlin_test(
    name = "parts_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/mqtt",
        "//load",
        "//proto:api",
        "//proto:envelope",
        "//tests/fakes:random",
        "//third_party:openssl",
        "//third_party:protobuf",
    ],
)

# It measures times, so it needs the machine's two cores for itself.
sh_test(
    name = "load_test",
    size = "medium",
    timeout = "long",
    srcs = ["load_selftest.sh"],
    args = [
        "$(location //load:dunlin-load)",
        "$(location //tests/bench:limit)",
    ],
    data = [
        "//load:dunlin-load",
        "//tests/bench:brokers",
        "//tests/bench:limit",
    ],
    tags = ["cpu:2"],
)
