load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "catalog_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//broker/catalog",
        "//broker/catalog:accounts",
        "//broker/catalog:item_stamps",
        "//broker/catalog:remembered",
        "//broker/catalog:revocations",
        "//broker/catalog:sharing",
        "//tests/fakes:random",
        "//tests/rules:faulty_env",
        "//tests/rules:temp_dir",
    ],
)
