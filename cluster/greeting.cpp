#include "cluster/greeting.hpp"

#include <utility>

#include "base/log.hpp"
#include "cluster/frame.hpp"
#include "cluster/proof.hpp"

namespace dunlin::cluster {
namespace {

constexpr uint64_t patience_ms = 5000;
// The largest Hello that the listening side accepts: anybody may call. The Hello that goes back may
// be larger, since it may list all nodes.
constexpr size_t caller_bytes_max = 16 << 10;

// A node with `listen: "0.0.0.0:7946"` knows only its port. This node takes the host from the
// connection.
void complete_address(proto::Member& m, const std::string& seen) {
  if (m.address().starts_with(':')) m.set_address(seen.substr(0, seen.rfind(':')) + m.address());
}

// Deletes itself when the greeting is over.
class greeting final : public net::consumer {
 public:
  greeting(const identity& self, net::connection_ptr c, prover role, proto::Hello ours,
           greeted done, std::string wanted, bool only_reads = false)
      : self_(self),
        connection_(std::move(c)),
        role_(role),
        ours_(std::move(ours)),
        done_(std::move(done)),
        wanted_(std::move(wanted)),
        only_reads_(only_reads) {
    net::reactor& r = connection_->reactor();
    r.timers().set(timer_, r.now_ms() + patience_ms);
    connection_->set_consumer(this);
    introduce_self(ours_);
    if (role_ == prover::listening) {
      challenge_ = ours_;
      say(challenge_);
    }
    connection_->start_reading();
  }

  size_t consume(std::string_view bytes) override {
    const auto f =
        first_frame(bytes, role_ == prover::listening ? caller_bytes_max : hello_bytes_max);
    if (f.size == 0 && !f.damaged) return 0;
    proto::Hello h;
    if (f.damaged || !h.ParseFromArray(f.header.data(), static_cast<int>(f.header.size()))) {
      refuse(h, "it does not speak the cluster protocol");
      return bytes.size();
    }
    const size_t used = f.size;
    on(h);
    return used;
  }
  void on_closed() override {
    if (role_ == prover::dialling)
      log::debug("node_closed_connection", {{"address", connection_->peer()}});
    fail({});
  }
  void on_drained() override {}

 private:
  void time_out() {
    log::debug("node_silent", {{"address", connection_->peer()}});
    fail({});
  }
  void introduce_self(proto::Hello& h) const {
    h.set_protocol(protocol);
    h.set_cluster(self_.cluster);
    *h.mutable_node() = self_.node;
    h.set_nonce(new_nonce());
    if (!self_.process.empty()) h.set_process(self_.process);
  }

  void on(proto::Hello& h) {
    complete_address(*h.mutable_node(), connection_->peer());
    if (only_reads_ || (role_ == prover::dialling && is_early(h))) return fail(h);
    if (h.has_refusal()) {
      log::error(
          "refused_by_node",
          {{"node", h.node().name()}, {"address", connection_->peer()}, {"why", h.refusal()}});
      if (!common_secret(h)) {  // the members of a refusal can end this process
        h.clear_members();
        h.clear_later_has_ended();
      }
      if (challenge_.has_cluster()) h.set_cluster(challenge_.cluster());
      if (challenge_.has_stage()) h.set_stage(challenge_.stage());
      return fail(h);
    }
    if (const std::string why = fault_of(h); !why.empty()) return refuse(h, why);
    if (role_ == prover::dialling && !challenge_.has_node()) {
      if (!wanted_.empty() && h.node().name() != wanted_) return fail(h);
      challenge_ = h;
      std::string proofs = make_proof(self_.secret, role_, challenge_, ours_);
      if (const auto& second = self_.accepted_secret)
        proofs += make_proof(*second, role_, challenge_, ours_);
      ours_.set_proof(proofs);
      return say(ours_);
    }
    const std::string* const secret = common_secret(h);
    if (!secret) return refuse(h, "it has another cluster.secret");
    if (role_ == prover::listening) ours_.set_proof(make_proof(*secret, role_, challenge_, h));
    succeed(h);
  }

  // The secret of this node that the other one has proved to know, or null.
  const std::string* common_secret(const proto::Hello& h) const {
    const proto::Hello& answer = role_ == prover::dialling ? ours_ : h;
    const prover other = role_ == prover::dialling ? prover::listening : prover::dialling;
    const std::string* const second = self_.accepted_secret ? &*self_.accepted_secret : nullptr;
    for (const std::string* secret : {&self_.secret, second})
      if (secret && is_proof(h.proof(), *secret, other, challenge_, answer)) return secret;
    return nullptr;
  }

  std::string fault_of(const proto::Hello& h) const {
    if (h.protocol() != protocol)
      return "its protocol has version " + std::to_string(h.protocol()) + ", this node's has " +
             std::to_string(protocol);
    if (h.cluster() != self_.cluster)
      return "it belongs to the cluster \"" + h.cluster() + "\", this node to \"" + self_.cluster +
             '"';
    return {};
  }

  void say(const proto::Hello& h) {
    append_frame(h, {}, connection_->out());
    connection_->changed();
  }

  void refuse(const proto::Hello& h, const std::string& why) {
    log::error("node_refused",
               {{"node", h.node().name()}, {"address", connection_->peer()}, {"why", why}});
    proto::Hello answer;
    answer.set_refusal(why);
    *answer.mutable_node() = self_.node;
    say(answer);
    answer.set_cluster(h.cluster());
    if (h.has_stage()) answer.set_stage(h.stage());
    fail(answer);
  }

  void fail(const proto::Hello& h) {
    connection_->close();
    const auto done = std::move(done_);
    delete this;
    done(nullptr, h, {});
  }
  void succeed(const proto::Hello& h) {
    connection_->pause_reading();
    connection_->set_consumer(nullptr);
    const auto done = std::move(done_);
    auto connection = std::move(connection_);
    auto ours = std::move(ours_);
    delete this;
    done(std::move(connection), h, std::move(ours));
  }

  const identity& self_;
  net::connection_ptr connection_;
  const prover role_;
  proto::Hello ours_, challenge_;
  greeted done_;
  const std::string wanted_;
  const bool only_reads_;
  net::member_timer<&greeting::time_out> timer_{*this};
};

}  // namespace

void greet_caller(const identity& self, net::connection_ptr c, proto::Hello ours, greeted done) {
  new greeting(self, std::move(c), prover::listening, std::move(ours), std::move(done), {});
}

void greet_called(const identity& self, net::connection_ptr c, proto::Hello ours, greeted done,
                  const std::string& wanted) {
  new greeting(self, std::move(c), prover::dialling, std::move(ours), std::move(done), wanted);
}

void read_challenge(const identity& self, net::connection_ptr c, greeted done) {
  new greeting(self, std::move(c), prover::dialling, {}, std::move(done), {}, /*only_reads=*/true);
}

}  // namespace dunlin::cluster
