#include "broker/routing/control_character_report.hpp"

#include <string>
#include <tuple>
#include <utility>

#include "base/log.hpp"
#include "base/recent_troubles.hpp"
#include "base/stable_hash.hpp"
#include "broker/mqtt/control_characters.hpp"

namespace dunlin {

void report_control_character(net::reactor& home, const core::publisher& from, char32_t c,
                              character_place place) {
  home.count().control_characters[place].add();
  const std::tuple now{stable_hash(from.client_id.view()), place, home.now_ms() / 1000};
  thread_local std::remove_const_t<decltype(now)> last;
  if (std::exchange(last, now) == now) return;

  const bool in_topic = place == character_place::topic;
  const std::string name = mqtt::character_name(c);
  log::warn("control_character", {{"client_id", from.client_id.view()},
                                  {"character", name},
                                  {"in", in_topic ? "topic" : "property"}});
  const std::string who = from.client_id.empty() ? "a backend or another node"
                                                 : "client " + std::string(from.client_id.view());
  note_trouble(
      {"messages", who + " published " + name + (in_topic ? " in a topic" : " in a property"),
       std::string("MQTT receivers do not get that ") + (in_topic ? "message" : "property") +
           ", because it would disconnect many; correct the publisher"});
}

}  // namespace dunlin
