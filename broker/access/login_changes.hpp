// Whether rights have changed while a login was under way. A change reaches the clients that are
// connected, and one that waits for a worker, the login service or its session is not yet.
//
//   const uint64_t began = changes.count();
//   changes.note("ann");                     // on another thread
//   changes.has_since("ann", began);         // true
//
// Any thread. Names share their places, so it may say yes for one that has not changed.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

namespace dunlin::access {

class login_changes {
 public:
  uint64_t count() const { return count_; }

  // The catalog has replaced or removed a user, or what belongs to a client ID.
  void note(std::string_view name) { of_names_[place_of(name)] = ++count_; }
  bool has_since(std::string_view name, uint64_t count) const {
    return of_names_[place_of(name)] > count;
  }
  // The users, roles or keys of the configuration have changed.
  void note_all() { of_all_ = ++count_; }
  bool has_all_since(uint64_t count) const { return of_all_ > count; }

 private:
  static constexpr size_t places = 4096;
  static size_t place_of(std::string_view name) {
    return std::hash<std::string_view>()(name) % places;
  }

  std::atomic<uint64_t> count_{0}, of_all_{0};
  std::array<std::atomic<uint64_t>, places> of_names_{};
};

}  // namespace dunlin::access
