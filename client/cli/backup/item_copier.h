// Copies one collection of another type than kv to and from the records of a backup.
//
// A copier uses only the public calls of its type. README.md describes the records. Several threads
// may run Load at once; nothing else is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_ITEM_COPIER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_ITEM_COPIER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cli/archive/record.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/record_lanes.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

using AddRecord = std::function<absl::Status(const Record&)>;

struct RestoreOptions;
struct Restored;

class ItemCopier {
 public:
  virtual ~ItemCopier() = default;

  // Saves the state at a version that a snapshot protects. After an error of the cluster, the same
  // call goes on behind the last record. The journal of time series is saved by itself [C-56].
  virtual absl::Status Save(uint64_t at, const AddRecord& add) = 0;
  // Saves a change with all that it refers to. Load accepts a change that was saved again.
  virtual absl::Status SaveChange(const Record& change, const AddRecord& add) {
    return add(change);
  }
  // These three are for a keyspace, whose stream does not carry its changes. Continue goes on
  // behind the revision that another copier has reached, which is 0 for none. SaveBetween saves the
  // changes above the version `after` and up to `to`.
  virtual uint64_t revision() const { return 0; }
  virtual void Continue(uint64_t /*revision*/) {}
  virtual absl::Status SaveBetween(uint64_t /*after*/, uint64_t /*to*/, const AddRecord& /*add*/) {
    return absl::OkStatus();
  }
  // Returns a sentence for the operator about what was left out, once, or nothing.
  virtual std::string TakeNote() { return ""; }

  // Returns whether the keyspace was being loaded when it was saved, or at the restore point.
  virtual bool was_closed() const { return false; }

  // A restore first shows all its records to Survey, in their order. Plan then says what they mean
  // for `result`, or refuses the restore.
  virtual void Survey(const Record& /*record*/) {}
  virtual absl::Status Plan(const RestoreOptions& /*options*/, Restored* /*result*/) {
    return absl::OkStatus();
  }

  // [C-56] Makes a change of a cell keep the samples that it lacks.
  virtual void KeepSamples() {}
  // Makes all later calls use another name of the collection.
  virtual void Rename(const std::string& name) = 0;
  // Returns whether a restore would destroy nothing there.
  virtual absl::StatusOr<bool> IsEmpty() = 0;
  // Counts the keys or objects. Other types give nullopt.
  virtual absl::StatusOr<std::optional<uint64_t>> Count() { return std::optional<uint64_t>(); }

  // These three are for a keyspace. One that keeps its own users cannot be replaced. IsEmpty finds
  // that out.
  virtual bool KeepsUsers() const { return false; }
  virtual absl::Status BeginLoad() { return absl::OkStatus(); }
  // Returns the revision at which it goes on, which is at least `revision_min`.
  virtual absl::StatusOr<uint64_t> EndLoad(uint64_t /*checkpoint*/, uint64_t /*revision_min*/) {
    return 0;
  }

  // Puts a record into the lane of those with which it must keep its order. It may keep some back
  // until Drain.
  virtual absl::Status Feed(Record* record, RecordLanes* lanes) {
    const uint64_t lane = Checksum(0, record->key());
    return lanes->Add(lane, std::move(*record));
  }
  virtual absl::Status Drain(RecordLanes* /*lanes*/) { return absl::OkStatus(); }
  // Writes the next records of one lane. Doing that again over a partial result gives the same.
  virtual absl::Status Load(const NextRecord& next) = 0;
  // Writes what Load has kept back.
  virtual absl::Status LoadRest() { return absl::OkStatus(); }
};

// The cluster must outlive the copier.
std::unique_ptr<ItemCopier> NewLogCopier(Cluster* cluster, const std::string& name);
std::unique_ptr<ItemCopier> NewObjectCopier(Cluster* cluster, const std::string& name);
std::unique_ptr<ItemCopier> NewTimeseriesCopier(Cluster* cluster, const std::string& name);
std::unique_ptr<ItemCopier> NewKeyspaceCopier(Cluster* cluster, const std::string& name);

// Returns the function that makes copiers for a type, or null if the type has no items.
inline decltype(&NewLogCopier) CopierOf(type::v1::CollectionType type) {
  switch (type) {
    case type::v1::COLLECTION_TYPE_LOG:
      return NewLogCopier;
    case type::v1::COLLECTION_TYPE_OBJECT:
      return NewObjectCopier;
    case type::v1::COLLECTION_TYPE_TIMESERIES:
      return NewTimeseriesCopier;
    case type::v1::COLLECTION_TYPE_ETCD:
      return NewKeyspaceCopier;
    default:
      return nullptr;
  }
}

// The position of the records with an object's bytes.
inline constexpr char kObjectBytesPosition[] = "bytes";
// Returns the partition of a log's record.
uint32_t PartitionOf(const Record& record);
// Reads the record of a time series. A deletion becomes a cell without values.
bool ParseCell(const Record& record, timeseries::v1::Cell* cell);
bool HasPackedSamples(const timeseries::v1::Cell& cell);
// Returns whether the first cell has all samples of the second.
bool CoversSamples(const timeseries::v1::Cell& cell, const timeseries::v1::Cell& earlier);
// Names the series and the time of a cell in a message.
std::string CellText(const timeseries::v1::Cell& cell);

template <typename Message>
Record MakeRecord(const std::string& name, uint64_t version, const Message& value) {
  Record record;
  record.set_key(name);
  record.set_version(version);
  record.set_value(value.SerializeAsString());
  return record;
}

inline std::string ClosedText(const std::string& name) {
  return "the collection '" + name +
         "' is not saved while it is closed; finish its restore or import";
}

inline absl::Status MalformedRecordError() {
  return absl::DataLossError(
      "the backup is damaged: a record does not fit its collection's type; use another copy");
}

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_ITEM_COPIER_H_
