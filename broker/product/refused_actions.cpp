// Actions that a node cannot do, and what to do instead. An empty answer would look like "there is
// no such message".
#include "broker/product/actions.hpp"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

constexpr const char* sni =
    "Instead, name the certificates of each host in `tls.sni` of a listener.";
constexpr const char* recovery =
    "Instead, run several nodes as a cluster: clients fail over to the remaining nodes.";
constexpr const char* wildcards =
    "Instead, find the subscribers with GET /api/v1/clients. A wildcard filter ends with its last "
    "subscription, so it needs no deletion.";

constexpr std::pair<const char*, const char*> all[] = {{"SetSniConfig", sni},
                                                       {"DisasterRecovery", recovery},
                                                       {"DisasterDowngrade", recovery},
                                                       {"QueryWildcardByTopic", wildcards},
                                                       {"DeleteWildcardByTopic", wildcards}};

task<Result> refuse(const exchange& x, const char* instead) {
  co_return refusal(400, "UnsupportedOperation",
                    "Dunlin does not support the action " + x.given.action + ". " + instead);
}

}  // namespace

std::vector<action> refused_actions() {
  std::vector<action> out;
  for (const auto& [name, instead] : all)
    out.push_back({name, {}, [instead](const exchange& x) { return refuse(x, instead); }});
  return out;
}

}  // namespace dunlin::product
