// The routes that write device credentials, one or many at a time.
#pragma once

#include <memory>

#include "broker/api/handle_catalog.hpp"

namespace dunlin::api {

inline constexpr const char* device_form = R"(send {"clientId": "GID_lamps@@@lamp1"})";

void put_device(const catalog_ptr& c, const request& r, const respond& done);
void import_devices(const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                    const request& r, const respond& done);

}  // namespace dunlin::api
