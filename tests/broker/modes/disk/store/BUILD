load("//tools/bazel:cc.bzl", "dunlin_test")

dunlin_test(
    name = "store_test",
    size = "medium",
    srcs = glob(["*_test.cpp"]),
    deps = [
        "//base",
        "//broker/modes/disk/store",
        "//storage",
        "//tests/fakes:fake_store",
        "//tests/fakes:random",
        "//tests/rules:faulty_env",
        "//tests/rules:temp_dir",
        "//tests/storage:damage",
        "//tests/storage:power_cut_env",
    ],
)
