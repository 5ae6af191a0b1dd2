// See batch_key.h.

#include "kv/pairs/batch_key.h"

#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr uint32_t kOperationsField = 4;
constexpr uint32_t kKindFieldMax = 4;  // Get, set, compare-and-set and delete are 1 to 4.
constexpr uint32_t kKeyField = 2;

// Moves to the next field of bytes whose number lies between `first` and `last`.
bool Seek(uint32_t first, uint32_t last, WireReader* reader) {
  while (reader->Next()) {
    if (reader->type() == WireType::kBytes && reader->field() >= first && reader->field() <= last) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool AppendBatchKey(const absl::Cord& batch, uint32_t index, std::string* out, bool* writes) {
  WireReader request(batch);
  for (uint32_t i = 0; i <= index; ++i) {
    if (!Seek(kOperationsField, kOperationsField, &request)) return false;
  }
  WireReader operation = request.Message();
  if (!Seek(1, kKindFieldMax, &operation)) return false;
  if (writes != nullptr) *writes = operation.field() != 1;
  WireReader fields = operation.Message();
  if (Seek(kKeyField, kKeyField, &fields)) CordBytes(batch).AppendTo(fields.span(), out);
  return true;
}

}  // namespace rasputin::kv
