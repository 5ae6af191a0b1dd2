// Reads etcd's usual RangeRequest for one key, and answers it from rows that may change meanwhile.
//
// Every other form is left to the front end, which alone reports errors. The caller holds a read
// permit. The functions are thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_RANGE_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_RANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "range/types/read_permit.h"

namespace rasputin::server {

// Returns the key, which points into the request. It is empty unless the request asks for the
// current value of one key. A serializable read passes, because it may get a linearizable answer.
absl::string_view ParsePlainRange(absl::string_view request);

// One key of a keyspace, as of `revision`.
struct PlainRange {
  uint64_t revision = 0;
  uint64_t term_base = 0;  // See kv::KeyspaceStateRow.
  std::string pair;        // This is an mvccpb.KeyValue. It is empty if the key does not exist.
};

// Returns nullopt if the value has `value_bytes_end` or more, if a row cannot be read, during a
// load, if a change has come in between, or for an etcd user whom the keyspace's users must judge.
std::optional<PlainRange> ReadPlainRange(const range::ReadPermit& permit, absl::string_view key,
                                         uint64_t value_bytes_end, bool is_for_etcd_user);

// Returns the RangeResponse, with the header that KeyspaceLink::FillHeader would write.
std::string EncodeRangeResponse(const range::ReadPermit& permit, const PlainRange& found);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_RANGE_H_
