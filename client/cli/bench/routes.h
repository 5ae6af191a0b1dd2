// Says which server leads which of the benchmark's keys.
//
// Keys are given by their indexes, so that a lookup compares no strings. This is a value type.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_ROUTES_H_
#define RASPUTIN_CLIENT_CLI_BENCH_ROUTES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::client {

struct Routes {
  // Gives the keys from `first_key` on to a place in `addresses`. Keys must come in rising order.
  void Add(uint64_t first_key, uint32_t address) {
    if (!leaders.empty() && leaders.back() == address) return;
    first_keys.push_back(leaders.empty() ? 0 : first_key);
    leaders.push_back(address);
  }
  // Returns a place in `addresses`. Without leaders, the addresses take turns.
  uint32_t Find(uint64_t key, uint64_t turn) const {
    if (leaders.empty()) return static_cast<uint32_t>(turn % addresses.size());
    const auto behind = std::upper_bound(first_keys.begin(), first_keys.end(), key);
    return leaders[static_cast<size_t>(behind - first_keys.begin()) - 1];
  }
  bool Uses(uint32_t address) const {
    return leaders.empty() || std::find(leaders.begin(), leaders.end(), address) != leaders.end();
  }

  // Later routes of a cluster may add addresses, but keep the others in their places.
  std::vector<std::string> addresses;
  std::vector<uint64_t> first_keys;
  std::vector<uint32_t> leaders;
  size_t ranges = 0;          // It is 0 if the directory was not read.
  std::string passed_over{};  // An endpoint stands in for the leader with this address.
  uint64_t cluster_id = 0;    // Unless it is 0, all calls carry it [L-18].
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_ROUTES_H_
