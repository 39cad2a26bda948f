#include "broker/guard/ban_list.hpp"

namespace dunlin::guard {
namespace {

// Debian's Abseil has a string_view of its own.
absl::string_view key(std::string_view s) { return {s.data(), s.size()}; }

template <class Map>
size_t erase_where(Map& m, const std::function<bool(const ban&)>& which) {
  size_t n = 0;
  for (auto it = m.begin(); it != m.end();) {
    if (which(it->second)) {
      m.erase(it++);
      ++n;
    } else {
      ++it;
    }
  }
  return n;
}

}  // namespace

std::optional<std::string> ban_list::normal_value(ban_kind k, std::string_view value) {
  if (value.empty()) return {};
  if (k != ban_kind::address) return std::string(value);
  const auto n = parse_network(value);
  if (!n) return {};
  return to_string(*n);
}

std::string ban_list::place_of(const ban& b) {
  return std::to_string(static_cast<int>(b.kind)) + '/' + b.value;
}

void ban_list::add(ban b) {
  if (b.kind != ban_kind::address) {
    places_.insert(place_of(b));
    std::string name = b.value;
    texts(b.kind).insert_or_assign(std::move(name), std::move(b));
  } else if (const auto n = parse_network(b.value)) {
    b.value = to_string(*n);
    places_.insert(place_of(b));
    networks_[n->bits].insert_or_assign(n->base, std::move(b));
  }
}

bool ban_list::remove(ban_kind k, std::string_view value) {
  if (const ban* b = get(k, value)) places_.erase(place_of(*b));
  if (k != ban_kind::address) return texts(k).erase(key(value)) > 0;
  const auto n = parse_network(value);
  if (!n) return false;
  auto it = networks_.find(n->bits);
  if (it == networks_.end() || it->second.erase(n->base) == 0) return false;
  if (it->second.empty()) networks_.erase(it);
  return true;
}

const ban* ban_list::get(ban_kind k, std::string_view value) const {
  if (k != ban_kind::address) {
    auto it = texts(k).find(key(value));
    return it == texts(k).end() ? nullptr : &it->second;
  }
  const auto n = parse_network(value);
  if (!n) return nullptr;
  auto of = networks_.find(n->bits);
  if (of == networks_.end()) return nullptr;
  auto it = of->second.find(n->base);
  return it == of->second.end() ? nullptr : &it->second;
}

const ban* ban_list::find_address(const ip& a, int64_t now_ms) const {
  for (const auto& [bits, of] : networks_) {
    auto it = of.find(masked(a, bits));
    if (it != of.end() && !it->second.over(now_ms)) return &it->second;
  }
  return nullptr;
}

const ban* ban_list::find(const who& w, int64_t now_ms) const {
  if (w.address && !networks_.empty())
    if (const ban* b = find_address(*w.address, now_ms)) return b;
  if (!clients_.empty())
    if (auto it = clients_.find(key(w.client_id)); it != clients_.end() && !it->second.over(now_ms))
      return &it->second;
  if (!users_.empty() && !w.user_name.empty())
    if (auto it = users_.find(key(w.user_name)); it != users_.end() && !it->second.over(now_ms))
      return &it->second;
  return nullptr;
}

size_t ban_list::remove_if(const std::function<bool(const ban&)>& which) {
  const auto goes = [&](const ban& b) {
    if (!which(b)) return false;
    places_.erase(place_of(b));
    return true;
  };
  size_t n = erase_where(clients_, goes) + erase_where(users_, goes);
  for (auto it = networks_.begin(); it != networks_.end();) {
    n += erase_where(it->second, goes);
    it = it->second.empty() ? networks_.erase(it) : std::next(it);
  }
  return n;
}

size_t ban_list::remove_expired(int64_t now_ms) {
  return remove_if([now_ms](const ban& b) { return b.over(now_ms); });
}

void ban_list::visit_from(const std::string& place,
                          const std::function<bool(const ban&)>& visit) const {
  for (auto at = places_.lower_bound(place); at != places_.end(); ++at) {
    const auto kind = static_cast<ban_kind>(at->front() - '0');
    if (!visit(*get(kind, std::string_view(*at).substr(2)))) return;
  }
}

std::vector<ban> ban_list::all() const {
  std::vector<ban> out;
  out.reserve(size());
  visit_from("", [&out](const ban& b) {
    out.push_back(b);
    return true;
  });
  return out;
}

}  // namespace dunlin::guard
