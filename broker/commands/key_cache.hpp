// Remembers the keys in long queues of commands, because the stores have no index of keys. A
// submission with a key then loads only the records that it may replace, and not the whole queue.
// Pure. Other nodes cannot invalidate it: a record keeps its key, and new ones have higher numbers.
//
//   cache.narrow(wanted, {"power"});
//   cache.update(loaded_client, now_ms);  // before the transitions
#pragma once

#include <map>
#include <set>

#include "broker/commands/store.hpp"

namespace dunlin::command {

class key_cache {
 public:
  // `s` selects the client's open records. Afterwards it omits known ones that have other keys.
  void narrow(selection& s, const std::set<std::string>& keys) const;
  void update(const client_state& loaded, int64_t now_ms);
  // Not between the two calls above: update() would take a narrowed load for the whole queue.
  void forget_unused_since(int64_t time_ms);

 private:
  struct keyed_record {
    int64_t number;
    uint64_t key_hash;
    std::string id;
  };
  struct known_queue {
    std::vector<keyed_record> records;  // some may have ended
    int64_t last_number = 0;            // that it has seen
    int64_t used_ms = 0;
  };

  std::map<std::string, known_queue> queues_;  // by client
  size_t records_ = 0;
};

}  // namespace dunlin::command
