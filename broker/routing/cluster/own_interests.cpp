#include "broker/routing/cluster/own_interests.hpp"

#include "base/stable_hash.hpp"

namespace dunlin {

namespace {

constexpr int page_keys = 8192;
constexpr size_t page_bytes = 64 << 10;  // of texts, or one text more

}  // namespace

void own_interests::add(uint64_t key) {
  if (++keys_[key] > 1) return;
  digest_.add(key);
  touched_keys_.insert(key);
}

void own_interests::remove(uint64_t key) {
  const auto it = keys_.find(key);
  if (it == keys_.end() || --it->second > 0) return;
  keys_.erase(it);
  digest_.remove(key);
  touched_keys_.insert(key);
}

void own_interests::add_text(std::string_view text) {
  if (++texts_[std::string(text)] > 1) return;
  digest_.add(stable_hash(text));
  touched_texts_.emplace(text);
}

void own_interests::remove_text(std::string_view text) {
  const auto it = texts_.find(std::string(text));
  if (it == texts_.end() || --it->second > 0) return;
  texts_.erase(it);
  digest_.remove(stable_hash(text));
  touched_texts_.emplace(text);
}

void own_interests::take_changes(proto::Interests& i) {
  for (auto key = touched_keys_.begin();
       key != touched_keys_.end() && i.added_size() + i.removed_size() < page_keys;) {
    keys_.contains(*key) ? i.add_added(*key) : i.add_removed(*key);
    touched_keys_.erase(key++);
  }
  size_t bytes = 0;
  for (auto text = touched_texts_.begin(); text != touched_texts_.end() && bytes < page_bytes;) {
    bytes += text->size();
    texts_.contains(*text) ? i.add_added_text(*text) : i.add_removed_text(*text);
    touched_texts_.erase(text++);
  }
  if (!changed()) forget_changes();  // gives the memory of a large burst back
}

void own_interests::forget_changes() {
  touched_keys_.clear();
  touched_texts_.clear();
}

bool own_interests::add_page(position& at, proto::Interests& i) const {
  static constexpr const char* after_all_texts = "\xff";  // which is no UTF-8
  auto key = keys_.lower_bound(at.key);
  for (; key != keys_.end() && i.added_size() < page_keys; ++key) i.add_added(key->first);
  auto text = texts_.lower_bound(at.text);
  for (size_t bytes = 0; text != texts_.end() && bytes < page_bytes; ++text) {
    bytes += text->first.size();
    i.add_added_text(text->first);
  }
  if (key == keys_.end() && text == texts_.end()) return false;
  at.key = key == keys_.end() ? ~0ull : key->first;
  at.text = text == texts_.end() ? after_all_texts : text->first;
  return true;
}

}  // namespace dunlin
