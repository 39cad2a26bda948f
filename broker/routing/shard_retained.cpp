// Retained messages for new subscriptions, a bounded piece of work in each turn of the reactor.
//
// A page goes out as one `deliver`. The session answers with more_retained when it has room for the
// next one. So a client that reads gets every retained message, one page for each shard waits in
// memory, and other clients' messages pass in between.
#include <algorithm>

#include "broker/mqtt/control_characters.hpp"
#include "broker/routing/shard.hpp"

namespace dunlin {

namespace {

constexpr size_t retained_page_messages = retained_part_page::messages_max;
constexpr size_t retained_page_bytes = retained_part_page::bytes_max;
constexpr size_t turn_messages = 1024;
constexpr size_t turn_topics = 4096;  // looked at, whether or not they match

// Messages that release 0.8 stored may have control characters in their properties.
mqtt::message_ptr as_sent(const mqtt::message_ptr& kept) {
  const mqtt::message_ptr copy =
      kept->properties().empty() ? mqtt::message_ptr() : mqtt::without_control_properties(*kept);
  return copy ? copy : kept;
}

}  // namespace

// Some sessions still wait for retained messages and get this one as it is published. A session
// that is offline or behind may not get it now, and so gets it again later: twice is better than
// never.
void shard::tell_feeds(const publish_item& item, const core::publisher& from) {
  for (const entry& e : last_.entries) {
    if (e.to->what != destination::kind::session) continue;
    receiver_status* s = static_cast<session_target*>(e.to)->status;
    const bool own = e.options.no_local && from.is_client(s->client_id.view());
    const bool behind = s->flow.load() != core::flow_state::free;
    feeds_.published(s, item.msg, !own && !behind && s->online.load());
  }
}

void shard::feed() {
  size_t messages = turn_messages, topics = turn_topics;
  while (feeds_.runnable() && messages > 0 && topics > 0) {
    core::retained::budget b{std::min(retained_page_messages, messages), retained_page_bytes,
                             topics};
    const size_t asked = b.messages;
    session_target* t = nullptr;
    const auto page =
        feeds_.next(retained_.to_search(), b, home().now_ms(),
                    [&](receiver_status* s, const feed_options& o, const mqtt::message_ptr& m) {
                      if (!t) t = outbox_.find(s);
                      if (!t) return;
                      core::delivery& d = outbox_.add_apart(
                          *t, as_sent(m), std::min(o.qos, m->qos()), true, o.id, asked);
                      d.exempt = d.is_copy = true;
                    });
    messages -= asked - b.messages;
    topics = b.topics > 0 ? b.topics - 1 : 0;
    if (t) outbox_.send_pending(*t, page.number, home().index());
  }
  retained_.count();  // messages that have expired were dropped
  if (feeds_.runnable()) next_page_.ask();
}

void shard::on(const read_retained& r) {
  core::retained::budget b{retained_page_messages, retained_page_bytes, turn_topics};
  retained_part_page page;
  for (const retained_query& q : *r.queries) {
    auto at = retained_.to_search().collect(q.filter, q.from, b, home().now_ms(),
                                            [&](const mqtt::message_ptr& m) {
                                              page.found.push_back({page.next_query, as_sent(m)});
                                            });
    page.next_topic = std::move(at.next);
    if (!at.done) break;
    ++page.next_query;
  }
  retained_.count();  // messages that have expired were dropped
  r.done(std::move(page));
}

void shard::on(const got_late& g) {
  const session_target* to = outbox_.find(g.status);
  const core::retained& kept = retained_.messages();
  if (to && kept.stamp_of(g.msg->topic()) > g.msg->stamp() && !kept.is_last(*g.msg))
    repeat_retained({std::string(g.msg->topic())}, to);
}

void shard::repeat_retained(const std::vector<std::string>& topics, const destination* only) {
  for (const std::string& topic : topics) {
    if (retained_.messages().stamp_of(topic) == 0) continue;  // it has expired
    if (mqtt::find_control_character(topic)) continue;
    const mqtt::message_ptr kept = retained_.messages().find(topic);
    const mqtt::message_ptr again =
        kept ? kept->under(topic)
             : mqtt::message::make({.topic = topic, .payload = {}, .qos = 1, .retain = true});
    again->set_stamp(0);  // or a session that has just moved would know it, and drop it
    index_.match(topic, [&](const entry& e) {
      if (only && e.to != only) return;
      // With No Local it may be the subscriber's own message.
      if (e.to->what != destination::kind::session || e.options.no_local) return;
      outbox_.add(static_cast<session_target&>(*e.to), again, std::min(e.options.qos, again->qos()),
                  e.options.retain_as_published, e.id, 1);
    });
  }
  outbox_.end_batch(nullptr, 0, {});
  outbox_.flush();
}

core::retained::progress shard::collect_retained(
    std::string_view filter, std::string_view from, core::retained::budget& b,
    const std::function<void(const mqtt::message&)>& f) {
  const auto at = retained_.to_search().collect(filter, from, b, home().now_ms(),
                                                [&](const mqtt::message_ptr& m) { f(*m); });
  retained_.count();  // messages that have expired were dropped
  return at;
}

}  // namespace dunlin
