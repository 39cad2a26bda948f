"""What a C++ library gives to its dependents, for Bazel 9."""

CcInfo = provider(fields = ["compilation_context", "link_inputs"])
