load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "net_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//net",
        "//tests/fakes:authority",
        "//tests/fakes:fake_connection",
        "//tests/fakes:log_lines",
        "//third_party:boost",
        "//third_party:caf",
        "//third_party:openssl",
    ],
)
