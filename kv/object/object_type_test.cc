// Tests the rules of objects that depend on exact versions, and the bytes of their rows.

#include "kv/object/object_type.h"

#include <glog/logging.h>

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "api/checksum/crc32c.h"
#include "api/text/hex.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/object/object_rows.h"
#include "rasputin/storage/v1/object.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::ObjectNote;

constexpr uint64_t kMinute = uint64_t{60'000} << 16;

// Upload 1 of the object "o" lasts until version 65537, and has the chunk "ab" of version 2.
class ObjectTypeTest : public ::testing::Test {
 protected:
  ObjectTypeTest() {
    Apply(Operation::kObjectBegin, "upload { piece_bytes: 2 } duration_ms: 1");
    Piece("data: 'ab' crc32c: 7");
  }

  template <typename Message>
  static absl::Cord Encode(const std::string& text) {
    Message message;
    CHECK(google::protobuf::TextFormat::ParseFromString("name: 'o' " + text, &message));
    return absl::Cord(message.SerializeAsString());
  }
  OutcomeCode Apply(Operation operation, const std::string& text,
                    std::optional<RequestId> id = std::nullopt) {
    const Command command{
        0, scope_.floor + 1, 0, 0, id, operation, Encode<storage::v1::ObjectCommand>(text)};
    IndexedBatch batch(&engine_);
    const OutcomeCode code = ObjectType().Apply(scope_, command, &batch).value().code;
    CHECK(batch.Commit().ok());
    ++scope_.floor;
    return code;
  }
  OutcomeCode Piece(const std::string& text) {
    return Apply(Operation::kObjectChunk, "upload { id: 1 until: 65537 } " + text);
  }
  OutcomeCode Publish(std::optional<RequestId> id = std::nullopt) {
    return Apply(Operation::kObjectPut, "head { size: 2 upload { id: 1 newest_piece: 2 } }", id);
  }
  OutcomeCode ReadChunk() {
    const absl::Cord query = Encode<storage::v1::ObjectQuery>(
        "kind: KIND_PIECE upload { id: 1 piece_bytes: 2 newest_piece: 2 }");
    return ObjectType().Read(scope_, Operation::kObjectRead, query, engine_).value().code;
  }
  // Returns the opening of the object, or nullopt if it is refused.
  std::optional<storage::v1::ObjectOpening> Open(const std::string& text) {
    const absl::Cord query = Encode<storage::v1::ObjectQuery>("kind: KIND_OPEN " + text);
    const Outcome outcome =
        ObjectType().Read(scope_, Operation::kObjectRead, query, engine_).value();
    if (outcome.code != OutcomeCode::kOk) return std::nullopt;
    storage::v1::ObjectOpening opening;
    CHECK(opening.ParseFromString(std::string(outcome.response)));
    return opening;
  }
  ObjectNote::State StateOf(uint64_t id) {
    return ReadObjectNote(scope_, "o", id, engine_)->state();
  }

  MemoryEngine engine_;
  RangeScope scope_{2, 11};
};

TEST(Crc32c, HasTheStandardCheckValueHoweverTheBytesAreDivided) {
  EXPECT_EQ(api::Crc32c("123456789"), 0xe3069283);
  const std::string rest(1'234'567, 'x');
  EXPECT_EQ(api::JoinCrc32c(api::Crc32c("123"), api::Crc32c(rest), rest.size()),
            api::Crc32c("123" + rest));
}

TEST_F(ObjectTypeTest, AChunkHasTheDocumentedBytes) {
  const std::string key = api::BytesOfHex("6f00010300000000000000010000000000000000").value();
  EXPECT_EQ(absl::BytesToHexString(engine_.Get(DataKey(11, key))->value()),
            "01000000000000000002000000076162");
}

TEST_F(ObjectTypeTest, TheNoteOutlivesTheLastVersionAtWhichAChunkCanBeWritten) {
  Apply(Operation::kObjectAbandon, "note_id: 1 aborts: true");
  Apply(Operation::kObjectForget, "note_id: 1 collected_at: 65536");
  EXPECT_EQ(StateOf(1), ObjectNote::STATE_EMPTIED);
  EXPECT_EQ(Publish(), OutcomeCode::kNotFound);
  scope_.floor = 65536;
  EXPECT_EQ(Piece("offset: 2 data: 'cd'"), OutcomeCode::kOk);
  EXPECT_EQ(Piece("offset: 4 data: 'ef'"), OutcomeCode::kNotFound);
  scope_.floor = kMinute;
  Apply(Operation::kObjectAbandon, "note_id: 1");
  Apply(Operation::kObjectForget, "note_id: 1 collected_at: 65537");
  EXPECT_EQ(StateOf(1), ObjectNote::STATE_UNSPECIFIED);
}

TEST_F(ObjectTypeTest, AReaderNeverGetsBytesThatTookThePlaceOfRemovedOnes) {
  EXPECT_EQ(Apply(Operation::kObjectCollect, "upload { id: 1 newest_piece: 9 }"),
            OutcomeCode::kFailedPrecondition);
  EXPECT_EQ(ReadChunk(), OutcomeCode::kOk);
  Apply(Operation::kObjectCollect, "upload { id: 1 newest_piece: 2 }");
  EXPECT_EQ(Piece("data: 'xy'"), OutcomeCode::kOk);
  EXPECT_EQ(ReadChunk(), OutcomeCode::kNotFound);
}

TEST_F(ObjectTypeTest, AnAbortCannotReachTheChunksOfAnObject) {
  Apply(Operation::kObjectPut, "head { size: 2 upload { id: 1 } } expires_after_ms: 1000");
  Apply(Operation::kObjectAbandon, "note_id: 1 aborts: true");
  Apply(Operation::kObjectAbandon, "note_id: 3 aborts: true");
  EXPECT_EQ(StateOf(1), ObjectNote::STATE_UNSPECIFIED);
  EXPECT_EQ(StateOf(3), ObjectNote::STATE_ENDING);
}

TEST_F(ObjectTypeTest, AnEndedObjectGoesOnlyToItsReaderBehindTheFirstByteAndForALimitedTime) {
  Publish();
  Apply(Operation::kObjectBegin, "reader: '/ann' note_id: 3 duration_ms: 60000");
  EXPECT_TRUE(Open("reader: '/bob' version: 3").has_value());
  Apply(Operation::kObjectDelete, "");
  EXPECT_TRUE(Open("reader: '/ann' version: 3 offset: 1").has_value());
  EXPECT_FALSE(Open("reader: '/ann' version: 3").has_value());
  EXPECT_FALSE(Open("reader: '/bob' version: 3 offset: 1").has_value());
  EXPECT_TRUE(Open("version: 3 offset: 1").has_value()) << "cluster version 15 has no notes";
  scope_.clock = 2 * kMinute;
  EXPECT_FALSE(Open("reader: '/ann' version: 3 offset: 1").has_value());
}

TEST_F(ObjectTypeTest, ADownloadIsNotedAgainOnlyWhenItsNoteRunsShort) {
  Publish();
  EXPECT_EQ(Open("reader: '/ann' keep_ms: 60000").value().unnoted_version(), 3u);
  Apply(Operation::kObjectBegin, "reader: '/ann' note_id: 3 duration_ms: 120000");
  EXPECT_EQ(Open("reader: '/ann' keep_ms: 60000").value().unnoted_version(), 0u);
  scope_.clock = 2 * kMinute;
  EXPECT_EQ(Open("reader: '/ann' keep_ms: 60000").value().unnoted_version(), 3u);
}

TEST_F(ObjectTypeTest, TheNoteOfADownloadIsNoUploadAndGoesWhenItIsDue) {
  Apply(Operation::kObjectBegin, "reader: '/ann' note_id: 3 duration_ms: 1000");
  const uint64_t id = DownloadNoteId(3, "/ann");
  const std::string note = "note_id: " + std::to_string(id);
  EXPECT_EQ(Apply(Operation::kObjectProlong, note), OutcomeCode::kNotFound);
  Apply(Operation::kObjectAbandon, note + " aborts: true");
  Apply(Operation::kObjectAbandon, note);
  EXPECT_EQ(StateOf(id), ObjectNote::STATE_DOWNLOAD);
  scope_.floor = kMinute;
  Apply(Operation::kObjectAbandon, note);
  EXPECT_EQ(StateOf(id), ObjectNote::STATE_UNSPECIFIED);
}

TEST_F(ObjectTypeTest, ProlongingKeepsTheRequestIdOfALongPutValid) {
  const RequestId id{5, 1, 0, 1};
  for (uint64_t minute = 1; minute < 60; ++minute) {
    scope_.floor = minute * kMinute;
    Apply(Operation::kObjectProlong, "note_id: 1 duration_ms: 600000", id);
  }
  EXPECT_EQ(Publish(RequestId{6, 1, 0, 1}), OutcomeCode::kSessionExpired);
  EXPECT_EQ(Publish(id), OutcomeCode::kOk);
}

}  // namespace
}  // namespace rasputin::kv
