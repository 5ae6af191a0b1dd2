// Verdicts on segments that were torn, damaged or used before.

#include "consensus/log/segment_scan.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "consensus/log/last_frame.h"

namespace rasputin::consensus::log {
namespace {

constexpr uint64_t kSize = 4096;

// A segment file with one frame per job, as the writer makes it.
struct Segment {
  explicit Segment(uint64_t sequence, std::string former_use = std::string(kSize, '\0'),
                   uint32_t file_bytes = 0)
      : sequence(sequence), bytes(std::move(former_use)) {
    SegmentHeader header;
    header.store = StoreId(7);
    header.sequence = sequence;
    header.file_bytes = file_bytes;
    EncodeSegmentHeader(&header, &bytes[0]);
    chain = header.crc;
  }

  // Returns where the frame begins.
  uint64_t Add(const std::string& payload, int entries = 1) {
    std::string body;
    for (int i = 0; i < entries; ++i) {
      const uint64_t record = next_sequence++;
      AppendEntryRecord(RangeId(1), record,
                        {Term(1), Index(record), EntryType::kCommand, absl::Cord(payload)}, &body);
    }
    FrameHeader frame;
    frame.body_bytes = static_cast<uint32_t>(body.size());
    frame.body_crc = api::Crc32c(body);
    frame.records = static_cast<uint32_t>(entries);
    frame.next_sequence = next_sequence;
    frame.synced_segment = end == kSegmentHeaderBytes ? sequence - 1 : sequence;
    frame.synced_offset = static_cast<uint32_t>(end);
    frame.previous_crc = chain;
    EncodeFrameHeader(&frame, sequence, end, &bytes[end]);
    chain = frame.crc;
    bytes.replace(end + kFrameHeaderBytes, body.size(), body);
    const uint64_t begin = end;
    end = AlignFrame(end + kFrameHeaderBytes + body.size());
    return begin;
  }

