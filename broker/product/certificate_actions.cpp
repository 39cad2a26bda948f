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

template <class Message = api::Done>
task<Message> ask_about_ca(const exchange& x, const char* method, const char* ending) {
  auto found =
      co_await x.look_for<Message>(method, ca_route + '/' + api::percent_encode(x["Sn"]) + ending);
  if (!found || x["Sn"] == "registration-code")
    co_return refusal(404, "ResourceNotFound", "there is no CA with this Sn");
  co_return *std::move(found);
}

template <class Message = api::Done>
task<Message> ask_about_certificate(const exchange& x, const char* method, const char* ending) {
  const std::string path = certificate_route + '/' + api::percent_encode(x["CaSn"]) + '/' +
                           api::percent_encode(x["DeviceSn"]) + ending;
  auto found = co_await x.look_for<Message>(method, path);
  if (!found)
    co_return refusal(404, "ResourceNotFound",
                      "no certificate with this CaSn and DeviceSn is registered");
  co_return *std::move(found);
}

task<CaResult> change_ca(const exchange& x, const char* method, const char* ending) {
  co_await ask_about_ca(x, method, ending);
  CaResult out;
  out.set_sn(x["Sn"]);
  co_return out;
}

task<DeviceCertificateResult> change_certificate(const exchange& x, const char* method,
                                                 const char* ending) {
  co_await ask_about_certificate(x, method, ending);
  DeviceCertificateResult out;
  out.set_device_sn(x["DeviceSn"]);
  co_return out;
}

task<RegisterCode> get_register_code(const exchange& x) {
  const auto found =
      co_await x.ask<catalog::RegistrationCode>("GET", ca_route + "/registration-code");
  RegisterCode out;
  out.set_register_code(found.code());
  co_return out;
}

task<CaResult> register_ca(const exchange& x) {
  catalog::Authority a;
  a.set_name(x["CaName"]);
  a.set_certificate(x["CaContent"]);
  a.set_verification(x["VerificationContent"]);
  const auto stored = co_await x.ask<catalog::Authority>("POST", ca_route, a);
  CaResult out;
  out.set_sn(stored.serial());
  co_return out;
}

task<OneCa> get_ca(const exchange& x) {
  const auto found = co_await ask_about_ca<catalog::Authority>(x, "GET", "");
  OneCa out;
  translate(found, *out.mutable_data());
  co_return out;
}

task<OneDeviceCertificate> get_certificate(const exchange& x) {
  const auto found = co_await ask_about_certificate<catalog::Certificate>(x, "GET", "");
  OneDeviceCertificate out;
  translate(found, *out.mutable_data());
  co_return out;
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

api::result<numbered_page> numbered_page_of(const exchange& x) {
  numbered_page p;
  if (absl::SimpleAtoi(x["PageNo"], &p.number) && absl::SimpleAtoi(x["PageSize"], &p.size) &&
      p.number >= 1 && p.size >= 1 && p.size <= 100)
    return p;
  return wrong_parameter("PageSize must be from 1 to 100, and PageNo at least 1");
}

task<CaList> list_cas(const exchange& x) {
  const auto page = numbered_page_of(x);
  if (!page) co_return page.error();
  const auto all = co_await x.ask<catalog::Authorities>("GET", ca_route);
  CaList out;
  page->describe(*out.mutable_data(), all.authorities_size());
  const int64_t end = std::min<int64_t>(page->skip() + page->size, all.authorities_size());
  for (int64_t i = page->skip(); i < end; ++i)
    translate(all.authorities(static_cast<int>(i)), *out.mutable_data()->add_ca_certificate_vos());
  co_return out;
}

task<DeviceCertificateList> list_device_certificates(const exchange& x) {
  const auto page = numbered_page_of(x);
  if (!page) co_return page.error();
  const std::string query = "skip=" + std::to_string(page->skip()) +
                            "&max=" + std::to_string(page->size) +
                            "&ca=" + api::percent_encode(x["CaSn"]);
  const auto found = co_await x.ask_query<catalog::Certificates>(certificate_route, query);
  DeviceCertificateList out;
  page->describe(*out.mutable_data(), found.total());
  for (const auto& c : found.certificates())
    translate(c, *out.mutable_data()->add_device_certificate_vos());
  co_return out;
}

}  // namespace

std::vector<action> certificate_actions() {
  constexpr const char* instance = "MqttInstanceId";
  const std::vector<const char*> ca{instance, "Sn"}, device{instance, "CaSn", "DeviceSn"};
  return {{"GetRegisterCode", {instance}, get_register_code},
          {"RegisterCaCertificate",
           {instance, "CaName", "CaContent", "VerificationContent"},
           register_ca},
          {"GetCaCertificate", ca, get_ca},
          {"ListCaCertificate", {instance, "PageNo", "PageSize"}, list_cas},
          {"ActiveCaCertificate", ca,
           [](const exchange& x) { return change_ca(x, "POST", "/resume"); }},
          {"InactivateCaCertificate", ca,
           [](const exchange& x) { return change_ca(x, "POST", "/suspend"); }},
          {"DeleteCaCertificate", ca, [](const exchange& x) { return change_ca(x, "DELETE", ""); }},
          {"GetDeviceCertificate", device, get_certificate},
          {"ListDeviceCertificate", {instance, "PageNo", "PageSize"}, list_device_certificates},
          {"ListDeviceCertificateByCaSn",
           {instance, "CaSn", "PageNo", "PageSize"},
           list_device_certificates},
          {"ActiveDeviceCertificate", device,
           [](const exchange& x) { return change_certificate(x, "POST", "/unlock"); }},
          {"InactivateDeviceCertificate", device,
           [](const exchange& x) { return change_certificate(x, "POST", "/lock"); }},
          {"DeleteDeviceCertificate", device,
           [](const exchange& x) { return change_certificate(x, "DELETE", ""); }}};
}

}  // namespace dunlin::product
