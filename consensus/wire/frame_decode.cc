// Decoding half of frame.h: each ReadField names the fields of one message of peer.proto.
//
// Thread-safety: pure functions. Everything read is bounded by the bytes that are there and by the
// limits of frame.h; a field of an unexpected wire type is skipped like an unknown one.

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/wire/cord_fields.h"
#include "consensus/wire/frame.h"

namespace rasputin::consensus::wire {
namespace {

// Longest duration taken: about a century, so that it can be added to any instant.
constexpr uint64_t kMicrosecondsMax = uint64_t{100} * 366 * 86400 * 1000000 / 2;

// The state of reading one frame. After the first violation, no more fields are visited.
struct FrameReader {
  const api::CordBytes bytes;
  size_t elements_left;
  size_t entries_left = kFrameEntriesMax;
  std::string scratch{};
  bool ok = true;

  // Counts one against a limit. The reader fails if nothing is left.
  bool Spend(size_t* left) {
    if (*left == 0) return ok = false;
    --*left;
    return true;
  }
};

// One field of a message. A method that is given a number does nothing and returns false, unless
// the field has that number and the wire type that the method reads.
class Field {
 public:
  Field(FrameReader* reader, const api::CordFields* fields)
      : reader_(reader), fields_(fields), tag_(TagOf(fields->field(), fields->type())) {}

  // Calls ReadField for each field of a message. If the message needs a certain field, ReadField
  // returns whether it has read that one. The result is false if the message lacks it.
  template <typename T>
  static bool ReadAll(FrameReader* reader, api::CordFields&& fields, T* into) {
    constexpr bool kNeedsNone = std::is_void_v<decltype(ReadField(std::declval<Field>(), into))>;
    bool is_complete = kNeedsNone;
    while (reader->ok && fields.Next()) {
      if constexpr (kNeedsNone) {
        ReadField(Field(reader, &fields), into);
      } else {
        is_complete |= ReadField(Field(reader, &fields), into);
      }
    }
    if (!fields.ok()) reader->ok = false;
    return is_complete;
  }

  FrameReader& reader() const { return *reader_; }
  uint32_t number() const { return tag_ >> 3; }
  bool IsBytes(uint32_t number) const { return tag_ == TagOf(number, api::WireType::kBytes); }

  template <typename T>
  bool Varint(uint32_t number, T* into) const {
    if (tag_ != TagOf(number, api::WireType::kVarint)) return false;
    Convert(fields_->number(), into);
    return true;
  }
  // The reader fails unless the enumerator lies in [1, last].
  template <typename T>
  bool Enum(uint32_t number, T last, T* into) const {
    uint64_t value = 0;
    if (!Varint(number, &value)) return false;
    if (value == 0 || value > static_cast<uint64_t>(last)) return reader_->ok = false;
    *into = static_cast<T>(value);
    return true;
  }
  void Bytes(uint32_t number, absl::Cord* into) const {
    if (IsBytes(number)) *into = ToCord();
  }
  void Bytes(uint32_t number, std::string* into) const {
    if (IsBytes(number)) *into = std::string(View());
  }
  template <typename T>
  void Nested(uint32_t number, T* into) const {
    if (IsBytes(number)) Read(&(*into = T()));
  }
  // Reads one alternative of a oneof.
  template <typename T, typename Variant>
  bool OneOf(uint32_t number, Variant* into) const {
    if (!IsBytes(number)) return false;
    Read(&into->template emplace<T>());
    return true;
  }
  // Appends an element of a repeated field, and counts it against a limit.
  template <typename T>
  void Repeated(uint32_t number, size_t* left, std::vector<T>* into) const {
    if (IsBytes(number) && reader_->Spend(left)) Read(&into->emplace_back());
  }
  // Does the same, but drops a message that says something unknown.
  template <typename T>
  void RepeatedIfKnown(uint32_t number, std::vector<T>* into) const {
    if (!IsBytes(number) || !reader_->Spend(&reader_->elements_left)) return;
    if (!ReadAll(reader_, fields_->Message(), &into->emplace_back())) into->pop_back();
  }

