// Copies objects; see item_copier.h.
//
// A record with an object.v1.ObjectInfo is followed by records with its bytes.

#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "client/cli/backup/holes.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/restore.h"
#include "client/objects.h"
#include "client/status.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client::backup {
namespace {

using object::v1::ObjectInfo;

bool HasBytes(const std::optional<Record>& record) {
  return record.has_value() && record->position() == kObjectBytesPosition;
}

absl::Status VanishedObjectError() {
  return absl::NotFoundError("an object has vanished, so its collection was dropped");
}

class ObjectCopier final : public ItemCopier {
 public:
  ObjectCopier(Cluster* cluster, std::string name)
      : objects_(cluster->objects), name_(std::move(name)) {}

  absl::Status Save(uint64_t at, const AddRecord& add) override {
    object::v1::ListRequest request;
    request.set_collection(name_);
    request.set_at(at);
    request.set_start(begun_.name());
    absl::Status status;
    status.Update(objects_.List(request, [&](const ObjectInfo& info) {
      status = SaveObject(info.name(), at, add);
      return status.ok();
    }));
    return status;
  }

  absl::Status SaveChange(const Record& change, const AddRecord& add) override {
    if (!change.deleted()) return SaveObject(change.key(), change.version(), add);
    begun_.Clear();
    return add(change);
  }

  void Survey(const Record& record) override { holes_.Add(record); }

  absl::Status Plan(const RestoreOptions&, Restored* result) override {
    for (const Hole& hole : holes_.List()) {
      result->left_out.push_back(UnrestoredHoleText(name_, hole));
      result->incomplete = true;
    }
    return absl::OkStatus();
  }

  void Rename(const std::string& name) override { name_ = name; }

  absl::StatusOr<bool> IsEmpty() override {
    object::v1::ListRequest request;
    request.set_collection(name_);
    request.set_limit(1);
    bool empty = true;
    const absl::Status status =
        objects_.List(request, [&](const ObjectInfo&) { return empty = false; });
    if (!status.ok()) return status;
    return empty;
  }

  absl::StatusOr<std::optional<uint64_t>> Count() override {
    object::v1::ListRequest request;
    request.set_collection(name_);
    uint64_t count = 0;
    const absl::Status status =
        objects_.List(request, [&](const ObjectInfo&) { return ++count > 0; });
    if (!status.ok()) return status;
    return std::optional(count);
  }

  absl::Status Load(const NextRecord& next) override {
    absl::Status status;
    for (std::optional<Record> record = next(); status.ok() && record.has_value();) {
      const Record head = *std::exchange(record, next());
      status = head.deleted() ? Delete(head.key()) : Put(head, next, &record);
      while (status.ok() && HasBytes(record)) record = next();  // The object has expired.
    }
    return status;
  }

 private:
  absl::Status SaveObject(const std::string& name, uint64_t at, const AddRecord& add) {
    if (begun_.name() != name || begun_.at() != at) {
      begun_.set_collection(name_);
      begun_.set_name(name);
      begun_.set_at(at);
      begun_.set_offset(0);
      has_head_ = false;
      is_broken_ = false;
    }
    // Bytes also go missing if the object is replaced while it is read. But then a new read at
    // `at` gets further.
    for (std::optional<uint64_t> failed_at; !is_broken_;) {
      absl::Status status = SaveRest(add);
      if (!absl::IsDataLoss(status) && ReasonOf(status) != v1::ERROR_REASON_OBJECT_GONE)
        return status;
      const bool has_all = has_head_ && begun_.offset() == size_;
      if (has_all || std::exchange(failed_at, begun_.offset()) == begun_.offset())
        return SaveHole(add);
    }
    return absl::OkStatus();
  }

  // [T-104] It first makes sure that neither the history nor the collection has gone.
  absl::Status SaveHole(const AddRecord& add) {
    object::v1::StatRequest request;
    request.set_collection(name_);
    request.set_name(begun_.name());
    request.set_at(begun_.at());
    const auto found = objects_.Stat(request);
    if (!found.ok()) return found.status();
    if (!found->has_info()) return VanishedObjectError();
    is_broken_ = true;
    Hole hole;
    hole.set_name(begun_.name());
    return add(RecordOfHole(hole, begun_.at()));
  }

  absl::Status SaveRest(const AddRecord& add) {
    const std::string& name = begun_.name();
    const uint64_t at = begun_.at();
    const auto found = objects_.Get(begun_, [&](const ObjectInfo& info, absl::string_view bytes) {
      if (!std::exchange(has_head_, true)) {
        size_ = info.size();
        Record head = MakeRecord(name, at, info);
        head.set_expires(info.expires());
        if (absl::Status status = add(head); !status.ok()) return status;
      }
      if (bytes.empty()) return absl::OkStatus();
      Record record;
      record.set_key(name);
      record.set_version(at);
      record.set_position(kObjectBytesPosition);
      record.set_value(bytes.data(), bytes.size());
      begun_.set_offset(begun_.offset() + bytes.size());
      return add(record);
    });
    return !found.ok() || found->has_value() ? found.status() : VanishedObjectError();
  }

  absl::Status Delete(const std::string& name) {
    object::v1::DeleteRequest request;
    request.set_collection(name_);
    request.set_name(name);
    return objects_.Delete(request).status();
  }

  // `*record` follows the head. Afterwards it is the first record behind the object's bytes.
  absl::Status Put(const Record& head, const NextRecord& next, std::optional<Record>* record) {
    ObjectInfo info;
    if (head.position() == kObjectBytesPosition || !info.ParseFromString(head.value()))
      return MalformedRecordError();
    object::v1::PutRequest request;
    request.set_collection(name_);
    request.set_name(head.key());
    request.set_size(info.size());
    if (info.has_attributes()) *request.mutable_options()->mutable_attributes() = info.attributes();
    request.mutable_options()->set_expires(head.expires());
    uint64_t total = 0;
    size_t used = 0;
    bool broken_off = false;
    const auto put = objects_.Put(request,
                                  [&](char* buffer, size_t size) -> absl::StatusOr<size_t> {
                                    if (!HasBytes(*record)) {
                                      broken_off = total < info.size();
                                      if (broken_off) return MalformedRecordError();
                                      return size_t{0};
                                    }
                                    const size_t copied =
                                        (*record)->value().copy(buffer, size, used);
                                    total += copied;
                                    used += copied;
                                    if (used == (*record)->value().size()) {
                                      *record = next();
                                      used = 0;
                                    }
                                    return copied;
                                  },
                                  {/*allow_empty=*/info.size() == 0});
    if (record->has_value() && IsHole(**record) && (*record)->key() == head.key() &&
        (*record)->version() == head.version())
      return absl::OkStatus();
    // A backup of the formats 2 to 4 that broke off within an object has saved all of it again.
    if (broken_off && record->has_value() && (*record)->version() == head.version())
      return absl::OkStatus();
    if (!put.ok()) return put.status();
    return put->crc32c() == info.crc32c() ? absl::OkStatus() : MalformedRecordError();
  }

  Objects& objects_;
  std::string name_;
  object::v1::GetRequest begun_;  // It asks for the rest of the last object.
  bool has_head_ = false;
  bool is_broken_ = false;
  uint64_t size_ = 0;
  Holes holes_{type::v1::COLLECTION_TYPE_OBJECT};
};

}  // namespace

std::unique_ptr<ItemCopier> NewObjectCopier(Cluster* cluster, const std::string& name) {
  return std::make_unique<ObjectCopier>(cluster, name);
}

}  // namespace rasputin::client::backup
