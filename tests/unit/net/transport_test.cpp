// Two connections of real sockets talk with each other on a reactor that the test runs by hand.
#include "net/transport.hpp"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <caf/all.hpp>

#include <chrono>
#include <csignal>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "net/certificate_watcher.hpp"
#include "tests/fakes/authority.hpp"
#include "tests/fakes/log_lines.hpp"

namespace dunlin::net {
namespace {

class Transport : public testing::Test {
 protected:
  struct sink final : consumer {
    size_t consume(std::string_view bytes) override {
      got += bytes;
      return bytes.size();
    }
    void on_closed() override { closed = true; }
    void on_drained() override {}
    std::string got;
    bool closed = false;
  };
  struct end {
    connection_ptr c;
    sink in;
    void start(connection_ptr connection) {
      c = std::move(connection);
      in.closed = false;
      c->set_consumer(&in);
      c->start_reading();
    }
    void say(std::string_view bytes) {
      c->out() += bytes;
      c->changed();
    }
  };

  // `a` dials `b`.
  void connect(transport& of_a, transport& of_b) {
    int fds[2];
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    r_->post([&, a = fds[0], b = fds[1]] {
      a_.start(of_a.connect(*r_, a, "a", side::client));
      b_.start(of_b.connect(*r_, b, "b"));
    });
    settle();
  }
  // A turn that does nothing but write counts as idle, although it gives the other end work.
  void settle() {
    for (int i = 0; i < 10; ++i) r_->run_until_idle();
  }
  void TearDown() override {
    for (auto* e : {&a_, &b_})
      if (e->c) e->c->close();
    settle();
  }

  caf::actor_system_config config_;
  caf::actor_system system_{config_};
  // On the heap: the stack that the address sanitizer makes of its own is not aligned for it.
  std::unique_ptr<reactor> r_ = std::make_unique<reactor>(system_, 0, [] { return uint64_t{1}; });
  end a_, b_;
  std::vector<tls_fault> wrong_;
};

TEST_F(Transport, ConnectionsBetweenNodesDoNotCountAsClients) {
  const auto clients = transport::make("internet", {}, wrong_);
  transport_options o;
  o.peers = true;
  const auto nodes = transport::make("cluster", o, wrong_);
  connect(*clients, *nodes);
  a_.say("12345");
  settle();
  b_.say("123");
  settle();
  auto& n = r_->count();
  EXPECT_EQ(a_.in.got + b_.in.got, "12312345");
  EXPECT_EQ(n.connections.value(), 1u);
  EXPECT_EQ(n.connections_total.value(), 1u);
  EXPECT_EQ(n.bytes_sent.value(), 5u);
  EXPECT_EQ(n.bytes_received.value(), 3u);
  EXPECT_EQ(n.peer_connections.value(), 1u);
  EXPECT_EQ(n.peer_bytes_sent.value(), 3u);
  EXPECT_EQ(n.peer_bytes_received.value(), 5u);
  b_.c->close();
  EXPECT_EQ(n.peer_connections.value(), 0u);
  EXPECT_EQ(n.connections.value(), 1u);
}

class TransportOfNodes : public Transport {
 protected:
  TransportOfNodes() {
    std::signal(SIGPIPE, SIG_IGN);  // as the node does: OpenSSL writes without MSG_NOSIGNAL
  }
  transport_ptr node(const fakes::authority::files& own, const fakes::authority& ca) {
    transport_options o;
    o.kind = transport_kind::tls;
    o.peers = true;
    o.tls = tls_options{};
    o.tls->certificate = own.certificate;
    o.tls->key = own.key;
    o.tls->ca = ca.file;
    o.tls->client = tls_options::client_certificate::required;
    const auto t = transport::make("cluster", o, wrong_);
    for (const auto& w : wrong_) ADD_FAILURE() << to_line(w);
    return t;
  }
  // `a` dials and says something. Returns what is logged.
  std::string try_to_connect(transport& of_a, transport& of_b) {
    fakes::log_lines logged;
    connect(of_a, of_b);
    a_.say("hello");
    settle();
    return logged.end();
  }
  void expect_refused() {
    EXPECT_EQ(a_.in.got + b_.in.got, "");
    EXPECT_TRUE(a_.in.closed);
    EXPECT_TRUE(b_.in.closed);
  }