  // These two take the payload, once IsBytes has said that there is one.
  absl::string_view View() const { return reader_->bytes.View(fields_->span(), &reader_->scratch); }
  template <typename T>
  void Read(T* into) const {
    if (!ReadAll(reader_, fields_->Message(), into)) reader_->ok = false;
  }

 private:
  static uint32_t TagOf(uint32_t number, api::WireType type) {
    return number << 3 | static_cast<uint32_t>(type);
  }
  // Small values are copied, because a reference would keep the frame's memory alive.
  absl::Cord ToCord() const {
    const api::ByteSpan span = fields_->span();
    return span.size > kCopiedBytesMax ? reader_->bytes.Sub(span) : absl::Cord(View());
  }
  static void Convert(uint64_t value, uint64_t* into) { *into = value; }
  static void Convert(uint64_t value, bool* into) { *into = value != 0; }
  template <typename Tag>
  static void Convert(uint64_t value, StrongId<Tag>* into) {
    *into = StrongId<Tag>(value);
  }
  static void Convert(uint64_t value, Duration* into) {
    *into = std::chrono::microseconds(static_cast<int64_t>(std::min(value, kMicrosecondsMax)));
  }
  void Convert(uint64_t value, uint32_t* into) const {
    if (value > std::numeric_limits<uint32_t>::max()) reader_->ok = false;
    *into = static_cast<uint32_t>(value);
  }

