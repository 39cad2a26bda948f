load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "product_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/access:product_keys",
        "//broker/product:nonces",
        "//broker/product:openapi",
        "//broker/product:signed_call",
        "//proto:config",
    ],
)
