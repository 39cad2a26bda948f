// Submits the commands of inbound rules to the command service.
#pragma once

#include "broker/commands/service.hpp"
#include "rules/command_sink.hpp"

namespace dunlin {

// `to` is null while commands are off: then the rule waits.
rules::command_sink make_command_sink(command::service* to);

}  // namespace dunlin
