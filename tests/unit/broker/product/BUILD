load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "product_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/access",
        "//broker/access/catalog",
        "//broker/api",
        "//broker/product",
        "//proto:config",
        "//tests/fakes:fake_provider",
    ],
)
