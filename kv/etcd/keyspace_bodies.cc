// See keyspace_bodies.h.

#include "kv/etcd/keyspace_bodies.h"

#include <string>

namespace rasputin::kv {

bool ParseKeyspaceBody(const absl::Cord& body, google::protobuf::MessageLite* message) {
  const auto flat = body.TryFlat();
  return flat.has_value() ? message->ParseFromArray(flat->data(), static_cast<int>(flat->size()))
                          : message->ParseFromString(std::string(body));
}

Outcome RefuseMalformedKeyspaceRequest() {
  return {OutcomeCode::kInvalidArgument,
          {},
          "a request for a keyspace is malformed: check the keys and leases of a load, and whether "
          "the other node is newer"};
}

ParsedKeyspaceWrite::ParsedKeyspaceWrite(const absl::Cord& body) {
  if (!ParseKeyspaceBody(body, write_)) return;
  requests_.reserve(static_cast<size_t>(write_->transactions_size()));
  for (auto& transaction : *write_->mutable_transactions()) {
    auto* request = etcdserverpb::TxnRequest::default_instance().New(&arena_);
    // The encoded request may be large, so it is not kept beside the parsed one.
    std::string encoded;
    encoded.swap(*transaction.mutable_request());
    if (!request->ParseFromString(encoded)) {
      requests_.clear();
      return;
    }
    requests_.push_back(request);
  }
}

}  // namespace rasputin::kv
