// Implements rasputin/client.h: clients and cancellations.
//
// In the child of a fork, locks may be held by threads that no longer exist, and cancelling would
// end the parent's calls. So the functions leave inherited handles as they are [L-4].

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/c/src/call.h"
#include "client/endpoint_text.h"
#include "client/limits.h"
#include "google/protobuf/stubs/common.h"

// The build defines it, but a linter does not.
#ifndef RASPUTIN_VERSION_TEXT
#define RASPUTIN_VERSION_TEXT "unknown"
#endif

namespace rasputin::client::c {
namespace {

constexpr char kFailureAtClosing[] =
    "a producer or a pipeline of a closed client has failed; flush it to handle that";

ClientLogger LoggerOf(rasputin_logger logger, void* context) {
  using Severity = ClientLogger::Severity;
  static_assert(static_cast<int>(Severity::kWarning) == RASPUTIN_SEVERITY_WARNING);
  if (logger == nullptr) {
    return ClientLogger([](Severity severity, const std::string& line) {
      std::fprintf(stderr, "rasputin: %s%s\n", severity == Severity::kWarning ? "warning: " : "",
                   line.c_str());
    });
  }
  const auto pass_on = [logger, context](Severity severity, const std::string& line) {
    logger(context, static_cast<rasputin_severity>(severity), line.c_str());
  };
  return ClientLogger(pass_on, Severity::kDebug);
}

absl::StatusOr<ClientOptions> ClientOptionsOf(const char* endpoints,
                                              const rasputin_client_options* options) {
  Arguments arguments;
  arguments.NotNull(endpoints, "the list of endpoints");
  const rasputin_client_options& given = arguments.Options(options);
  ClientOptions out;
  out.deadline = arguments.Timeout(given.timeout_ms, "the timeout", out.deadline);
  out.attempt_time_max =
      arguments.Timeout(given.attempt_timeout_ms, "the attempt timeout", out.attempt_time_max);
  out.silence_max =
      arguments.Timeout(given.silence_timeout_ms, "the silence timeout", out.silence_max);
  arguments.Require(given.certs_dir == nullptr || *given.certs_dir != 0,
                    "certs_dir is empty; name a folder, or leave it out to do without TLS");
  arguments.Require(given.token_file == nullptr || *given.token_file != 0,
                    "token_file is empty; name a file, or leave it out");
  if (!arguments.status().ok()) return arguments.status();
  if (given.certs_dir != nullptr) out.certs_dir = given.certs_dir;
  if (given.token_file != nullptr) out.token_file = given.token_file;
  if (given.tag != nullptr) out.tag = given.tag;
  if (absl::Status fits = CheckTag(out.tag); !fits.ok()) return fits;
  out.look_up_leaders = !given.no_routing;
  out.respect_proxies = given.force_routing == 0;
  out.logger = LoggerOf(given.logger, given.logger_context);
  for (const absl::string_view typed : absl::StrSplit(endpoints, ',')) {
    const absl::StatusOr<std::string> address = ParseEndpoint(typed);
    if (!address.ok()) return address.status();
    out.endpoints.push_back(*address);
  }
  return out;
}

}  // namespace

extern "C" {

const char* rasputin_version() noexcept { return RASPUTIN_VERSION_TEXT; }

const char* rasputin_runtime() noexcept {
  static const auto* const text = new std::string(
      absl::StrCat("gRPC ", grpc::Version(), ", protobuf ",
                   google::protobuf::internal::VersionString(GOOGLE_PROTOBUF_VERSION)));
  return text->c_str();
}

rasputin_cancellation* rasputin_cancellation_new() noexcept { return new rasputin_cancellation; }

void rasputin_cancel(rasputin_cancellation* cancellation) noexcept {
  if (cancellation != nullptr && cancellation->forks.Check().ok()) cancellation->shared->Cancel();
}

void rasputin_cancellation_free(rasputin_cancellation* cancellation) noexcept {
  if (cancellation != nullptr && cancellation->forks.Check().ok()) delete cancellation;
}

rasputin_error* rasputin_client_new(const char* endpoints, const rasputin_client_options* options,
                                    rasputin_client** client) noexcept {
  Arguments arguments;
  arguments.Out(client, "the place for the client");
  if (!arguments.status().ok()) return NewError(arguments.status());
  const absl::StatusOr<ClientOptions> checked = ClientOptionsOf(endpoints, options);
  if (!checked.ok()) return NewError(checked.status());
  *client = new rasputin_client{std::make_shared<Clients>(*checked)};
  if (options != nullptr && options->timeout_ms != 0)
    (*client)->clients->timeout = checked->deadline;
  return nullptr;
}

rasputin_error* rasputin_client_finish(rasputin_client* client) noexcept {
  if (client == nullptr || !client->clients->forks.Check().ok()) return nullptr;
  Clients& clients = *client->clients;
  clients.closing = true;
  std::vector<OwnedError> failures = clients.senders.Finish();
  clients.closed.Cancel();
  if (failures.empty()) return nullptr;
  // A refusal would say that nothing was written [L-39].
  const auto unknown = std::find_if(failures.begin(), failures.end(),
                                    [](const OwnedError& one) { return one->outcome_unknown; });
  OwnedError first = std::move(unknown == failures.end() ? failures.front() : *unknown);
  for (const OwnedError& other : failures) clients.Warn(kFailureAtClosing, other);
  return first.release();
}

void rasputin_client_close(rasputin_client* client) noexcept {
  const OwnedError failure(rasputin_client_finish(client));
  if (failure != nullptr) client->clients->Warn(kFailureAtClosing, failure);
}

void rasputin_client_free(rasputin_client* client) noexcept {
  rasputin_client_close(client);
  if (client != nullptr && client->clients->forks.Check().ok()) delete client;
}

}  // extern "C"
}  // namespace rasputin::client::c