  uint64_t sequence;
  std::string bytes;
  uint64_t end = kSegmentHeaderBytes;
  uint32_t chain = 0;
  uint64_t next_sequence = 1;
};

SegmentScan Scan(const std::string& bytes, uint64_t sequence = 5, int* records = nullptr) {
  int count = 0;
  auto scan =
      ScanSegment(bytes, StoreId(7), sequence, std::nullopt, [&](const RecordView&, uint64_t) {
        ++count;
        return absl::OkStatus();
      });
  EXPECT_TRUE(scan.ok()) << scan.status();
  if (records != nullptr) *records = count;
  return scan.ok() ? *scan : SegmentScan();
}

TEST(SegmentScan, FindsAllFramesAndWhereTheyEnd) {
  Segment segment(5);
  segment.Add("one");
  segment.Add("two", 3);
  int records = 0;
  const SegmentScan scan = Scan(segment.bytes, 5, &records);
  EXPECT_TRUE(scan.started);
  EXPECT_EQ(scan.frames, 2u);
  EXPECT_EQ(records, 4);
  EXPECT_EQ(scan.end, segment.end);
  EXPECT_EQ(scan.chain, segment.chain);
  EXPECT_EQ(scan.next_sequence, 5u);
  EXPECT_EQ(scan.torn_bytes, 0u);
  EXPECT_FALSE(scan.witness.has_value());
}

// Every length of what of the last write reached the disk, over zeros and over a former use.
TEST(SegmentScan, ALastFrameTornAtAnyByteIsTheTailAndNothingElse) {
  for (const bool used_before : {false, true}) {
    Segment former(4);
    for (int i = 0; i < 20; ++i) former.Add("same size");
    Segment segment(5, used_before ? former.bytes : std::string(kSize, '\0'));
    segment.Add("same size");
    segment.Add("same size");
    const std::string before = segment.bytes;
    const uint64_t torn = segment.Add("same size");
    const uint64_t whole = kFrameHeaderBytes + EntryRecordBytes(9);
    for (uint64_t kept = 0; kept < whole; ++kept) {
      const std::string bytes = segment.bytes.substr(0, torn + kept) + before.substr(torn + kept);
      if (bytes == segment.bytes) continue;  // What is missing was there before.
      int records = 0;
      const SegmentScan scan = Scan(bytes, 5, &records);
      EXPECT_EQ(scan.end, torn) << kept;
      EXPECT_EQ(records, 2) << kept;
      EXPECT_EQ(scan.torn_bytes, kept < kFrameHeaderBytes ? 0 : whole) << kept;
      EXPECT_FALSE(scan.witness.has_value()) << kept;
      EXPECT_FALSE(scan.flipped.has_value()) << kept;
    }
  }
}

// [H-18] What was synced is not cut off because it comes last.
TEST(SegmentScan, AnyFlippedBitOfTheLastFrameIsCorruption) {
  for (const size_t bytes : {5, 600, 2000}) {
    Segment segment(5);
    segment.Add("first");
    const uint64_t last = segment.Add(std::string(bytes, 'v'), bytes == 5 ? 3 : 1);
    const uint64_t records = EntryRecordBytes(static_cast<uint32_t>(bytes)) * (bytes == 5 ? 3 : 1);
    for (uint64_t at = last; at < last + kFrameHeaderBytes + records; ++at) {
      for (int bit = 0; bit < 8; ++bit) {
        std::string damaged = segment.bytes;
        damaged[at] = static_cast<char>(damaged[at] ^ (1 << bit));
        const SegmentScan scan = Scan(damaged);
        EXPECT_EQ(scan.end, last);
        EXPECT_EQ(scan.flipped, std::optional<uint64_t>(at)) << "bit " << bit << " of byte " << at;
      }
    }
  }
}

TEST(SegmentScan, AnyFlippedBitOfASegmentHeaderIsCorruptionThoughOneFrameFollows) {
  Segment segment(5);
  segment.Add("first");
  for (uint64_t at = 0; at < kSegmentHeaderBytes; ++at) {
    for (int bit = 0; bit < 8; ++bit) {
      std::string damaged = segment.bytes;
      damaged[at] = static_cast<char>(damaged[at] ^ (1 << bit));
      EXPECT_EQ(Scan(damaged).flipped, std::optional<uint64_t>(at)) << bit;
    }
  }
}

// What a tear leaves can differ by one bit from what was written: zeros from there on.
TEST(SegmentScan, AWriteThatLacksOneBitAtItsVeryEndIsATear) {
  Segment segment(5);
  segment.Add("first");
  const uint64_t last = segment.Add(std::string("value\x01\0\0", 8));
  std::string torn = segment.bytes;
  torn[last + kFrameHeaderBytes + EntryRecordBytes(8) - 3] = '\0';
  EXPECT_EQ(Scan(torn).end, last);
  EXPECT_FALSE(Scan(torn).flipped.has_value());
}

// Of a header at the end of a sector the first eight bytes may be torn alone, and lack one bit: the
// highest byte of the body's length that is not zero (simulator, seed 6152631).
TEST(SegmentScan, AHeaderThatLacksOneBitAtTheEndOfItsSectorIsATear) {
  Segment segment(5);
  constexpr uint64_t kBegin = kTornSectorBytes - kFrameAlignment;
  segment.Add(std::string(kBegin - segment.end - kFrameHeaderBytes - EntryRecordBytes(0), 'v'));
  const uint64_t last = segment.Add(std::string(256 - EntryRecordBytes(0), 'v'));
  ASSERT_EQ(last, kBegin);
  std::string torn = segment.bytes;
  ASSERT_EQ(torn[last + 5], '\x01') << "the length is 256";
  torn[last + 5] = '\0';
  EXPECT_EQ(Scan(torn).end, last);
  EXPECT_FALSE(Scan(torn).flipped.has_value());
}

TEST(SegmentScan, AFileThatIsShorterThanItWasBegunIsCutShort) {
  Segment segment(5, std::string(kSize, '\0'), kSize);
  segment.Add("first");
  EXPECT_FALSE(Scan(segment.bytes).cut_short);
  EXPECT_TRUE(Scan(segment.bytes.substr(0, kSize - 1)).cut_short);
  EXPECT_TRUE(Scan(segment.bytes.substr(0, kSegmentHeaderBytes)).cut_short);
}

// [formats] "A bad frame below a later frame's synced_through is corruption."
TEST(SegmentScan, AnyFlippedBitBeforeTheLastFrameIsCorruption) {
  Segment segment(5);
  const uint64_t first = segment.Add("first");
  segment.Add("second");
  const uint64_t last = segment.Add("third");
  const uint64_t body_end = kFrameHeaderBytes + EntryRecordBytes(5);
  for (uint64_t at = first; at < last; ++at) {
    if (at >= first + body_end && at < AlignFrame(first + body_end)) continue;  // Padding.
    std::string damaged = segment.bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ 0x10);
    if (Scan(damaged).end == segment.end) {
      EXPECT_GE(at, last - kFrameAlignment) << "padding alone may be flipped";
      continue;
    }
    EXPECT_TRUE(Scan(damaged).witness.has_value()) << at;
  }
}

TEST(SegmentScan, ADamagedHeaderIsCorruptionOnceASecondFrameIsThere) {
  Segment segment(5);
  segment.Add("first");
  std::string damaged = segment.bytes;
  damaged.replace(20, 4, "????");
  EXPECT_FALSE(Scan(damaged).started);
  EXPECT_FALSE(Scan(damaged).witness.has_value()) << "the very first write may have been torn";
  segment.Add("second");
  damaged = segment.bytes;
  damaged[20] = 'x';
  EXPECT_TRUE(Scan(damaged).witness.has_value());
}

TEST(SegmentScan, FramesOfAFormerUseAreNoWitnesses) {
  Segment former(4);
  for (int i = 0; i < 20; ++i) former.Add("former");
  Segment segment(5, former.bytes);
  segment.Add("a frame of another size");
  const SegmentScan scan = Scan(segment.bytes);
  EXPECT_EQ(scan.end, segment.end);
  EXPECT_FALSE(scan.witness.has_value());
  EXPECT_FALSE(Scan(former.bytes, 5).started);
}

// A client's value may hold the very bytes of a frame that would continue behind a shorter one.
TEST(SegmentScan, FramesForgedInsideATornValueAreNeitherReadNorWitnesses) {
  Segment segment(5);
  segment.Add("first");
  Segment forger = segment;
  forger.chain = 0xbad;
  forger.Add("x");
  const uint64_t forged = forger.Add("forged");
  // The value's bytes put a whole frame, right for its place, behind the next short frame.
  Segment torn = segment;
  const uint64_t begin = torn.Add(std::string(1000, 'v'));
  torn.bytes.replace(forged, forger.end - forged, forger.bytes.substr(forged, forger.end - forged));
  EXPECT_EQ(Scan(torn.bytes).end, begin);
  EXPECT_FALSE(Scan(torn.bytes).witness.has_value()) << "bytes of a torn body bear no witness";
  // The tail is cut and a short frame is written over it: the chain ends there.
  Segment after = segment;
  after.bytes = torn.bytes;
  after.Add("x");
  ASSERT_EQ(after.end, forged);
  EXPECT_EQ(Scan(after.bytes).end, after.end);
}

TEST(SegmentScan, ALostOrMisdirectedWriteIsCorruptionOnceTheNextIsThere) {
  Segment segment(5);
  segment.Add("first");
  const std::string without = segment.bytes;
  const uint64_t lost = segment.Add("second");
  const uint64_t third = segment.Add("third");
  std::string bytes = segment.bytes;
  bytes.replace(lost, third - lost, without.substr(lost, third - lost));
  EXPECT_EQ(Scan(bytes).end, lost);
  EXPECT_TRUE(Scan(bytes).witness.has_value());
  bytes.replace(lost, third - lost, segment.bytes.substr(third, third - lost));
  EXPECT_EQ(Scan(bytes).end, lost);
  EXPECT_TRUE(Scan(bytes).witness.has_value());
}

TEST(SegmentScan, AnotherStoresSegmentIsRefused) {
  Segment segment(5);
  auto scan = ScanSegment(segment.bytes, StoreId(8), 5, std::nullopt,
                          [](const RecordView&, uint64_t) { return absl::OkStatus(); });
  EXPECT_EQ(scan.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(scan.status().message(),
            "the log belongs to store 7, not to store 8: check the data directory");
}

TEST(SegmentScan, StopsWhereTheNextSegmentSaysThatItEnds) {
  Segment segment(5);
  segment.Add("first");
  const uint64_t end = segment.end;
  segment.Add("cut off");
  int records = 0;
  auto scan = ScanSegment(segment.bytes, StoreId(7), 5, end, [&](const RecordView&, uint64_t) {
    ++records;
    return absl::OkStatus();
  });
  ASSERT_TRUE(scan.ok());
  EXPECT_EQ(scan->end, end);
  EXPECT_EQ(records, 1);
}

}  // namespace
}  // namespace rasputin::consensus::log