  FrameReader* const reader_;
  const api::CordFields* const fields_;
  const uint32_t tag_;
};

void ReadField(const Field& field, Piece* piece) {
  field.Enum(1, Cargo::kReply, &piece->cargo);
  field.Varint(2, &piece->lane);
  field.Bytes(3, &piece->data);
  field.Varint(4, &piece->last);
}

void ReadField(const Field& field, Hello* hello) {
  field.Varint(1, &hello->cluster);
  field.Varint(2, &hello->store);
  field.Varint(3, &hello->to_store);
  field.Varint(4, &hello->format);
  field.Varint(5, &hello->wall_us);
  field.Varint(6, &hello->lease_duration);
  field.Varint(7, &hello->clock_rate_error_max_ppb);
  field.Bytes(8, &hello->peer_address);
  field.Varint(9, &hello->known_version);
}

// Both kinds of frames have this field.
void ReadHello(const Field& field, std::optional<Hello>* hello) {
  hello->emplace().format = 0;
  field.Read(&**hello);
}

void ReadField(const Field& field, LogPosition* position) {
  field.Varint(1, &position->term);
  field.Varint(2, &position->index);
}

// An entry that cannot be understood must not be skipped: the log would have a hole.
bool ReadField(const Field& field, Entry* entry) {
  field.Varint(1, &entry->term);
  field.Varint(2, &entry->index);
  field.Bytes(4, &entry->payload);
  return field.Enum(3, EntryType::kConfig, &entry->type);
}

void ReadField(const Field& field, ProbeRequest* body) {
  field.Varint(1, &body->attempt);
  field.Nested(2, &body->last);
}

bool ReadField(const Field& field, ProbeReply* body) {
  field.Varint(1, &body->attempt);
  field.Varint(3, &body->term);
  field.Nested(4, &body->last);
  field.Varint(5, &body->nonce);
  field.Varint(6, &body->bound_to);
  field.Varint(7, &body->bound_term);
  return field.Enum(2, ProbeStatus::kNotNow, &body->status);
}

void ReadField(const Field& field, VoteRequest* body) {
  field.Nested(1, &body->last);
  field.Varint(2, &body->nonce);
  field.Varint(3, &body->released_term);
}

void ReadField(const Field& field, VoteReply* body) { field.Varint(1, &body->granted); }

void ReadField(const Field& field, AppendRequest* body) {
  field.Nested(1, &body->previous);
  field.Repeated(2, &field.reader().entries_left, &body->entries);
  field.Varint(3, &body->commit);
  field.Varint(4, &body->epoch);
  field.Varint(5, &body->read_context);
  field.Varint(6, &body->held_by_all);
}

void ReadField(const Field& field, AppendReply* body) {
  field.Varint(1, &body->accepted);
  field.Varint(2, &body->match);
  field.Nested(3, &body->conflict_hint);
  field.Varint(4, &body->bound_epoch);
  field.Varint(5, &body->read_context);
}

void ReadField(const Field& field, PullRequest* body) {
  field.Varint(1, &body->attempt);
  field.Nested(2, &body->after);
}

void ReadField(const Field& field, PullReply* body) {
  field.Varint(1, &body->attempt);
  field.Nested(2, &body->previous);
  field.Varint(3, &body->matched);
  field.Repeated(4, &field.reader().entries_left, &body->entries);
  field.Nested(5, &body->donor_last);
}

void ReadField(const Field& field, Release* body) {
  field.Varint(1, &body->released_term);
  field.Varint(2, &body->target);
}

void ReadField(const Field& field, ReleaseAck* body) { field.Varint(1, &body->released_term); }
void ReadField(const Field& field, ReleaseQuery* body) { field.Varint(1, &body->bound_term); }

void ReadField(const Field& field, SnapshotChunk* body) {
  field.Varint(1, &body->snapshot_id);
  field.Varint(2, &body->sequence);
  field.Nested(3, &body->position);
  field.Varint(4, &body->crc32c);
  field.Bytes(5, &body->data);
  field.Varint(6, &body->last);
}

bool ReadField(const Field& field, SnapshotAck* body) {
  field.Varint(1, &body->snapshot_id);
  field.Varint(2, &body->next_sequence);
  field.Bytes(4, &body->reply);
  return field.Enum(3, SnapshotStatus::kLost, &body->status);
}

void ReadField(const Field& field, Removed* body) {
  field.Varint(1, &body->generation);
  field.Bytes(2, &body->absorbed);
}

void ReadField(const Field& field, Repair* body) { field.Bytes(1, &body->data); }

void ReadField(const Field& field, Stamp* stamp) {
  field.Varint(1, &stamp->incarnation);
  field.Varint(2, &stamp->sequence);
  field.Varint(3, &stamp->view);
  field.Bytes(4, &stamp->lineages);
}

bool ReadField(const Field& field, Message* message) {
  field.Varint(1, &message->range);
  field.Varint(2, &message->generation);
  field.Varint(3, &message->from);
  field.Varint(4, &message->to);
  field.Varint(5, &message->from_store);
  field.Varint(6, &message->to_store);
  field.Varint(7, &message->term);
  field.Nested(90, &message->stamp);
  if (field.number() < 16) return false;  // Most fields need not be compared with all bodies.
  MessageBody* const body = &message->body;
  return field.OneOf<ProbeRequest>(16, body) || field.OneOf<ProbeReply>(17, body) ||
         field.OneOf<VoteRequest>(18, body) || field.OneOf<VoteReply>(19, body) ||
         field.OneOf<AppendRequest>(20, body) || field.OneOf<AppendReply>(21, body) ||
         field.OneOf<PullRequest>(22, body) || field.OneOf<PullReply>(23, body) ||
         field.OneOf<Release>(24, body) || field.OneOf<ReleaseAck>(25, body) ||
         field.OneOf<ReleaseQuery>(26, body) || field.OneOf<SnapshotChunk>(27, body) ||
         field.OneOf<SnapshotAck>(28, body) || field.OneOf<Removed>(29, body) ||
         field.OneOf<Repair>(30, body);
}

void ReadField(const Field& field, ForwardRequestId* id) {
  field.Varint(1, &id->client_id);
  field.Varint(2, &id->sequence);
  field.Varint(3, &id->acked_below);
  field.Varint(4, &id->issued_at_ms);
}

bool ReadField(const Field& field, ForwardRequest* request) {
  field.Varint(1, &request->id);
  field.Varint(2, &request->hops);
  field.Varint(4, &request->payload.range);
  field.Varint(5, &request->payload.generation);
  field.Varint(6, &request->payload.operation);
  field.Bytes(7, &request->payload.body);
  if (field.IsBytes(8)) field.Read(&request->payload.id.emplace(ForwardRequestId()));
  field.Bytes(9, &request->payload.first_key);
  field.Bytes(10, &request->payload.last_key);
  field.Varint(11, &request->payload.read_index);
  field.Varint(12, &request->target);
  field.Varint(13, &request->time_left);
  field.Varint(14, &request->payload.early);
  return field.Enum(3, ForwardKind::kInquiry, &request->kind);
}

void ReadField(const Field& field, ForwardReply* reply) {
  FrameReader& reader = field.reader();
  field.Varint(1, &reply->id);
  field.Varint(2, &reply->outcome);
  field.Bytes(3, &reply->body);
  field.Bytes(4, &reply->message);
  if (field.IsBytes(5) && reader.Spend(&reader.elements_left)) {
    reader.ok = reply->descriptors.emplace_back().ParseFromString(std::string(field.View()));
  }
  field.Varint(6, &reply->leader_store);
  field.Varint(7, &reply->retry_after);
  field.Bytes(8, &reply->phases);
}

void ReadField(const Field& field, Frame* frame) {
  size_t* const left = &field.reader().elements_left;
  if (field.IsBytes(1) && field.reader().Spend(left)) ReadHello(field, &frame->hello);
  field.RepeatedIfKnown(2, &frame->messages);
  field.Repeated(3, left, &frame->requests);
  field.Repeated(4, left, &frame->replies);
  field.Repeated(5, left, &frame->pieces);
}

void ReadField(const Field& field, lease::SupportRequest* request) {
  field.Varint(1, &request->epoch);
  field.Varint(2, &request->round);
  field.Varint(3, &request->echo);
  // A length that would overflow stands for the longest lease, like zero.
  if (uint64_t length = 0; field.Varint(4, &length)) {
    request->length = std::chrono::microseconds(length >> 32 == 0 ? length : 0);
  }
}

void ReadField(const Field& field, lease::SupportReply* reply) {
  field.Varint(1, &reply->epoch);
  field.Varint(2, &reply->round);
  field.Varint(3, &reply->supported);
  field.Varint(4, &reply->lowest_accepted);
  field.Varint(5, &reply->nonce);
}

void ReadField(const Field& field, lease::Vitals* vitals) {
  if (field.number() - 1 >= std::size(lease::kVitalsFields)) return;
  field.Varint(field.number(), &(vitals->*lease::kVitalsFields[field.number() - 1]));
}

bool ReadField(const Field& field, lease::LeaseMessage* message) {
  field.Varint(1, &message->from);
  field.Varint(2, &message->to);
  field.Nested(90, &message->stamp);
  field.Nested(100, &message->vitals);
  return field.OneOf<lease::SupportRequest>(3, &message->body) ||
         field.OneOf<lease::SupportReply>(4, &message->body);
}

void ReadField(const Field& field, LeaseFrame* frame) {
  if (field.IsBytes(1)) ReadHello(field, &frame->hello);
  field.RepeatedIfKnown(2, &frame->messages);
}

template <typename T>
absl::StatusOr<T> ReadFrameOf(absl::string_view what, const absl::Cord& bytes,
                              size_t elements_max) {
  FrameReader reader{api::CordBytes(bytes), elements_max};
  T frame;
  Field::ReadAll(&reader, api::CordFields(bytes), &frame);
  if (reader.ok) return frame;
  return absl::InvalidArgumentError(absl::StrCat("a frame of ", what, " from another store (",
                                                 bytes.size(),
                                                 " bytes) is malformed or beyond a limit"));
}

}  // namespace

absl::StatusOr<Frame> DecodeFrame(const absl::Cord& bytes) {
  if (bytes.size() > kFrameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a frame of ", bytes.size(), " bytes from another store; the limit is ", kFrameBytesMax));
  }
  return ReadFrameOf<Frame>("messages", bytes, kFrameElementsMax);
}

absl::StatusOr<LeaseFrame> DecodeLeaseFrame(const absl::Cord& bytes) {
  return ReadFrameOf<LeaseFrame>("lease messages", bytes, kLeaseMessagesMax);
}

}  // namespace rasputin::consensus::wire
