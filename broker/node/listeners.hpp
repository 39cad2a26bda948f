// The listeners of a node: opened together, each replaced by itself by a reload.
//
// A part of the node (node.hpp). Everything but numbers() and reload_certificates() belongs to one
// thread, the node's main one; what polls a socket runs on the first reactor, which the calls wait
// for.
//
//   listeners l(node);  if (auto s = l.open(configured); !s.ok()) ...   l.start();
//   auto faults = l.change(wanted);   // none: these are the listeners now
#pragma once

#include <absl/status/status.h>
#include <absl/status/statusor.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "broker/config/settings/listener_profile.hpp"
#include "broker/node/descriptor_gate.hpp"
#include "broker/operate/metrics/listener_numbers.hpp"
#include "broker/routing/node_context.hpp"
#include "net/certificate_watcher.hpp"
#include "net/tcp.hpp"
#include "net/transport.hpp"

namespace dunlin {

class listeners {
 public:
  explicit listeners(node_context& n) : node_(n) {}

  // Loads certificates and binds; nothing is accepted yet. The error names the key.
  absl::Status open(const std::vector<listener_config>& configured);
  absl::Status start();
  // Takes the connections that are no MQTT clients', each on its reactor; false: it is one. Before
  // start().
  using serve = std::function<bool(const net::connection_ptr&, const listener_ptr&)>;
  void serve_backends(serve f) { serve_backend_ = std::move(f); }
  // The transport of the connections with other nodes. It has no listener here, but its
  // certificates are read again, and told in numbers(), like those of a listener. Before start().
  void add_cluster(net::transport_ptr t) { cluster_ = std::move(t); }
  // Makes these the listeners. One that is as it was goes on untouched; one that is gone, or
  // changed, accepts no more, and its connections go on; one that only changed takes over the
  // socket, so that nobody is turned away. What cannot be opened or loaded is told,
  // "listeners.1.address: ...", and nothing has changed.
  std::vector<std::string> change(const std::vector<listener_config>& wanted);
  void stop();

  // Reads the certificates, keys, CAs and CRLs of every listener, and of the cluster, again. What
  // is wrong stays in use as it was. Any thread.
  struct certificates_report {
    std::vector<std::string> reloaded;  // "listeners.NAME.tls", "cluster.tls"
    std::vector<std::string> wrong;     // "listeners.1.tls.key: ... Hint: ..."
  };
  certificates_report reload_certificates();
  std::vector<metrics::listener_numbers> numbers() const;
  // Any thread: the transports, with the cluster's, and the key of each one's `tls` section.
  std::vector<net::transport_ptr> transports() const;
  std::string tls_key(const net::transport_ptr& t) const;
  std::vector<std::string> addresses() const;  // as bound

 private:
  struct entry {
    listener_config config;
    net::transport_ptr transport;
    int fd = -1;  // until a socket has it
    std::string address;
    std::unique_ptr<net::tcp_listener> socket;
    entry* heir_of = nullptr;  // takes its socket
    bool handed_over = false;
  };
  using entries = std::vector<std::unique_ptr<entry>>;

  absl::Status prepare(entry& e, size_t index);
  static absl::StatusOr<int> bind(const listener_config& c);
  void make_socket(entry& e);
  net::connection_ptr connect(net::transport& t, net::reactor& r, int fd, std::string peer) const;
  bool may_connect(std::string_view peer) const;
  std::unique_ptr<entry> take_same(const listener_config& wanted);
  entry* heritage(const listener_config& wanted) const;
  void replace(entries& next);
  void on_first_reactor(const std::function<void()>& f);
  void note_successors(const entries& next);
  void tell_transports();
  std::shared_ptr<const net::client_trust> trust_of(std::string_view listener) const;
  void check_client_certificates() const;

  node_context& node_;
  descriptor_gate descriptors_{node_};
  serve serve_backend_;
  entries all_;  // as in the configuration
  mutable std::mutex mutex_;
  net::transport_ptr cluster_;  // null: the node is alone
  // Of all_ and cluster_, for other threads; guarded by mutex_.
  std::vector<net::transport_ptr> transports_;
  // For the name of each former listener, whose connections stay: the listener that has its socket
  // or its CAs now. Guarded by mutex_.
  std::map<std::string, std::string, std::less<>> successors_;
  // Sockets that accept no more: connections of theirs may still be on their way to a reactor.
  std::vector<std::unique_ptr<net::tcp_listener>> stopped_;
  net::certificate_watcher watcher_{[this] { check_client_certificates(); }};
};

}  // namespace dunlin
