load("//tools/bazel:cc.bzl", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_test(
    name = "access_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base:crypto",
        "//broker/access:password_hash",
        "//broker/access:product_keys",
        "//broker/access:rights",
        "//broker/access:roles",
        "//broker/access:scram",
        "//broker/access:tokens",
        "//broker/access:users",
        "//broker/access:web_tokens",
        "//third_party:cjose",
    ],
)
