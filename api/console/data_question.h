// Translates a request of the console's data browser into one call that only reads.
//
// Each call has a limit, so its work is bounded. The functions are pure.

#ifndef RASPUTIN_API_CONSOLE_DATA_QUESTION_H_
#define RASPUTIN_API_CONSOLE_DATA_QUESTION_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

inline constexpr size_t kDataRowsMax = 25;
// These limit how much of a value is shown in a list, and in the view of one item.
inline constexpr size_t kDataPreviewBytesMax = 120;
inline constexpr size_t kDataValueBytesMax = 16 << 10;
// The answer of a streaming call is its responses, joined. Those after this many bytes are dropped.
inline constexpr size_t kDataStreamBytesMax = 1 << 20;

inline constexpr char kDataScanPath[] = "/rasputin.kv.v1.KvService/Scan";
inline constexpr char kDataDumpPath[] = "/rasputin.keyspace.v1.KeyspaceService/Dump";
inline constexpr char kDataStreamsPath[] = "/rasputin.log.v1.LogService/List";
inline constexpr char kDataPartitionsPath[] = "/rasputin.log.v1.LogService/Describe";
inline constexpr char kDataRecordsPath[] = "/rasputin.log.v1.LogService/Read";
inline constexpr char kDataObjectsPath[] = "/rasputin.object.v1.ObjectService/List";
inline constexpr char kDataObjectPath[] = "/rasputin.object.v1.ObjectService/Get";
inline constexpr char kDataMetricsPath[] = "/rasputin.timeseries.v1.TimeseriesService/ListMetrics";
inline constexpr char kDataCellsPath[] = "/rasputin.timeseries.v1.TimeseriesService/Scan";

enum class DataView : uint8_t {
  kKeys,
  kKeyspace,
  kStreams,
  kPartitions,
  kRecords,
  kObjects,
  kObject,
  kMetrics,
  kCells
};

struct DataQuestion {
  DataView view = DataView::kKeys;
  std::string collection;
  std::string name;  // A list takes it as a prefix, and the other views as what they look into.
  // The page begins here. `start` is a name or a page token. `offset` is that of a record, or else
  // the number of rows that are passed over.
  std::string start;
  uint64_t offset = 0;
  // A page of records begins at this time instead, unless it is 0. With `at_end`, it begins behind
  // the newest record, and so only tells where that is.
  uint64_t time_ms = 0;
  bool at_end = false;
  uint32_t partition = 0;
  bool single = false;  // Only the key `name` or the record at `offset` is wanted, in detail.
};

struct DataCall {
  const char* rpc_path = "";
  std::string request;
};

// The parameters are named like the fields, and `collection`, `name` and `start` are in hexadecimal
// digits. A wrong one gives INVALID_ARGUMENT, whose text repeats no part of the request.
absl::StatusOr<DataQuestion> ParseDataQuestion(absl::string_view query);

DataCall CallFor(const DataQuestion& question);

// Returns the least possible key above `key`, or an empty one if there is none.
std::string LeastKeyAbove(const std::string& key);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_DATA_QUESTION_H_
