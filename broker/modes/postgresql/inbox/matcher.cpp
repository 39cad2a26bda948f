#include "broker/modes/postgresql/inbox/matcher.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/routing/node_context.hpp"

namespace dunlin::inbox {

size_t matcher::lookup_of(std::string_view text, bool is_client) {
  const key id = postgresql::key_of(text);
  const auto [at, is_new] = index_.try_emplace(std::pair(id, is_client), lookups_.size());
  if (is_new) {
    open_.push_back(lookups_.size());
    lookups_.push_back({id, is_client});
  }
  return at->second;
}

subscribers_ptr matcher::add(std::string_view topic, const core::route_table& routes) {
  if (const auto known = topics_.find(topic); known != topics_.end()) return known->second.result;
  topic_match m{.result = std::make_shared<std::vector<subscriber>>()};
  if (const std::string_view client = node_context::p2p_target(topic); !client.empty())
    m.lookups.push_back(lookup_of(client, true));
  else
    for (const std::string& filter : routes.candidates(topic))
      m.lookups.push_back(lookup_of(filter, false));
  return topics_.emplace(topic, std::move(m)).first->second.result;
}

std::optional<match_request> matcher::next_request() {
  if (open_.empty()) return std::nullopt;
  const bool is_first = page_ == 0;
  page_ = is_first ? first_page : later_page;
  const size_t count = is_first ? open_.size() : std::min(open_.size(), later_filters_max);
  asked_.assign(open_.end() - static_cast<std::ptrdiff_t>(count), open_.end());
  open_.resize(open_.size() - count);
  std::ranges::partition(asked_, [this](size_t i) { return !lookups_[i].is_client; });
  match_request r{.page = page_};
  for (const size_t i : asked_) {
    const lookup& l = lookups_[i];
    if (l.is_client)
      r.clients.push_back(l.id);
    else
      r.filters.emplace_back(l.id, l.found.empty() ? key{} : l.found.back().id);
  }
  return r;
}

void matcher::take(match_result result) {
  for (size_t i = 0; i < asked_.size(); ++i) {
    if (result[i].size() >= page_) open_.push_back(asked_[i]);
    std::ranges::move(result[i], std::back_inserter(lookups_[asked_[i]].found));
  }
}

void matcher::finish() {
  for (auto& [topic, m] : topics_) {
    for (const size_t i : m.lookups)
      m.result->insert(m.result->end(), lookups_[i].found.begin(), lookups_[i].found.end());
    if (m.lookups.size() > 1) std::ranges::stable_sort(*m.result, {}, &subscriber::id);
  }
}

}  // namespace dunlin::inbox
