load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "catalog_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/access/catalog",
        "//storage",
        "//tests/fakes:random",
        "//tests/unit/rules:faulty_env",
        "//tests/unit/rules:temp_dir",
    ],
)
