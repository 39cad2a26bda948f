load("//tools/bazel:cc.bzl", "dunlin_library", "dunlin_test")

package(default_visibility = ["//visibility:private"])

dunlin_library(
    name = "scene",
    testonly = True,
    srcs = [
        "cell.cpp",
        "checks.cpp",
        "node_rules.cpp",
        "play.cpp",
        "scale.cpp",
        "scene.cpp",
        "services.cpp",
    ],
    hdrs = [
        "cell.hpp",
        "checks.hpp",
        "ledger.hpp",
        "node_rules.hpp",
        "play.hpp",
        "scale.hpp",
        "scene.hpp",
        "services.hpp",
    ],
    deps = [
        "//rules",
        "//tests/fakes:fake_spool",
        "//tests/fakes:paced_queue",
        "//tests/sim:impatient_client",
    ],
)

# Bazel runs a sample. By itself, the program runs every cell.
dunlin_test(
    name = "matrix_test",
    size = "medium",
    srcs = [
        "excuses.hpp",
        "matrix_test.cpp",
    ],
    env = {"SIM_SAMPLE": "1"},
    deps = [
        ":scene",
        "//tests/sim:replay",
    ],
)
