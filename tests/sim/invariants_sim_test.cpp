// Release builds abort when an implementation of session ownership breaks an invariant.
#include "broker/session/ownership/registry.hpp"
#include "broker/session/ownership/wills.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

class InvariantDeathTest : public SimTest {};

session& connect_with_will(world& w, const std::string& client_id) {
  connect_options o;
  o.will.emplace().topic = "will";
  w.connect(w.make_client(client_id), o);
  auto* r = caf::actor_cast<caf::abstract_actor*>(w.dir().registry_for(client_id));
  return *session_of(static_cast<registry*>(r)->find(client_id)->who);
}

TEST_F(InvariantDeathTest, ASessionHasOneConnection) {
  world& w = start();
  session& s = connect_with_will(w, "a");
  const net::connection_ptr second(connect_with_will(w, "b").connection());
  const auto attach_with_same_epoch = [&] {
    caf::anon_send(
        caf::actor_cast<session_actor>(&s),
        attach_connection{second, std::make_shared<connect_request>(), true, s.connects().epoch()});
    w.run();
  };
  EXPECT_DEATH(attach_with_same_epoch(), "invariant violated: !connection_");
}

TEST_F(InvariantDeathTest, AWillIsPublishedOnce) {
  world& w = start();
  session& s = connect_with_will(w, "a");
  publish_will(s);
  w.run();
  EXPECT_DEATH(publish_will(s), "invariant violated: .*has_will");
}

}  // namespace
}  // namespace dunlin::sim
