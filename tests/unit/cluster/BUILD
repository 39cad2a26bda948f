load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//tests:__subpackages__"])

dunlin_library(
    name = "simulated_nodes",
    testonly = True,
    srcs = ["simulated_nodes.cpp"],
    hdrs = ["simulated_nodes.hpp"],
    deps = ["//cluster"],
)

dunlin_test(
    name = "cluster_test",
    size = "medium",
    srcs = glob(
        ["*_test.cpp"],
        exclude = ["membership_sim_test.cpp"],
    ),
    deps = [
        "//cluster",
        "//tests/fakes:log_lines",
        "//third_party:caf",
    ],
)

dunlin_test(
    name = "membership_sim_test",
    size = "medium",
    compute_bound = True,
    deps = [":simulated_nodes"],
)
