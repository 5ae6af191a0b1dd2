// The walk of cleaner.h, through a window of the file so that small frames cost no read each.

#include "consensus/log/cleaner.h"

#include <glog/logging.h>

#include <algorithm>

#include "api/checksum/crc32c.h"
#include "consensus/log/frame.h"
#include "consensus/log/segment_set.h"

namespace rasputin::consensus::log {
namespace {

constexpr uint64_t kWindowBytes = 256 << 10;

}  // namespace

absl::Status Cleaner::CopyFrame(absl::string_view body, const Limits& limits, IsCurrent is_current,
                                std::string* buffer, std::vector<CopiedRecord>* copied,
                                bool* finished) {
  *finished = false;
  while (body_skipped_ < body.size()) {
    RecordView record;
    const uint64_t at = offset_ + kFrameHeaderBytes + body_skipped_;
    if (!DecodeRecord(body.substr(body_skipped_), &record)) return LogDamagedAt(segment_, at);
    RecordKey key;
    key.type = record.type;
    key.id = record.id;
    key.sequence = record.sequence;
    key.bytes = record.bytes;
    if (record.type == RecordType::kEntry) {
      Entry entry;
      if (!DecodeEntryHeader(record.payload, &entry)) return LogDamagedAt(segment_, at);
      key.index = entry.index;
    }
    const Place place{segment_, static_cast<uint32_t>(at)};
    if (is_current(key, place)) {
      if (buffer->size() + record.bytes > limits.buffer_bytes) return absl::OkStatus();
      key.offset = static_cast<uint32_t>(buffer->size());
      buffer->append(body.data() + body_skipped_, record.bytes);
      copied->push_back({key, place});
    }
    body_skipped_ += record.bytes;
  }
  *finished = true;
  return absl::OkStatus();
}

absl::Status Cleaner::Step(uint32_t segment, const SegmentFile& file, const Limits& limits,
                           IsCurrent is_current, std::string* buffer,
                           std::vector<CopiedRecord>* copied) {
  if (segment != segment_) {
    segment_ = segment;
    offset_ = kSegmentHeaderBytes;
    body_skipped_ = 0;
    at_end_ = false;
  }
  if (!at_end_) {
    absl::Status status = Walk(file, &SegmentFile::Read, limits, is_current, buffer, copied);
    if (!absl::IsDataLoss(status)) return status;
  }
  // [C-31] A wrong read may have spoilt the frame, or made it look like the end.
  const uint64_t suspect = offset_;
  at_end_ = false;
  absl::Status status = Walk(file, &SegmentFile::Reread, limits, is_current, buffer, copied);
  return at_end_ && offset_ == suspect ? LogDamagedAt(segment_, offset_) : status;
}

absl::Status Cleaner::Walk(const SegmentFile& file, ReadMethod read, const Limits& limits,
                           IsCurrent is_current, std::string* buffer,
                           std::vector<CopiedRecord>* copied) {
  const uint64_t size = file.Size();
  std::string window;
  for (uint64_t scanned = 0; scanned < limits.scan_bytes;) {
    uint64_t begin = offset_;
    absl::Status status = (file.*read)(begin, std::min(kWindowBytes, size - begin), &window);
    if (absl::IsOutOfRange(status)) return LogDamagedAt(segment_, begin);  // Cut short meanwhile.
    if (!status.ok()) return status;
    FrameHeader frame;
    while (true) {
      absl::string_view rest = absl::string_view(window).substr(offset_ - begin);
      if (rest.size() < kFrameHeaderBytes && begin + window.size() < size) break;
      if (!DecodeFrameHeader(rest, segment_, offset_, &frame)) {
        at_end_ = true;
        return absl::OkStatus();
      }
      const uint64_t whole = kFrameHeaderBytes + uint64_t{frame.body_bytes};
      if (whole > size - offset_) return LogDamagedAt(segment_, offset_);
      if (whole > rest.size()) {
        if (offset_ != begin) break;  // The next window begins with it.
        status = (file.*read)(begin, whole, &window);
        if (absl::IsOutOfRange(status)) return LogDamagedAt(segment_, begin);
        if (!status.ok()) return status;
        rest = window;
      }
      const absl::string_view body = rest.substr(kFrameHeaderBytes, frame.body_bytes);
      if (api::Crc32c(body) != frame.body_crc) return LogDamagedAt(segment_, offset_);
      bool finished = false;
      status = CopyFrame(body, limits, is_current, buffer, copied, &finished);
      if (!status.ok() || !finished) return status;
      scanned += AlignFrame(whole);
      bytes_scanned_ += AlignFrame(whole);
      offset_ = std::min(size, AlignFrame(offset_ + whole));
      body_skipped_ = 0;
      if (offset_ - begin >= window.size()) break;
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::consensus::log
