// Converts the records of a log between the C interface and messages.
//
// Appends, reads, producers and members share these functions.

#ifndef RASPUTIN_CLIENT_C_SRC_LOG_RECORDS_H_
#define RASPUTIN_CLIENT_C_SRC_LOG_RECORDS_H_

#include <cstdint>
#include <vector>

#include "client/c/include/rasputin.h"
#include "client/c/src/arguments.h"
#include "client/c/src/views.h"
#include "rasputin/log/v1/log.pb.h"

namespace rasputin::client::c {

// The copy is the record of a log or that of a commit.
template <typename Record>
void CopyRecord(const rasputin_record& record, Arguments* arguments, Record* copy) {
  arguments->Options(&record);
  copy->set_key(arguments->Bytes(record.key, "the key of a record"));
  copy->set_value(arguments->Bytes(record.value, "the value of a record"));
  for (const rasputin_pair& header :
       arguments->Items(record.headers, record.header_count, "the list of headers")) {
    auto* const added = copy->add_headers();
    added->set_name(arguments->Bytes(header.name, "the name of a header"));
    added->set_value(arguments->Bytes(header.value, "the value of a header"));
  }
}

inline rasputin_record ViewOfRecord(const log::v1::Record& record, Lists* lists) {
  rasputin_record view{};
  view.key = ViewOf(record.key());
  view.value = ViewOf(record.value());
  lists->Add(record.headers(), &view.headers, &view.header_count,
             [](const log::v1::Header& header) {
               return rasputin_pair{ViewOf(header.name()), ViewOf(header.value())};
             });
  return view;
}

inline void UnpackRecords(const google::protobuf::RepeatedPtrField<log::v1::Batch>& batches,
                          uint32_t partition, Lists* lists, std::vector<rasputin_record>* records) {
  for (const log::v1::Batch& batch : batches) {
    uint64_t offset = batch.first_offset();
    for (const log::v1::Record& record : batch.records()) {
      rasputin_record& view = records->emplace_back(ViewOfRecord(record, lists));
      view.partition = partition;
      view.offset = offset++;
      view.version = batch.version();
      view.time_ms = static_cast<int64_t>(batch.time_ms());
    }
  }
}

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_LOG_RECORDS_H_
