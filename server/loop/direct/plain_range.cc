// See plain_range.h.

#include "server/loop/direct/plain_range.h"

#include "api/wire/flat_fields.h"
#include "etcd/rpc.pb.h"
#include "kv/engine/indexed_batch.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/format/wire.h"
#include "kv/range_state/range_scope.h"
#include "server/front/services/etcd/link/keyspace_link.h"

namespace rasputin::server {

absl::string_view ParsePlainRange(absl::string_view request) {
  using Request = etcdserverpb::RangeRequest;
  absl::string_view key;
  api::FlatFields fields(request);
  while (fields.Next()) {
    if (fields.tag() == api::BytesTag(Request::kKeyFieldNumber)) {
      key = fields.bytes();
    } else if (fields.tag() != api::NumberTag(Request::kSerializableFieldNumber) &&
               fields.tag() !=
                   api::NumberTag(Request::kLimitFieldNumber)) {  // No limit cuts one key.
      return {};
    }
  }
  return fields.ok() ? key : absl::string_view();
}

std::optional<PlainRange> ReadPlainRange(const range::ReadPermit& permit, absl::string_view key,
                                         uint64_t value_bytes_end, bool is_for_etcd_user) {
  const kv::IndexedBatch unwritten(const_cast<kv::Engine*>(permit.engine));
  kv::KeyspaceRows rows({permit.range.value(), permit.collection_id}, unwritten);
  // The state comes first, so a key row that is not newer was also the newest one then.
  const kv::KeyspaceStateRow state = rows.State();
  if (state.loading != 0 || (is_for_etcd_user && state.authenticates != 0)) return std::nullopt;
  const kv::KeyspaceKeyRow row = rows.Newest(key);
  if (row.mod > state.revision || row.value_bytes >= value_bytes_end) return std::nullopt;
  PlainRange found{state.revision, state.term_base, {}};
  if (row.lives()) {
    found.pair = kv::EncodeKeyValue(key, row, rows.Value(key, row.mod));
  } else if (row.mod == 0 && rows.State().swept > state.revision) {
    // The key may have lived at that revision, and have been deleted and swept since.
    return std::nullopt;
  }
  if (!rows.ok()) return std::nullopt;
  return found;
}

std::string EncodeRangeResponse(const range::ReadPermit& permit, const PlainRange& found) {
  using Header = etcdserverpb::ResponseHeader;
  using Response = etcdserverpb::RangeResponse;
  const range::KeyspacePermit& keyspace = permit.keyspace.value();
  char header[4 * api::kFieldHeadBytesMax];
  char* end = api::PutField(api::NumberTag(Header::kClusterIdFieldNumber),
                            EtcdClusterId(keyspace.cluster_id, permit.collection_id), header);
  end = api::PutField(api::NumberTag(Header::kMemberIdFieldNumber), keyspace.store.value(), end);
  end = api::PutField(api::NumberTag(Header::kRevisionFieldNumber), found.revision, end);
  end = api::PutField(api::NumberTag(Header::kRaftTermFieldNumber),
                      keyspace.term.value() + found.term_base, end);
  std::string response;
  response.reserve(sizeof(header) + found.pair.size() + 3 * api::kFieldHeadBytesMax);
  kv::AppendBytesField(Response::kHeaderFieldNumber, {header, static_cast<size_t>(end - header)},
                       &response);
  kv::AppendBytesField(Response::kKvsFieldNumber, found.pair, &response);
  kv::AppendNumberField(Response::kCountFieldNumber, found.pair.empty() ? 0 : 1, &response);
  return response;
}

}  // namespace rasputin::server
