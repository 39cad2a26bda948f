// The routes that write device credentials, one or many at a time.
#pragma once

#include "broker/api/handle_catalog.hpp"

namespace dunlin::api {

inline constexpr const char* device_form = R"(send {"clientId": "GID_lamps@@@lamp1"})";

task<catalog::Device> put_device(provider& p, request r, catalog::Device in);
task<catalog::ImportResult> import_devices(provider& p, request r);  // parses the body on a worker

}  // namespace dunlin::api
