// Lists and deletes retained messages for operators.
//
//   list_retained(node, {.filter = "old/#", .most = 100}, [&](operate::retained_page p) {
//     delete_retained(node, p, done);
//   });
//
// Each shard looks at some topics in each turn, so a million of them hold up nobody. If the search
// takes long, the page has what was found by then, and the next page goes on from there.
#pragma once

#include <functional>

#include "broker/operate/retained_facts.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// From any thread. Calls `done` on a reactor's thread.
void list_retained(node_topology& n, operate::retained_query what,
                   std::function<void(operate::retained_page)> done);

// Publishes an empty retained message to each of these topics, as MQTT clients delete them: on all
// nodes of a cluster, and subscribers are told. Calls `done` at once, but in the postgresql mode
// after the commit.
void delete_retained(node_topology& n, const operate::retained_page& p, std::function<void()> done);

}  // namespace dunlin
