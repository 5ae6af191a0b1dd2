// Implements probe_all.h with threads that each take one address after another.

#include "server/net/peer/probe_all.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <set>
#include <thread>
#include <utility>

namespace rasputin::server {
namespace {

constexpr size_t kThreadsMax = 16;
// This allows three round trips over a long distance.
constexpr std::chrono::milliseconds kProbeTimeout(600);

}  // namespace

Probes ProbeAll(const std::vector<std::string>& addresses,
                const std::function<absl::Status(const std::string& address,
                                                 peer::v1::ProbeResponse* response)>& probe) {
  std::mutex mutex;
  std::set<std::string> waiting(addresses.begin(), addresses.end());
  Probes probes;
  const auto work = [&] {
    pthread_setname_np(pthread_self(), "probe");
    std::unique_lock<std::mutex> lock(mutex);
    while (!waiting.empty()) {
      const std::string address = waiting.extract(waiting.begin()).value();
      lock.unlock();
      peer::v1::ProbeResponse response;
      const bool answered = probe(address, &response).ok();
      lock.lock();
      if (answered) probes[address] = std::move(response);
    }
  };
  std::vector<std::thread> threads;
  for (size_t i = 0, count = std::min(waiting.size(), kThreadsMax); i < count; ++i) {
    threads.emplace_back(work);
  }
  for (std::thread& thread : threads) thread.join();
  return probes;
}

Probes ProbeOthers(const PeerCaller& call_peer, std::vector<std::string> addresses,
                   const std::string& own_address) {
  addresses.erase(std::remove(addresses.begin(), addresses.end(), own_address), addresses.end());
  return ProbeAll(addresses, [&](const std::string& address, peer::v1::ProbeResponse* response) {
    return call_peer(address, kProbePath, peer::v1::ProbeRequest(), response, kProbeTimeout);
  });
}

absl::Status ListStoresOf(const PeerCaller& call_peer, const peer::v1::ProbeResponse& probe,
                          admin::v1::ListStoresResponse* list, consensus::Duration timeout) {
  const std::string& address = probe.client_address();
  const absl::Status answered =
      call_peer(address, kListStoresPath, admin::v1::ListStoresRequest(), list, timeout);
  if (!answered.ok() || list->cluster_id() == probe.cluster_id()) return answered;
  return absl::FailedPreconditionError(address + " leads to another cluster");
}

}  // namespace rasputin::server
