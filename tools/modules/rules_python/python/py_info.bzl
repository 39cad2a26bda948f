"""Without --config=bazel8, Bazel 8 loads rules that this tree does not have, starting with this file."""

fail("Bazel 8 needs a setting: echo 'common --config=bazel8' >>user.bazelrc")
