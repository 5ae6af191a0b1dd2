// Says where a node is and which seeds it was given.
//
// This is a plain value that is derived from the flags and does not change while the node runs.

#ifndef RASPUTIN_SERVER_NODE_BOOTSTRAP_NODE_INFO_H_
#define RASPUTIN_SERVER_NODE_BOOTSTRAP_NODE_INFO_H_

#include <map>
#include <string>
#include <vector>

#include "api/nodes/node_of_store.h"
#include "api/route/host_port.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/node/bootstrap/bootstrap_plan.h"
#include "server/node/bootstrap/random_id.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {

struct NodeInfo {
  explicit NodeInfo(const Flags& flags)
      : peer_address(api::JoinHostPort(flags.advertise_host, flags.peer_port)),
        client_address(api::JoinHostPort(flags.advertise_host, flags.cli_port)),
        given_seeds(flags.seed_peers),
        seeds(NormalizedSeeds(flags.seed_peers, peer_address)),
        locality(flags.locality),
        storage_dir(flags.storage_dir),
        init_permit(flags.init_permit),
        join_as_new_store(flags.join_as_new_store || flags.replace_lost_store),
        place(flags.place) {}

  // Returns this node's entry for the list of stores, without a store id.
  type::v1::StoreDescriptor Descriptor() const {
    type::v1::StoreDescriptor store;
    store.set_peer_address(peer_address);
    store.set_client_address(client_address);
    for (const auto& [label, value] : locality) (*store.mutable_locality())[label] = value;
    if (place.number > 1) api::SetNode(place.node, place.number, &store);
    return store;
  }

  std::string peer_address;
  std::string client_address;
  std::vector<std::string> given_seeds;  // This is --seed-peers as given, and may be empty.
  std::vector<std::string> seeds;        // This is the normalized list, which is never empty.
  std::map<std::string, std::string> locality;
  std::string storage_dir;
  std::string init_permit;
  bool join_as_new_store;
  StorePlace place;
  uint64_t process_id = RandomId();  // The copies of this value share it.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_BOOTSTRAP_NODE_INFO_H_
