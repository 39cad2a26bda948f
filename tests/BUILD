package(default_visibility = ["//visibility:private"])

# It reads the tests of every folder, which a rule cannot name as its data. So it looks for the real source tree, and
# "external" makes Bazel run it each time.
sh_test(
    name = "conformance_test",
    size = "small",
    srcs = ["conformance_test.py"],
    tags = ["external"],
)
