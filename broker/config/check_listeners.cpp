#include <ctime>

#include "broker/config/check.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/value.hpp"
#include "net/tls_context.hpp"

namespace dunlin::configuration {
namespace {

using proto::Listener;

bool everywhere(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

struct bound {
  std::string key;
  address at;
};

// The line that opens a node whose clients needed certificates: {client_certificate: none} alone.
bool says_no_certificate(const proto::Tls& t) {
  proto::Tls line;
  line.set_client_certificate(proto::ClientCertificate::NONE);
  return t.SerializeAsString() == line.SerializeAsString();
}

class listeners_check {
 public:
  explicit listeners_check(const checker& k) : k_(k) {}

  void run() {
    if (k_.config.listeners_size() == 0)
      k_.fault("listeners", "there is no listener",
               "add - {name: tcp, transport: tcp, address: \"127.0.0.1:1883\"}");
    for (int i = 0; i < k_.config.listeners_size(); ++i) one(i);
    const auto& http = k_.config.http();
    if (http.enabled()) place_of("http.address", http.address());
    if (http.enabled() && http.has_health_address())
      place_of("http.health_address", http.health_address());
    if (k_.config.product().has_address())
      place_of("product.address", k_.config.product().address());
    if (k_.config.cluster().has_listen()) place_of("cluster.listen", k_.config.cluster().listen());
  }

 private:
  void one(int i) {
    const auto& l = k_.config.listeners(i);
    const std::string path = "listeners." + std::to_string(i);
    if (!good_name(l.name()))
      k_.fault(path + ".name",
               l.name().empty() ? "a listener needs a name" : '"' + l.name() + "\" is not a name",
               "up to 64 of A-Z a-z 0-9 _ -, with a letter or digit");
    if (l.name() == "cluster" && k_.config.has_cluster())
      k_.fault(path + ".name", "metrics and the log call the connections between nodes \"cluster\"",
               "give the listener another name");
    for (int j = 0; j < i; ++j)
      if (!l.name().empty() && k_.config.listeners(j).name() == l.name())
        k_.fault(path + ".name",
                 "the name \"" + l.name() + "\" is taken by listeners." + std::to_string(j),
                 "give each listener its own name");
    belongs(path, l);
    if (l.transport() == Listener::UNIX)
      socket_file(path, l);
    else
      place_of(path + ".address", l.address());
    if (l.path().empty() || l.path()[0] != '/' ||
        l.path().find_first_of(" ?#\r\n") != std::string::npos)
      k_.fault(path + ".path", '"' + l.path() + "\" is not the path of a URL", "for example /mqtt");
    if (has_tls(l.transport())) certificates(path, l);
    if (has_amqp(l.transport()) && k_.config.product().keys().empty() &&
        k_.config.access().users().empty() && k_.config.access().roles().empty())
      k_.fault(path + ".transport", "no backend can log in: there are no keys",
               "add product.keys: [{id: ..., secret_file: ...}]");
  }

  // Keys of other transports.
  void belongs(const std::string& path, const Listener& l) {
    const auto only = [&](const char* key, bool given, bool fits, const std::string& to) {
      if (given && !fits)
        k_.fault(path + key,
                 "has no meaning for transport: " + lower(Listener::Transport_Name(l.transport())),
                 "it belongs to " + to + "; remove it");
    };
    only(".path", l.has_path(), has_websocket(l.transport()), "a websocket");
    only(".subprotocol_required", l.has_subprotocol_required(), has_websocket(l.transport()),
         "a websocket");
    only(".mode", l.has_mode(), l.transport() == Listener::UNIX, "transport: unix");
    only(".tls", l.has_tls() && !says_no_certificate(l.tls()), has_tls(l.transport()),
         "transport: tls, websocket_tls and amqp_tls");
  }

  void socket_file(const std::string& path, const Listener& l) {
    constexpr size_t path_max = 107;  // of sockaddr_un
    if (l.address().empty() || l.address().find('/') == std::string::npos ||
        l.address().size() > path_max)
      k_.fault(path + ".address", '"' + l.address() + "\" is not the path of a Unix socket",
               "for example \"/run/dunlin/mqtt.sock\", up to 107 bytes");
    for (const auto& f : files_)
      if (f.first == l.address())
        k_.fault(path + ".address", '"' + l.address() + "\" is taken by " + f.second,
                 "give each its own path");
    files_.emplace_back(l.address(), path + ".address");
    if (l.mode().empty() || l.mode().size() > 4 ||
        l.mode().find_first_not_of("01234567") != std::string::npos)
      k_.fault(path + ".mode", '"' + l.mode() + "\" is not the mode of a file",
               "octal, for example \"0660\"");
  }

  void certificates(const std::string& path, const Listener& l) {
    const auto& t = l.tls();
    for (int i = 0; i < t.sni_size(); ++i)
      if (t.sni(i).host().empty())
        k_.fault(path + ".tls.sni." + std::to_string(i) + ".host", "a certificate needs its host",
                 "for example \"mqtt.example.org\" or \"*.example.org\"");
    const bool checked = t.client_certificate() != proto::ClientCertificate::NONE;
    if (t.user_name_from() != proto::UserName::NONE && !checked)
      k_.fault(path + ".tls.user_name_from", "needs client certificates",
               "set client_certificate: required (or optional) and ca");
    if (!t.ca().empty() && !t.has_client_certificate())
      k_.fault(path + ".tls.ca", "verifies nobody without client_certificate",
               "write client_certificate: required to verify clients, or remove ca");
    if (t.has_crl() && !checked)
      k_.fault(path + ".tls.crl", "has no meaning without client certificates",
               "set client_certificate: required (or optional) and ca");
    check_certificates(k_, path + ".tls", *to_transport_options(l).tls);
  }

  void place_of(const std::string& key, const std::string& text) {
    const auto parsed = parse_address(text);
    if (text.empty()) return k_.fault(key, "a listener needs an address", address_form);
    if (!parsed || !is_literal(parsed->host))
      return k_.fault(key, '"' + text + "\" is not an address to listen on", address_form);
    for (const auto& other : taken_) {
      if (other.at.port != parsed->port || parsed->port == 0) continue;  // 0: any free port
      if (other.at.host == parsed->host || everywhere(other.at.host) || everywhere(parsed->host))
        k_.fault(key, "\"" + text + "\" is taken by " + other.key, "give each its own port");
    }
    taken_.push_back({key, *parsed});
  }

  const checker& k_;
  std::vector<bound> taken_;
  std::vector<std::pair<std::string, std::string>> files_;  // path, key
};

}  // namespace

void check_certificates(const checker& k, const std::string& path, const net::tls_options& o) {
  std::vector<net::tls_fault> wrong;
  const auto material = net::load_tls(o, wrong);
  for (const auto& f : wrong) k.fault(path + '.' + f.key, f.what, f.hint);
  if (material && material->expires_s < static_cast<int64_t>(std::time(nullptr)))
    k.warn(path + ".certificate",
           o.certificate + " has expired at " + material->not_after + ": peers will reject it");
}

void check_listeners(const checker& k) { listeners_check(k).run(); }

}  // namespace dunlin::configuration
