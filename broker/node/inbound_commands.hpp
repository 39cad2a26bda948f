// Submits the commands of inbound rules to the command service, and sends the receipts of those
// that get no record.
#pragma once

#include "broker/node/command_port.hpp"
#include "rules/command_sink.hpp"

namespace dunlin {

// `to` is null while commands are off: then the rule waits.
rules::command_sink make_command_sink(command::service* to, command_port& port);

}  // namespace dunlin
