// The routes that write device credentials, one or many at a time.
#pragma once

#include <memory>

#include "broker/api/handle_catalog.hpp"
#include "broker/api/node_features.hpp"

namespace dunlin::api {

inline constexpr node_feature device_roles_feature{
    "device_roles", "apply the role or the grace period of a device credential",
    "first upgrade all nodes", "runs version 0.8"};

inline constexpr const char* device_form = R"(send {"clientId": "GID_lamps@@@lamp1"})";

void put_device(const std::shared_ptr<const provider>& p, const catalog_ptr& c, const request& r,
                const respond& done);
void import_devices(const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                    const request& r, const respond& done);

}  // namespace dunlin::api
