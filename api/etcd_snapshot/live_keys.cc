// See live_keys.h.

#include "api/etcd_snapshot/live_keys.h"

#include <cstring>
#include <map>
#include <string>
#include <utility>

#include "api/wire/big_endian.h"

namespace rasputin::api::etcd {
namespace {

constexpr uint64_t kByKeyRunBytes = 24 << 20;
constexpr uint64_t kByPlaceRunBytes = 12 << 20;

// The sorter's number has the first half of the hash.
struct HashedChange {
  uint64_t second_half = 0;
  LiveKeys::Change change;
};

}  // namespace

LiveKeys::LiveKeys(ScratchFile* scratch)
    : by_key_(std::in_place, scratch, kByKeyRunBytes), by_place_(scratch, kByPlaceRunBytes) {}

absl::Status LiveKeys::Add(absl::string_view key, const Change& change) {
  hash_.Add(key);
  const std::string digest = hash_.Take();
  const HashedChange hashed{ReadBigEndian({digest.data() + 8, 8}), change};
  by_key_->Add(ReadBigEndian({digest.data(), 8}),
               {reinterpret_cast<const char*>(&hashed), sizeof(hashed)});
  return by_key_->status();
}

absl::Status LiveKeys::Settle(absl::FunctionRef<absl::Status(const Change&)> visit) {
  by_key_->Rewind();
  for (bool more = by_key_->Next(); more;) {
    std::map<uint64_t, Change> last;  // Hardly any two keys share the first half.
    for (const uint64_t half = by_key_->number(); more && by_key_->number() == half;
         more = by_key_->Next()) {
      HashedChange hashed;
      std::memcpy(&hashed, by_key_->value().data(), sizeof(hashed));
      last[hashed.second_half] = hashed.change;
    }
    for (const auto& [half, change] : last) {
      if (change.bytes == 0) continue;
      by_place_.Add(change.offset, BigEndian(change.bytes, sizeof(change.bytes)));
      if (absl::Status status = visit(change); !status.ok()) return status;
    }
  }
  absl::Status status = by_key_->status();
  by_key_.reset();
  // This writes the last run, so that a lack of space shows now.
  by_place_.Rewind();
  return status.ok() ? by_place_.status() : status;
}

absl::Status LiveKeys::ForEach(absl::FunctionRef<absl::Status(uint64_t, uint64_t)> visit) {
  for (by_place_.Rewind(); by_place_.Next();) {
    absl::Status status = visit(by_place_.number(), ReadBigEndian(by_place_.value()));
    if (!status.ok()) return status;
  }
  return by_place_.status();
}

}  // namespace rasputin::api::etcd
