#!/usr/bin/env python3
"""Tests function_lengths.py."""

from function_lengths import function_lengths

SOURCE = """namespace a {
void plain() {
  // a comment {

  call("}", '}', 1'000);
}
const std::string& wrapped(int first,
                           int second = {}) {
  if (first) {
    call(R"(
})");
  }
}
template <class T>
class owner : public base<void(int)> {
 public:
  owner(int a)
      : a_{a} {
    call();
  }
  int one_line() const { return 1; }
};
constexpr std::array<int, size(2)> table = {
    1,
};
}  // namespace a
"""
found = list(function_lengths(SOURCE.splitlines()))
assert found == [(2, 3), (8, 6), (18, 3)], found
