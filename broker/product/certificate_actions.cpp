// CA and device certificates, which the certificate registry keeps.
#include <absl/strings/numbers.h>

#include <algorithm>

#include "broker/product/actions.hpp"
#include "proto/catalog.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

const std::string ca_route = "/api/v1/authorities", certificate_route = "/api/v1/certificates";

std::string ms_text(double ms) { return std::to_string(static_cast<int64_t>(ms)); }

template <class M>
M route_answer(const std::string& body) {
  M m;
  api::from_answer(body, m);
  return m;
}

void translate(const catalog::Authority& a, CaData& to) {
  to.set_sn(a.serial());
  to.set_ca_name(a.name());
  to.set_ca_content(a.certificate());
  to.set_verification_content(a.verification());
  to.set_registration_code(a.registration_code());
  to.set_status(a.suspended() ? "0" : "1");
  to.set_valid_begin(ms_text(a.not_before_ms()));
  to.set_valid_end(ms_text(a.not_after_ms()));
}

void translate(const catalog::Certificate& c, DeviceCertificateData& to) {
  to.set_ca_sn(c.ca_serial());
  to.set_device_sn(c.serial());
  to.set_device_name(c.name());
  to.set_device_content(c.certificate());
  to.set_status(c.locked() ? "0" : "1");
  to.set_valid_begin(ms_text(c.not_before_ms()));
  to.set_valid_end(ms_text(c.not_after_ms()));
}

void ask_about_ca(const exchange_ptr& x, const char* method, const char* ending,
                  const exchange::go_on& then) {
  x->look_for(method, ca_route + '/' + api::percent_encode((*x)["Sn"]) + ending,
              [x, then](const std::string& body) {
                if (body.empty() || (*x)["Sn"] == "registration-code")
                  return x->refuse({404, "ResourceNotFound", "there is no CA with this Sn"});
                then(body);
              });
}

void ask_about_certificate(const exchange_ptr& x, const char* method, const char* ending,
                           const exchange::go_on& then) {
  const std::string path = certificate_route + '/' + api::percent_encode((*x)["CaSn"]) + '/' +
                           api::percent_encode((*x)["DeviceSn"]) + ending;
  x->look_for(method, path, [x, then](const std::string& body) {
    if (body.empty())
      return x->refuse(
          {404, "ResourceNotFound", "no certificate with this CaSn and DeviceSn is registered"});
    then(body);
  });
}

void change_ca(const exchange_ptr& x, const char* method, const char* ending) {
  ask_about_ca(x, method, ending, [x](const std::string&) {
    CaResult out;
    out.set_sn((*x)["Sn"]);
    x->answer(out);
  });
}

void change_certificate(const exchange_ptr& x, const char* method, const char* ending) {
  ask_about_certificate(x, method, ending, [x](const std::string&) {
    DeviceCertificateResult out;
    out.set_device_sn((*x)["DeviceSn"]);
    x->answer(out);
  });
}

void get_register_code(const exchange_ptr& x) {
  x->ask("GET", ca_route + "/registration-code", "", [x](const std::string& body) {
    RegisterCode out;
    out.set_register_code(route_answer<catalog::RegistrationCode>(body).code());
    x->answer(out);
  });
}

void register_ca(const exchange_ptr& x) {
  catalog::Authority a;
  a.set_name((*x)["CaName"]);
  a.set_certificate((*x)["CaContent"]);
  a.set_verification((*x)["VerificationContent"]);
  x->ask("POST", ca_route, api::to_request_json(a), [x](const std::string& body) {
    CaResult out;
    out.set_sn(route_answer<catalog::Authority>(body).serial());
    x->answer(out);
  });
}

void get_ca(const exchange_ptr& x) {
  ask_about_ca(x, "GET", "", [x](const std::string& body) {
    OneCa out;
    translate(route_answer<catalog::Authority>(body), *out.mutable_data());
    x->answer(out);
  });
}

