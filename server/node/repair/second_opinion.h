// Asks the other nodes about the cluster, for a node that cannot trust or open its own store.
//
// It finds them through the seeds and the saved list of stores. The methods block for some seconds,
// and are thread-safe.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_SECOND_OPINION_H_
#define RASPUTIN_SERVER_NODE_REPAIR_SECOND_OPINION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "server/net/peer/probe_all.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/storage/local_store.h"

namespace rasputin::server {

class SecondOpinion {
 public:
  // The store must outlive this object, and be locked before a method is called.
  SecondOpinion(NodeInfo node, const LocalStore* store, PeerCaller call_peer)
      : node_(std::move(node)), store_(store), call_peer_(std::move(call_peer)) {}

  // Returns 0 if the directory does not say.
  uint64_t FindClusterId() const;
  std::vector<std::string> ListContacts() const;
  // Returns the stores that the saved list has at this node's address.
  std::vector<uint64_t> ListStoresHere() const;

  // Returns why these stores must not be given up, or an empty string. With `is_ordered`,
  // replicas that lack files count too, because an operator may have to replace them all in turn.
  std::string ObjectToGivingUp(const std::vector<uint64_t>& stores, bool is_ordered) const;
  std::optional<admin::v1::ListProblemsResponse> ListProblems() const;

 private:
  storage::v1::StoreBook ReadBook() const;
  // Returns the nodes that have an open store of this cluster, or says why there is none.
  absl::StatusOr<Probes> FindMembers() const;

  const NodeInfo node_;
  const LocalStore* const store_;
  const PeerCaller call_peer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_SECOND_OPINION_H_
