workspace(name = "dunlin")

# Nothing is downloaded: these are Debian's packages bazel-rules-java, bazel-rules-proto, bazel-platforms and
# bazel-skylib, and two small in-tree stand-ins for what Debian does not package in a version that fits.
local_repository(name = "rules_java", path = "/usr/share/bazel/rules/java")
local_repository(name = "rules_proto", path = "/usr/share/bazel/rules/proto")
local_repository(name = "platforms", path = "/usr/share/bazel/tools/platforms")
local_repository(name = "bazel_skylib", path = "/usr/share/bazel/tools/skylib")
local_repository(name = "rules_cc", path = "tools/rules_cc")
local_repository(name = "remote_coverage_tools", path = "tools/remote_coverage_tools")

load("//third_party:installed.bzl", "installed_libraries")

installed_libraries(name = "installed_libraries")

# Runs the check before Bazel looks for the packages above.
load("@installed_libraries//:check.bzl", "INSTALLED")