void get_certificate(const exchange_ptr& x) {
  ask_about_certificate(x, "GET", "", [x](const std::string& body) {
    OneDeviceCertificate out;
    translate(route_answer<catalog::Certificate>(body), *out.mutable_data());
    x->answer(out);
  });
}

struct numbered_page {
  uint32_t number = 0, size = 0;
  int64_t skip() const { return int64_t{number - 1} * size; }
  void describe(auto& data, double total) const {
    data.set_page_no(number);
    data.set_page_size(size);
    data.set_total(total);
  }
};

// Nothing: the call has been refused.
std::optional<numbered_page> numbered_page_of(const exchange_ptr& x) {
  numbered_page p;
  if (absl::SimpleAtoi((*x)["PageNo"], &p.number) && absl::SimpleAtoi((*x)["PageSize"], &p.size) &&
      p.number >= 1 && p.size >= 1 && p.size <= 100)
    return p;
  x->refuse(wrong_parameter("PageSize must be from 1 to 100, and PageNo at least 1"));
  return {};
}

void list_cas(const exchange_ptr& x) {
  const auto page = numbered_page_of(x);
  if (!page) return;
  x->ask("GET", ca_route, "", [x, p = *page](const std::string& body) {
    const auto all = route_answer<catalog::Authorities>(body);
    CaList out;
    p.describe(*out.mutable_data(), all.authorities_size());
    for (int64_t i = p.skip(); i < std::min<int64_t>(p.skip() + p.size, all.authorities_size());
         ++i)
      translate(all.authorities(static_cast<int>(i)),
                *out.mutable_data()->add_ca_certificate_vos());
    x->answer(out);
  });
}

void list_device_certificates(const exchange_ptr& x) {
  const auto page = numbered_page_of(x);
  if (!page) return;
  const std::string query = "skip=" + std::to_string(page->skip()) +
                            "&max=" + std::to_string(page->size) +
                            "&ca=" + api::percent_encode((*x)["CaSn"]);
  x->ask_query("GET", certificate_route, query, [x, p = *page](const std::string& body) {
    const auto found = route_answer<catalog::Certificates>(body);
    DeviceCertificateList out;
    p.describe(*out.mutable_data(), found.total());
    for (const auto& c : found.certificates())
      translate(c, *out.mutable_data()->add_device_certificate_vos());
    x->answer(out);
  });
}

}  // namespace

std::vector<action> certificate_actions() {
  constexpr const char* instance = "MqttInstanceId";
  const std::vector<const char*> ca{instance, "Sn"}, device{instance, "CaSn", "DeviceSn"};
  using call_ptr = const exchange_ptr&;
  return {
      {"GetRegisterCode", {instance}, get_register_code},
      {"RegisterCaCertificate",
       {instance, "CaName", "CaContent", "VerificationContent"},
       register_ca},
      {"GetCaCertificate", ca, get_ca},
      {"ListCaCertificate", {instance, "PageNo", "PageSize"}, list_cas},
      {"ActiveCaCertificate", ca, [](call_ptr x) { change_ca(x, "POST", "/resume"); }},
      {"InactivateCaCertificate", ca, [](call_ptr x) { change_ca(x, "POST", "/suspend"); }},
      {"DeleteCaCertificate", ca, [](call_ptr x) { change_ca(x, "DELETE", ""); }},
      {"GetDeviceCertificate", device, get_certificate},
      {"ListDeviceCertificate", {instance, "PageNo", "PageSize"}, list_device_certificates},
      {"ListDeviceCertificateByCaSn",
       {instance, "CaSn", "PageNo", "PageSize"},
       list_device_certificates},
      {"ActiveDeviceCertificate", device,
       [](call_ptr x) { change_certificate(x, "POST", "/unlock"); }},
      {"InactivateDeviceCertificate", device,
       [](call_ptr x) { change_certificate(x, "POST", "/lock"); }},
      {"DeleteDeviceCertificate", device, [](call_ptr x) { change_certificate(x, "DELETE", ""); }}};
}

}  // namespace dunlin::product
