#!/usr/bin/env python3
"""Tests class_sizes.py on one class that has each kind of member."""

from class_sizes import classes

SOURCE = """
class forward;
struct record { int a, b; };

// A class of ours {
class store final : public base {
 public:
  using clock = int (*)();
  enum class state : uint8_t { open, closed };
  explicit store(options o = {}) : options_{o}, name_("a;b") {}
  ~store() override;
  store& operator=(const store&) = delete;
  template <class F>
  void each(F f) const {
    for (int i = 0; i < 3; ++i) f(i);
  }
  bool is_open() const { return state_ == state::open; }

 private:
  struct entry {
    int key = 0;
    void clear();
  };
  class cursor {
   public:
    int at_ = 0;
  };
  static constexpr int most = 3;
  static int count(const std::map<int, entry>& all);

  options options_;
  std::string name_ = "}";
  std::function<void(int)> done_;
  std::map<int, std::vector<entry>> all_;
  uint32_t first_ = 0, last_ = 0;
  bool full_ : 1 = false;
  state state_{state::open};
  net::member_timer<&store::is_open> timer_{*this};
};
"""

found = list(classes(SOURCE))
assert found == [(6, "store", 9, 6), (24, "cursor", 1, 0)], found
print("ok")
