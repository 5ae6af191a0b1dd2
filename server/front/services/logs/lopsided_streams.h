// Finds the streams of which one partition is trimmed for its size while the others are empty.
//
// The job of retention reports its trims, and this part then reads the other partitions, which may
// lie in other ranges. It is only for `rasputin doctor`. Memory is bounded. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOPSIDED_STREAMS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOPSIDED_STREAMS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/logs/log_ranges.h"

namespace rasputin::server {

class LopsidedStreams : public FrontPart {
 public:
  LopsidedStreams(PartList* parts, const FrontOptions* options, api::Router* router,
                  LogRanges* ranges)
      : FrontPart(parts), options_(options), router_(router), ranges_(ranges) {}

  // The partition was larger than the collection's `retention_bytes`, and has lost records.
  void NoteTrim(const type::v1::Collection& collection, const std::string& partition_key);
  void Report(inspection::v1::StoreHealth* health) const;

 private:
  using Name = std::pair<uint64_t, std::string>;  // The id of a collection, and a stream.
  struct Stream {
    inspection::v1::LopsidedStream report;
    uint64_t retention_bytes = 0;
    Instant trimmed;
    bool is_lopsided = false;
  };

  // Each entry of `streams_` has this task, which removes it in the end.
  Task<> Watch(Name name);
  bool IsStillTrimmed(uint64_t collection_id, const Stream& stream) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  LogRanges* const ranges_;
  std::map<Name, Stream> streams_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_LOPSIDED_STREAMS_H_
