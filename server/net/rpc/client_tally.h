// Adds up who uses a port; see admin.v1.ClientGroup.
//
// Each executor counts its own connections and rates into one shared tally. The class is
// thread-safe.

#ifndef RASPUTIN_SERVER_NET_RPC_CLIENT_TALLY_H_
#define RASPUTIN_SERVER_NET_RPC_CLIENT_TALLY_H_

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::server {

class ClientTally {
 public:
  // The texts are printable ASCII.
  struct Group {
    std::string address;
    std::string user;
    std::string user_agent;
    std::string tag;
    uint64_t connections = 0;
    uint64_t open_calls = 0;
    uint64_t calls = 0;
    consensus::Duration age{};
    double operations_per_second = 0;
    double bytes_per_second = 0;
    double errors_per_second = 0;
    double limited_per_second = 0;
    bool others = false;  // It sums up the groups for which there is no room, and has no texts.
  };

  // The tally is complete after this many calls of Add.
  explicit ClientTally(size_t parts) : parts_left_(parts) {}

  void Add(const std::vector<Group>& parts);
  // Waits at most `wait` for the parts, and returns the groups. Those with most operations
  // come first, and then those with most connections.
  std::vector<Group> Await(consensus::Duration wait);

 private:
  std::mutex mutex_;
  std::condition_variable complete_;
  size_t parts_left_;
  std::map<std::tuple<std::string, std::string, std::string, std::string, bool>, Group> groups_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CLIENT_TALLY_H_
