// Implements rasputin/client.h: clients, cancellations and collections.
//
// In the child of a fork, locks may be held by threads that no longer exist, and cancelling would
// end the parent's calls. So the functions leave inherited handles as they are [L-4].

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/c/include/rasputin.h"
#include "client/c/src/call.h"
#include "client/endpoint_text.h"
#include "google/protobuf/stubs/common.h"

// The build defines it, but a linter does not.
#ifndef RASPUTIN_VERSION_TEXT
#define RASPUTIN_VERSION_TEXT "unknown"
#endif

namespace rasputin::client::c {
namespace {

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
  out.look_up_leaders = !given.no_routing;
  out.random_first_endpoint = true;  // [L-1]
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

void rasputin_client_close(rasputin_client* client) noexcept {
  if (client == nullptr || !client->clients->forks.Check().ok()) return;
  client->clients->producers.Await();
  client->clients->closed.Cancel();
}

void rasputin_client_free(rasputin_client* client) noexcept {
  rasputin_client_close(client);
  if (client != nullptr && client->clients->forks.Check().ok()) delete client;
}

rasputin_error* rasputin_collection_create(rasputin_client* client, const char* name,
                                           rasputin_collection_type type,
                                           const rasputin_collection_options* options) noexcept {
  Call call(client, options);
  admin::v1::CreateCollectionRequest request;
  request.set_name(call.Collection(name));
  request.set_type(static_cast<type::v1::CollectionType>(type));
  request.mutable_options()->set_partitions(call.Options(options).partitions);
  if (rasputin_error* error = call.Begin()) return error;
  const auto response = call.clients().admin.With(call.options()).CreateCollection(request);
  call.clients().partition_counts.Forget(request.name());
  return call.End(response.status(), Effect::kWrites);
}

rasputin_error* rasputin_collection_drop(rasputin_client* client, const char* name,
                                         const rasputin_call_options* options) noexcept {
  Call call(client, options);
  const std::string collection = call.Collection(name);
  if (rasputin_error* error = call.Begin()) return error;
  const auto response = call.clients().admin.With(call.options()).DropCollection(collection);
  call.clients().partition_counts.Forget(collection);
  return call.End(response.status(), Effect::kWrites);
}

}  // extern "C"
}  // namespace rasputin::client::c
