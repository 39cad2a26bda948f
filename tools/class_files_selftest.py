#!/usr/bin/env python3
"""Tests class_files.py."""

from class_files import classes_defined

SOURCE = """namespace a::b {
namespace {
class hidden {
  void run();
};
void hidden::run() { other::call(); }
const auto limit = limits::of(1);
}  // namespace
// void comment::method() {
absl::Status free_function(other::type t) { return other::call(); }
std::function<void(int)> callback();
built::built(int a) : a_(a) {}
ended::~ended() = default;
const std::map<int, other::type>& plain::method() const {
  other::call();
}
std::optional<other::type>
wrapped::method(int a) {}
bool compared::operator==(const compared&) const = default;
struct outer::nested {
  void method();
};
void outer::nested::method() {}
}  // namespace a::b
"""
found = classes_defined(SOURCE.splitlines())
wanted = {f"a::b::{name}" for name in ("built", "ended", "plain", "wrapped", "compared", "outer")}
assert found == wanted, found
