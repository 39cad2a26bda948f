#include "broker/modes/postgresql/inbox/writer/matcher.hpp"

#include <algorithm>
#include <utility>

#include "broker/routing/node_context.hpp"

namespace dunlin::inbox {

matcher::lookup_ptr matcher::lookup_of(std::string_view text, bool is_client) {
  const key id = postgresql::key_of(text);
  lookup_ptr& l = index_[std::pair(id, is_client)];
  if (!l)
    l = asked_.emplace_back(std::make_shared<lookup>(
        lookup{.id = id, .is_client = is_client, .text = std::string(text)}));
  return l;
}

std::shared_ptr<const receivers> matcher::add(std::string_view topic,
                                              const core::route_table& routes) {
  if (const auto known = topics_.find(topic); known != topics_.end()) return known->second;
  auto to = std::make_shared<receivers>();
  if (const std::string_view client = node_context::p2p_target(topic); !client.empty())
    to->lookups.push_back(lookup_of(client, true));
  else
    for (const std::string& filter : routes.candidates(topic))
      to->lookups.push_back(lookup_of(filter, false));
  return topics_.emplace(topic, std::move(to)).first->second;
}

match_request matcher::first_pages() {
  topics_.clear();
  index_.clear();
  std::ranges::partition(asked_, [](const lookup_ptr& l) { return !l->is_client; });
  return request(first_page);
}

match_request matcher::later_pages() {
  absl::erase_if(long_lists_, [](const auto& i) { return i.second.expired(); });
  for (; !open_.empty() && asked_.size() < later_filters_max; open_.pop_front())
    asked_.push_back(std::move(open_.front()));
  return request(later_page);
}

match_request matcher::request(size_t page) {
  page_ = page;
  match_request r{.page = page};
  for (const lookup_ptr& l : asked_) {
    if (l->is_client)
      r.clients.push_back(l->id);
    else
      r.filters.emplace_back(l->id, l->found ? l->found->all().back().id : key{});
  }
  return r;
}

void matcher::take(match_result result) {
  for (size_t i = 0; i < asked_.size(); ++i) {
    lookup& l = *asked_[i];
    l.is_complete = result[i].size() < page_;
    if (!result[i].empty()) {
      if (!l.found) l.found = std::make_shared<subscriber_list>();
      l.found->add(std::move(result[i]));
    }
    // A list that has begun is completed first, so that few are in memory without being of use.
    if (page_ == later_page)
      l.is_complete ? share(l) : open_.push_front(asked_[i]);
    else if (!l.is_complete)
      open_.push_back(asked_[i]);
  }
  asked_.clear();
}

// Each batch has to read its lists anew, but an unchanged one is kept only once.
void matcher::share(lookup& l) {
  std::weak_ptr<subscriber_list>& latest = long_lists_[l.id];
  if (auto list = latest.lock(); list && *list == *l.found)
    l.found = std::move(list);
  else
    latest = l.found;
}

}  // namespace dunlin::inbox
