// The rule by which other_nodes lets a starting node become ready: only by joining the nodes that
// serve, or when no seed says otherwise. The node asks twice: with the probe before it writes to
// its database, and then in the handshakes. Nothing here makes a ready node unready.
#include <absl/strings/str_cat.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <utility>

#include "broker/peers/other_nodes.hpp"
#include "broker/peers/too_old.hpp"
#include "cluster/cluster_label.hpp"

namespace dunlin {
namespace {

// Empty if the response to GET /api/v1/node has none.
std::string version_in(const proto::ApiAnswer& a) {
  google::protobuf::Struct object;
  if (!google::protobuf::util::JsonStringToMessage(a.body(), &object).ok()) return {};
  const auto found = object.fields().find("version");
  return found == object.fields().end() ? std::string() : found->second.string_value();
}

}  // namespace

void other_nodes::watch_seeds() {
  first().post([this] { probe_.watch(); });
}

void other_nodes::ask_about_database(found_database found, database_verdict done) {
  first().post([this, found = std::move(found), done = std::move(done)] {
    early_stage_ =
        found.awaits_restore ? proto::Hello::AWAITS_RESTORE : proto::Hello::EMPTY_DATABASE;
    self_.cluster = cluster::label_with_database(options_.config.name(), "empty");
    found_database_empty_ |= found.id.empty() && !found.awaits_restore;
    if (found.is_first_reading) roster_ = {};  // the database may have been replaced meanwhile
    roster_.read(found.nodes, now_ms());
    if (found.is_first_reading) probe_.begin();
    done(probe_.decide(found.id));
  });
}

// A seed that waits for a restore may have a wrong URL. So it holds up only a node that has also
// found its database empty, and has overlooked that seed at first.
void other_nodes::note_early_stage(const std::string& address, const proto::Hello& theirs,
                                   bool is_seed) {
  refusals_.erase(address);
  if (found_database_empty_ && theirs.stage() == proto::Hello::AWAITS_RESTORE &&
      cluster::has_name_and_database(theirs.cluster(), options_.config.name()))
    refusals_[address] = {now_ms() + find_every_ms,
                          absl::StrCat("it ", seed_probe::awaits_restore_text), outweighed::never};
  else if (is_seed)
    absent_.insert(address);
}

// `theirs` is empty if the node has said nothing that this one can read. It may then serve.
void other_nodes::note_refusal(const std::string& address, const proto::Hello& theirs,
                               std::string why) {
  constexpr uint64_t again_ms = 30'000, again_while_starting_ms = 5'000;
  const std::string &name = options_.config.name(), &label = theirs.cluster();
  const bool is_mute = !theirs.has_node(), serves = theirs.stage() == proto::Hello::JOINED;
  const bool has_this_name =
      cluster::has_name_and_database(label, name) || (database_ && label == name);
  refusal r{now_ms() + again_ms, std::move(why)};
  if ((database_ || has_this_name) && !is_ready()) r.until_ms = now_ms() + again_while_starting_ms;
  if (is_mute) r.until_ms = now_ms() + find_every_ms;
  if (is_mute && !is_ready()) {
    // It may be a hung node that has registered a name. The next question then recognizes it.
    for (const std::string& registered : roster_.addresses())
      options_.resolve(registered, [this, registered](const std::vector<std::string>& numeric) {
        roster_.resolve(registered, numeric);
      });
  }
  if (database_ && (serves || is_mute)) r.by = outweighed::by_serving_node;
  if (serves && has_this_name) r.by = outweighed::never;
  refusals_[address] = std::move(r);
}

// A node of 0.9 or earlier omits Hello.version, so its API is asked. With a database, a node older
// than 0.9 is normally refused before it links, because it omits Hello.process too.
void other_nodes::learn_version(const std::string& name, const std::string& in_hello) {
  if (!in_hello.empty()) return note_version(name, in_hello);
  others_[name].awaits_version = true;
  proto::ApiCall question;
  question.set_method("GET");
  question.set_path("/api/v1/node");
  call(name, std::move(question), [this, name](const proto::ApiAnswer& a) {
    if (!a.has_status()) return;  // the connection has ended, and the next one asks again
    first().post([this, name, told = version_in(a)] {
      note_version(name, told);
      update_ready();
    });
  });
}

void other_nodes::note_version(const std::string& name, const std::string& told) {
  entry& e = others_[name];
  const bool is_too_old = told.starts_with("0.") && !told.starts_with("0.9.");
  if (is_too_old && !e.is_too_old) log_too_old(name);
  e.is_too_old = is_too_old;
  e.awaits_version = false;
}

std::string other_nodes::refusal_hint() const {
  for (const auto& [name, other] : others_)
    if (other.may_be_alive && other.is_too_old)
      return absl::StrCat("node ", name, " ", too_old_text);
  const bool joins_serving_node = std::ranges::any_of(
      others_, [](const auto& o) { return o.second.may_be_alive && o.second.serves; });
  for (const auto& [address, r] : refusals_) {
    if (r.why.empty() || (r.by == outweighed::by_any_node && company_) ||
        (r.by == outweighed::by_serving_node && joins_serving_node))
      continue;
    return absl::StrCat("the other nodes refuse this one: the handshake with ", address,
                        " failed: ", r.why, "; see `dunlin cluster status`");
  }
  return {};
}

}  // namespace dunlin
