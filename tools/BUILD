exports_files(
    ["dunlin.sample.yaml"],
    visibility = ["//tests:__subpackages__"],
)

# It reads every file of the source tree, which a rule cannot name as its data. So it looks for the real tree, and
# "external" makes Bazel run it each time.
sh_test(
    name = "tidy_test",
    size = "small",
    srcs = ["tidy.py"],
    tags = ["external"],
)

[sh_test(
    name = module + "_test",
    size = "small",
    srcs = [module + "_selftest.py"],
    data = [module + ".py"],
) for module in ["function_lengths", "slowest_tests"]]

sh_test(
    name = "durations_test",
    size = "small",
    srcs = ["durations_selftest.py"],
    data = ["durations.py", "slowest_tests.py"],
)

sh_test(
    name = "class_files_test",
    size = "small",
    srcs = ["class_files_selftest.py"],
    data = ["class_files.py", "function_lengths.py"],
)

sh_test(
    name = "debian_release_test",
    size = "small",
    srcs = ["debian_release_selftest.sh"],
    data = ["lib.sh"],
)

sh_test(
    name = "trim_cache_test",
    size = "small",
    srcs = ["trim_cache_selftest.sh"],
    data = ["lib.sh"],
)

sh_test(
    name = "stage_test",
    size = "small",
    srcs = ["stage_selftest.sh"],
    data = ["lib.sh"],
)

sh_test(
    name = "container_test",
    size = "small",
    srcs = ["container_selftest.sh"],
    data = ["container.sh", "lib.sh"],
)

sh_test(
    name = "setup_test",
    size = "small",
    srcs = ["setup_selftest.sh"],
    data = ["lib.sh", "probe_compiler.sh", "setup.sh", "toolchains.sh", "//:.python-version"],
)

sh_test(
    name = "rocketmq_loopback_test",
    size = "small",
    srcs = ["rocketmq/loopback_selftest.sh"],
    data = ["rocketmq/loopback.c"],
)
