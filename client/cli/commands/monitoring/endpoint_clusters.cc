// See endpoint_clusters.h.

#include "client/cli/commands/monitoring/endpoint_clusters.h"

#include <pthread.h>

#include <algorithm>
#include <cstddef>
#include <future>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/cli/commands/monitoring/endpoint_check.h"
#include "client/internal/address_book.h"
#include "client/internal/channels.h"
#include "client/internal/endpoints.h"
#include "client/internal/roll_call.h"
#include "client/internal/tls/credentials.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

struct ClusterAnswer {
  absl::StatusOr<uint64_t> cluster;
  std::optional<admin::v1::Problem> refusal{};
};

ClusterAnswer AskOneEndpoint(const ClientOptions& options, const Credentials& credentials,
                             const std::string& address, std::chrono::milliseconds timeout) {
  pthread_setname_np(pthread_self(), "ask-cluster");
  ClusterAnswer answer{AskForCluster(NewChannelWith(credentials, address), timeout, nullptr)};
  const absl::Status& error = answer.cluster.status();
  // A failed handshake looks like any broken connection.
  if (!absl::IsUnauthenticated(error) && !absl::IsUnknown(error)) return answer;
  const std::optional<NamedAddress> named = SplitNamedAddress(address);
  const EndpointFacts facts =
      ExamineEndpoint(options, named.has_value() ? named->target : address, error);
  if (absl::IsUnauthenticated(error) || !facts.tls_misfit.empty()) {
    answer.refusal = ProblemOfEndpoint(facts);
  }
  return answer;
}

}  // namespace

EndpointClusters AskEndpointsForClusters(const ClientOptions& options,
                                         std::chrono::milliseconds patience) {
  Endpoints endpoints(options);
  endpoints.AwaitNames({});
  const std::vector<std::string> addresses = endpoints.NodeAddresses();
  if (addresses.size() < 2) return {};
  // The command's own call reports files that cannot be used.
  const auto credentials = endpoints.credentials().Current(std::chrono::steady_clock::now());
  if (!credentials.ok()) return {};
  std::vector<std::future<ClusterAnswer>> answers;
  answers.reserve(addresses.size());
  for (const std::string& address : addresses) {
    answers.push_back(std::async(std::launch::async, AskOneEndpoint, options, **credentials,
                                 address, std::min(patience, options.deadline / 4)));
  }
  EndpointClusters found;
  std::vector<std::pair<std::string, uint64_t>> clusters;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const auto [cluster, refusal] = answers[i].get();
    if (cluster.ok()) {
      clusters.emplace_back(addresses[i], *cluster);
      if (*cluster != 0) found.cluster_id = *cluster;
    } else if (refusal.has_value()) {
      found.refusals.push_back(*refusal);
    } else if (ReasonOf(cluster.status()) == v1::ERROR_REASON_NOT_INITIALIZED) {
      found.uninitialized.push_back(
          absl::StrCat(addresses[i], " says: ", cluster.status().message()));
    } else {
      found.silent.push_back(addresses[i]);
    }
  }
  found.mixed = CheckOneCluster(clusters);
  return found;
}

}  // namespace rasputin::client