  const fakes::authority ca_{"nodes-ca"}, other_ca_{"other-ca"};
  const transport_ptr good_ = node(ca_.issue("n1"), ca_);
};

TEST_F(TransportOfNodes, ADiallingNodeAndAnAcceptingOneTalkOverTls) {
  const auto other = node(ca_.issue("n2"), ca_);
  connect(*good_, *other);
  const std::string much(300'000, 'm');
  a_.say(much);
  b_.say("from b");
  settle();
  EXPECT_TRUE(b_.in.got == much) << b_.in.got.size();
  EXPECT_EQ(a_.in.got, "from b");
  EXPECT_EQ(a_.c->tls().tls_version(), "TLSv1.3");
  a_.c->close();
  settle();
  EXPECT_TRUE(b_.in.closed);
}

TEST_F(TransportOfNodes, BothSidesRefuseTheCertificateOfAnotherAuthority) {
  // The stranger trusts the node, so that only the node can refuse.
  const auto stranger = node(other_ca_.issue("stranger"), ca_);
  const std::string accepting = try_to_connect(*stranger, *good_);
  expect_refused();
  EXPECT_NE(accepting.find("tls_handshake_failed listener=cluster address=b reason=certificate"),
            std::string::npos)
      << accepting;
  EXPECT_NE(accepting.find("unable to get local issuer certificate"), std::string::npos);
  EXPECT_NE(accepting.find("address=a reason=refused"), std::string::npos)
      << "the dialling side knows too: " << accepting;

  const std::string dialling = try_to_connect(*good_, *stranger);
  expect_refused();
  EXPECT_NE(dialling.find("address=a reason=certificate"), std::string::npos) << dialling;
  EXPECT_NE(dialling.find("address=b reason=refused"), std::string::npos) << dialling;
}

TEST_F(TransportOfNodes, BothSidesRefuseAnExpiredCertificate) {
  const auto expired = node(ca_.issue("expired", -60), ca_);
  const std::string accepting = try_to_connect(*expired, *good_);
  expect_refused();
  EXPECT_NE(accepting.find("address=b reason=certificate why=\"certificate has expired\""),
            std::string::npos)
      << accepting;
  const std::string dialling = try_to_connect(*good_, *expired);
  expect_refused();
  EXPECT_NE(dialling.find("address=a reason=certificate why=\"certificate has expired\""),
            std::string::npos)
      << dialling;
}

TEST_F(TransportOfNodes, APeerWithoutCertificateIsRefused) {
  // No transport dials without a certificate, so this is a client of its own.
  int fds[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
  r_->post([&] { b_.start(good_->connect(*r_, fds[0], "b")); });
  const ssl_ctx_ptr context(SSL_CTX_new(TLS_client_method()));
  SSL* client = SSL_new(context.get());
  SSL_set_fd(client, fds[1]);
  fakes::log_lines lines;
  for (int i = 0; i < 10 && SSL_connect(client) != 1; ++i) settle();
  settle();
  const std::string logged = lines.end();
  SSL_free(client);
  ::close(fds[1]);
  EXPECT_TRUE(b_.in.closed);
  EXPECT_NE(logged.find("reason=certificate why=\"peer did not return a certificate\""),
            std::string::npos)
      << logged;
}

TEST_F(TransportOfNodes, BothSidesUseReloadedCertificates) {
  const auto own = ca_.issue("renewed", -60);
  const auto renewed = node(own, ca_);
  try_to_connect(*renewed, *good_);
  expect_refused();
  ca_.issue("renewed");
  ASSERT_TRUE(reload_certificates(*renewed, wrong_));
  EXPECT_EQ(try_to_connect(*renewed, *good_), "");
  EXPECT_EQ(b_.in.got, "hello");
  b_.in.got.clear();
  EXPECT_EQ(try_to_connect(*good_, *renewed), "");
  EXPECT_EQ(b_.in.got, "hello");
}

// The handshake of a client over TLS, computed by a thread that the test can hold.
class TransportWithPool : public Transport {
 protected:
  TransportWithPool() {
    std::signal(SIGPIPE, SIG_IGN);
    const auto own = ca_.issue("pool-server");
    transport_options o;
    o.kind = transport_kind::tls;
    o.tls = tls_options{};
    o.tls->certificate = own.certificate;
    o.tls->key = own.key;
    o.tls->ca = ca_.file;
    o.tls->client = tls_options::client_certificate::required;
    dials_ = transport::make("dials", o, wrong_);
    accepts_ = transport::make("accepts", o, wrong_);
    accepts_->use({.pool = &pool_,
                   .may_connect = {},
                   .handshake_failed = [this](std::string_view peer) { failed_ += peer; }});
    pool_.start(1);
    hold_.lock();
    pool_.run(
        *r_, [this] { const std::lock_guard wait(hold_); }, [] {});
  }
  ~TransportWithPool() override { pool_.stop(); }
  template <class Holds>
  void settle_until(Holds holds) {  // the other thread takes its time
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!holds() && std::chrono::steady_clock::now() < end) settle();
    EXPECT_TRUE(holds());
  }

  const fakes::authority ca_{"pool-ca"};
  transport_ptr dials_, accepts_;
  work_pool pool_;
  std::mutex hold_;
  std::string failed_;
};

TEST_F(TransportWithPool, TheReactorDoesNotComputeTheHandshake) {
  connect(*dials_, *accepts_);
  a_.say("hello");
  settle();
  EXPECT_EQ(b_.in.got, "") << "the only thread of the pool is held";
  hold_.unlock();
  settle_until([&] { return b_.in.got == "hello"; });
  b_.say("welcome");
  settle_until([&] { return a_.in.got == "welcome"; });
  EXPECT_EQ(b_.c->tls().tls_version(), "TLSv1.3");
}

TEST_F(TransportWithPool, AConnectionMayEndWhileItsHandshakeIsComputed) {
  connect(*dials_, *accepts_);
  b_.c->close();
  settle();
  EXPECT_FALSE(a_.in.closed) << "the socket belongs to the thread now";
  hold_.unlock();
  settle_until([&] { return a_.in.closed; });
}

TEST_F(TransportWithPool, AFailedHandshakeIsTold) {
  hold_.unlock();
  const auto plain = transport::make("plain", {}, wrong_);
  connect(*plain, *accepts_);
  a_.say("\x10\x0c this is no TLS");
  settle_until([&] { return b_.in.closed; });
  EXPECT_EQ(failed_, "b");
}

}  // namespace
}  // namespace dunlin::net
