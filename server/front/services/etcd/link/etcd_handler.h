// Starts the method of an EtcdService that serves a call, once the call is admitted.
//
// As in calls/handler.h, a handler has one of three forms. The third is for the frequent calls of a
// single step, and must not keep the reference:
//
//   Task<CallResult> Service::Name(KeyspaceCall call);
//   Task<CallResult> Service::Name(KeyspaceCall call, Request request);
//   void Service::Name(const ClockReading& now, OpenCall call, const Collection& keyspace);
//
// The call's deadline is Instant::max() if the client has set none. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_HANDLER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_HANDLER_H_

#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/strict_request.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/etcd_service.h"

namespace rasputin::server {

namespace etcd_handler {

using Parse = std::optional<CallResult> (*)(const absl::Cord&, google::protobuf::Message*);

inline std::optional<CallResult> ParseStrictly(const absl::Cord& bytes,
                                               google::protobuf::Message* request) {
  const absl::Status parsed = ParseRequest(std::string(bytes), request);
  if (parsed.ok()) return std::nullopt;
  return EtcdMalformed(parsed.message());
}

template <typename Service, typename... Arguments, typename Result>
Service* ServiceOf(EtcdService* service, Result (Service::*)(Arguments...)) {
  return static_cast<Service*>(service);
}

template <typename Service, typename Request>
Request NewRequest(Task<CallResult> (Service::*)(KeyspaceCall, Request)) {
  return Request();
}

template <auto kHandler, Parse kParse>
void Begin(EtcdService* base, CallTable* calls, const ClockReading& now, OpenCall call,
           const type::v1::Collection& keyspace) {
  auto* const service = ServiceOf(base, kHandler);
  const CallId id = call.id;
  if constexpr (requires { NewRequest(kHandler); }) {
    auto request = NewRequest(kHandler);
    std::optional<CallResult> refusal = kParse(std::exchange(call.request, {}), &request);
    if (refusal.has_value()) return calls->Finish(id, *std::move(refusal));
    calls->Serve(id, (service->*kHandler)({std::move(call), keyspace}, std::move(request)));
  } else if constexpr (requires { (service->*kHandler)(KeyspaceCall()); }) {
    calls->Serve(id, (service->*kHandler)({std::move(call), keyspace}));
  } else {
    (service->*kHandler)(now, std::move(call), keyspace);
  }
}

}  // namespace etcd_handler

// Starts a call of etcd's own API. `part` is the service of which the handler is a member.
template <auto kHandler>
void StartEtcdCall(FrontPart* part, CallTable* /*calls*/, const ClockReading& now, OpenCall call) {
  static_cast<EtcdService*>(part)->Admit(now, std::move(call),
                                         etcd_handler::Begin<kHandler, ParseEtcdRequest>);
}

// Starts a call of KeyspaceService, whose requests follow the rules of calls/strict_request.h.
template <auto kHandler>
void StartKeyspaceCall(FrontPart* part, CallTable* /*calls*/, const ClockReading& /*now*/,
                       OpenCall call) {
  static_cast<EtcdService*>(part)->AdmitByName(
      std::move(call), etcd_handler::Begin<kHandler, etcd_handler::ParseStrictly>);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_HANDLER_H_
