// Decoding half of frame.h: each Read... function takes the fields of one message of peer.proto.
//
// Thread-safety: pure functions. Everything read is bounded by the bytes that are there and by the
// limits of frame.h; a field of an unexpected wire type is skipped like an unknown one.

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/wire/cord_fields.h"
#include "consensus/wire/frame.h"
#include "consensus/wire/wire_writer.h"

namespace rasputin::consensus::wire {
namespace {

struct Field {
  uint32_t number = 0;
  uint32_t type = 0;
};

// Walks a frame and the messages in it. After the first violation it visits no more fields.
class FrameReader {
 public:
  explicit FrameReader(const absl::Cord& frame) : frame_(frame), bytes_(frame) {}

  bool ok() const { return ok_; }
  void Fail() { ok_ = false; }

  // Calls `visit` for each field of the message in the current field, or at first of the frame.
  template <typename Visit>
  void ReadNested(const Visit& visit) {
    api::CordFields fields = current_ != nullptr ? current_->Message() : api::CordFields(frame_);
    const api::CordFields* const outer = std::exchange(current_, &fields);
    while (ok_ && fields.Next()) visit(Field{fields.field(), static_cast<uint32_t>(fields.type())});
    if (!fields.ok()) Fail();
    current_ = outer;
  }
  uint64_t ReadVarint() const { return current_->number(); }
  // Small values are copied, because a reference would keep the frame's memory alive.
  absl::Cord ReadBytes() {
    const api::ByteSpan span = current_->span();
    if (span.size > kCopiedBytesMax) return bytes_.Sub(span);
    return absl::Cord(bytes_.View(span, &scratch_));
  }
  std::string ReadString() { return std::string(bytes_.View(current_->span(), &scratch_)); }

 private:
  const absl::Cord& frame_;
  const api::CordBytes bytes_;
  const api::CordFields* current_ = nullptr;
  std::string scratch_;
  bool ok_ = true;
};

// What one frame may still hold.
struct Budget {
  size_t elements = kFrameElementsMax;
  size_t entries = kFrameEntriesMax;

  // False, and the reader fails, if nothing is left.
  static bool Take(FrameReader& reader, size_t* left) {
    if (*left == 0) {
      reader.Fail();
      return false;
    }
    --*left;
    return true;
  }
};

// Longest duration taken: about a century, so that it can be added to any instant.
constexpr uint64_t kMicrosecondsMax = uint64_t{100} * 366 * 86400 * 1000000 / 2;

Duration ReadMicroseconds(FrameReader& reader) {
  const uint64_t value = std::min(reader.ReadVarint(), kMicrosecondsMax);
  return std::chrono::microseconds(static_cast<int64_t>(value));
}

uint32_t ReadUint32(FrameReader& reader) {
  const uint64_t value = reader.ReadVarint();
  if (value > std::numeric_limits<uint32_t>::max()) reader.Fail();
  return static_cast<uint32_t>(value);
}

template <typename Id>
Id ReadId(FrameReader& reader) {
  return Id(reader.ReadVarint());
}

// An enumerator in [1, last]; anything else fails the reader.
template <typename Enum>
Enum ReadEnum(FrameReader& reader, Enum last) {
  const uint64_t value = reader.ReadVarint();
  if (value == 0 || value > static_cast<uint64_t>(last)) {
    reader.Fail();
    return last;
  }
  return static_cast<Enum>(value);
}

Piece ReadChunk(FrameReader& reader) {
  Piece piece;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 3) piece.data = reader.ReadBytes();
    if (field.type != kWireVarint) return;
    if (field.number == 1) piece.cargo = ReadEnum(reader, Cargo::kReply);
    if (field.number == 2) piece.lane = reader.ReadVarint();
    if (field.number == 4) piece.last = reader.ReadVarint() != 0;
  });
  return piece;
}

Hello ReadHello(FrameReader& reader) {
  Hello hello;
  hello.format = 0;
  reader.ReadNested([&](Field field) {
    if (field.number == 8 && field.type == kWireBytes) {
      hello.peer_address = reader.ReadString();
      return;
    }
    if (field.type != kWireVarint) return;
    switch (field.number) {
      case 1:
        hello.cluster = ReadId<ClusterId>(reader);
        break;
      case 2:
        hello.store = ReadId<StoreId>(reader);
        break;
      case 3:
        hello.to_store = ReadId<StoreId>(reader);
        break;
      case 4:
        hello.format = ReadUint32(reader);
        break;
      case 5:
        hello.wall_us = reader.ReadVarint();
        break;
      case 6:
        hello.lease_duration = ReadMicroseconds(reader);
        break;
      case 7:
        hello.clock_rate_error_max_ppb = reader.ReadVarint();
        break;
      case 9:
        hello.known_version = ReadUint32(reader);
        break;
    }
  });
  return hello;
}

LogPosition ReadPosition(FrameReader& reader) {
  LogPosition position;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      position.term = ReadId<Term>(reader);
    } else if (field.type == kWireVarint && field.number == 2) {
      position.index = ReadId<Index>(reader);
    }
  });
  return position;
}

Entry ReadEntry(FrameReader& reader) {
  Entry entry;
  bool typed = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 4) {
      entry.payload = reader.ReadBytes();
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 1) {
      entry.term = ReadId<Term>(reader);
    } else if (field.number == 2) {
      entry.index = ReadId<Index>(reader);
    } else if (field.number == 3) {
      entry.type = ReadEnum(reader, EntryType::kConfig);
      typed = true;
    }
  });
  // An entry that cannot be understood must not be skipped: the log would have a hole.
  if (!typed) reader.Fail();
  return entry;
}

ProbeRequest ReadProbeRequest(FrameReader& reader) {
  ProbeRequest body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.attempt = reader.ReadVarint();
    } else if (field.type == kWireBytes && field.number == 2) {
      body.last = ReadPosition(reader);
    }
  });
  return body;
}

ProbeReply ReadProbeReply(FrameReader& reader) {
  ProbeReply body;
  bool has_status = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 4) {
      body.last = ReadPosition(reader);
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 1) {
      body.attempt = reader.ReadVarint();
    } else if (field.number == 2) {
      body.status = ReadEnum(reader, ProbeStatus::kNotNow);
      has_status = true;
    } else if (field.number == 3) {
      body.term = ReadId<Term>(reader);
    } else if (field.number == 5) {
      body.nonce = ReadId<Nonce>(reader);
    } else if (field.number == 6) {
      body.bound_to = ReadId<ReplicaId>(reader);
    } else if (field.number == 7) {
      body.bound_term = ReadId<Term>(reader);
    }
  });
  if (!has_status) reader.Fail();
  return body;
}

VoteRequest ReadVoteRequest(FrameReader& reader) {
  VoteRequest body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 1) {
      body.last = ReadPosition(reader);
    } else if (field.type == kWireVarint && field.number == 2) {
      body.nonce = ReadId<Nonce>(reader);
    } else if (field.type == kWireVarint && field.number == 3) {
      body.released_term = ReadId<Term>(reader);
    }
  });
  return body;
}

VoteReply ReadVoteReply(FrameReader& reader) {
  VoteReply body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.granted = reader.ReadVarint() != 0;
    }
  });
  return body;
}

AppendRequest ReadAppendRequest(FrameReader& reader, Budget& budget) {
  AppendRequest body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 1) {
      body.previous = ReadPosition(reader);
    } else if (field.type == kWireBytes && field.number == 2) {
      if (Budget::Take(reader, &budget.entries)) body.entries.push_back(ReadEntry(reader));
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 3) {
      body.commit = ReadId<Index>(reader);
    } else if (field.number == 4) {
      body.epoch = ReadId<Epoch>(reader);
    } else if (field.number == 5) {
      body.read_context = reader.ReadVarint();
    } else if (field.number == 6) {
      body.held_by_all = ReadId<Index>(reader);
    }
  });
  return body;
}

AppendReply ReadAppendReply(FrameReader& reader) {
  AppendReply body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 3) {
      body.conflict_hint = ReadPosition(reader);
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 1) {
      body.accepted = reader.ReadVarint() != 0;
    } else if (field.number == 2) {
      body.match = ReadId<Index>(reader);
    } else if (field.number == 4) {
      body.bound_epoch = ReadId<Epoch>(reader);
    } else if (field.number == 5) {
      body.read_context = reader.ReadVarint();
    }
  });
  return body;
}

PullRequest ReadPullRequest(FrameReader& reader) {
  PullRequest body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.attempt = reader.ReadVarint();
    } else if (field.type == kWireBytes && field.number == 2) {
      body.after = ReadPosition(reader);
    }
  });
  return body;
}

PullReply ReadPullReply(FrameReader& reader, Budget& budget) {
  PullReply body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.attempt = reader.ReadVarint();
    } else if (field.type == kWireBytes && field.number == 2) {
      body.previous = ReadPosition(reader);
    } else if (field.type == kWireVarint && field.number == 3) {
      body.matched = reader.ReadVarint() != 0;
    } else if (field.type == kWireBytes && field.number == 4) {
      if (Budget::Take(reader, &budget.entries)) body.entries.push_back(ReadEntry(reader));
    } else if (field.type == kWireBytes && field.number == 5) {
      body.donor_last = ReadPosition(reader);
    }
  });
  return body;
}

Release ReadRelease(FrameReader& reader) {
  Release body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.released_term = ReadId<Term>(reader);
    } else if (field.type == kWireVarint && field.number == 2) {
      body.target = ReadId<ReplicaId>(reader);
    }
  });
  return body;
}

// The number that is the only field of a ReleaseAck and a ReleaseQuery.
template <typename Id>
Id ReadOneId(FrameReader& reader) {
  Id id;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      id = ReadId<Id>(reader);
    }
  });
  return id;
}

SnapshotChunk ReadSnapshotChunk(FrameReader& reader) {
  SnapshotChunk body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 3) {
      body.position = ReadPosition(reader);
    } else if (field.type == kWireBytes && field.number == 5) {
      body.data = reader.ReadBytes();
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 1) {
      body.snapshot_id = reader.ReadVarint();
    } else if (field.number == 2) {
      body.sequence = reader.ReadVarint();
    } else if (field.number == 4) {
      body.crc32c = ReadUint32(reader);
    } else if (field.number == 6) {
      body.last = reader.ReadVarint() != 0;
    }
  });
  return body;
}

SnapshotAck ReadSnapshotAck(FrameReader& reader) {
  SnapshotAck body;
  bool has_status = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 4) {
      body.reply = reader.ReadBytes();
    } else if (field.type != kWireVarint) {
      return;
    } else if (field.number == 1) {
      body.snapshot_id = reader.ReadVarint();
    } else if (field.number == 2) {
      body.next_sequence = reader.ReadVarint();
    } else if (field.number == 3) {
      body.status = ReadEnum(reader, SnapshotStatus::kLost);
      has_status = true;
    }
  });
  if (!has_status) reader.Fail();
  return body;
}

Removed ReadRemoved(FrameReader& reader) {
  Removed body;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      body.generation = ReadId<Generation>(reader);
    } else if (field.type == kWireBytes && field.number == 2) {
      body.absorbed = reader.ReadBytes();
    }
  });
  return body;
}

Repair ReadRepair(FrameReader& reader) {
  Repair body;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireBytes || field.number != 1) return;
    body.data = reader.ReadBytes();
  });
  return body;
}

Stamp ReadStamp(FrameReader& reader) {
  Stamp stamp;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 4) stamp.lineages = reader.ReadBytes();
    if (field.type != kWireVarint) return;
    if (field.number == 1) stamp.incarnation = reader.ReadVarint();
    if (field.number == 2) stamp.sequence = reader.ReadVarint();
    if (field.number == 3) stamp.view = reader.ReadVarint();
  });
  return stamp;
}

// Returns whether the field was a body.
bool ReadBody(FrameReader& reader, uint32_t number, Budget& budget, MessageBody* body) {
  switch (number) {
    case 16:
      *body = ReadProbeRequest(reader);
      return true;
    case 17:
      *body = ReadProbeReply(reader);
      return true;
    case 18:
      *body = ReadVoteRequest(reader);
      return true;
    case 19:
      *body = ReadVoteReply(reader);
      return true;
    case 20:
      *body = ReadAppendRequest(reader, budget);
      return true;
    case 21:
      *body = ReadAppendReply(reader);
      return true;
    case 22:
      *body = ReadPullRequest(reader);
      return true;
    case 23:
      *body = ReadPullReply(reader, budget);
      return true;
    case 24:
      *body = ReadRelease(reader);
      return true;
    case 25:
      *body = ReleaseAck{ReadOneId<Term>(reader)};
      return true;
    case 26:
      *body = ReleaseQuery{ReadOneId<Term>(reader)};
      return true;
    case 27:
      *body = ReadSnapshotChunk(reader);
      return true;
    case 28:
      *body = ReadSnapshotAck(reader);
      return true;
    case 29:
      *body = ReadRemoved(reader);
      return true;
    case 30:
      *body = ReadRepair(reader);
      return true;
    default:
      return false;
  }
}

// Reads a number of GroupMessage's header; returns whether the field was one.
bool ReadHeader(FrameReader& reader, uint32_t number, Message* message) {
  switch (number) {
    case 1:
      message->range = ReadId<RangeId>(reader);
      return true;
    case 2:
      message->generation = ReadId<Generation>(reader);
      return true;
    case 3:
      message->from = ReadId<ReplicaId>(reader);
      return true;
    case 4:
      message->to = ReadId<ReplicaId>(reader);
      return true;
    case 5:
      message->from_store = ReadId<StoreId>(reader);
      return true;
    case 6:
      message->to_store = ReadId<StoreId>(reader);
      return true;
    case 7:
      message->term = ReadId<Term>(reader);
      return true;
    default:
      return false;
  }
}

// Nothing if the message says something unknown.
std::optional<Message> ReadMessage(FrameReader& reader, Budget& budget) {
  Message message;
  bool has_body = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && ReadHeader(reader, field.number, &message)) return;
    if (field.type == kWireBytes && field.number == 90) message.stamp = ReadStamp(reader);
    if (field.type == kWireBytes && ReadBody(reader, field.number, budget, &message.body)) {
      has_body = true;
    }
  });
  if (!has_body) return std::nullopt;
  return message;
}

ForwardRequestId ReadRequestId(FrameReader& reader) {
  ForwardRequestId id;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireVarint || field.number > 4) return;
    const uint64_t value = reader.ReadVarint();
    if (field.number == 1) id.client_id = value;
    if (field.number == 2) id.sequence = value;
    if (field.number == 3) id.acked_below = value;
    if (field.number == 4) id.issued_at_ms = value;
  });
  return id;
}

// Reads a number of ForwardRequest; returns whether the field was one.
bool ReadRequestNumber(FrameReader& reader, uint32_t number, ForwardRequest* request) {
  switch (number) {
    case 1:
      request->id = reader.ReadVarint();
      return true;
    case 2:
      request->hops = ReadUint32(reader);
      return true;
    case 3:
      request->kind = ReadEnum(reader, ForwardKind::kInquiry);
      return true;
    case 4:
      request->payload.range = ReadId<RangeId>(reader);
      return true;
    case 5:
      request->payload.generation = ReadId<Generation>(reader);
      return true;
    case 6:
      request->payload.operation = ReadUint32(reader);
      return true;
    case 11:
      request->payload.read_index = reader.ReadVarint() != 0;
      return true;
    case 12:
      request->target = ReadId<StoreId>(reader);
      return true;
    case 13:
      request->time_left = ReadMicroseconds(reader);
      return true;
    case 14:
      request->payload.early = reader.ReadVarint() != 0;
      return true;
    default:
      return false;
  }
}

ForwardRequest ReadRequest(FrameReader& reader) {
  ForwardRequest request;
  bool has_kind = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && ReadRequestNumber(reader, field.number, &request)) {
      has_kind = has_kind || field.number == 3;
    } else if (field.type == kWireBytes && field.number == 7) {
      request.payload.body = reader.ReadBytes();
    } else if (field.type == kWireBytes && field.number == 8) {
      request.payload.id = ReadRequestId(reader);
    } else if (field.type == kWireBytes && field.number == 9) {
      request.payload.first_key = reader.ReadString();
    } else if (field.type == kWireBytes && field.number == 10) {
      request.payload.last_key = reader.ReadString();
    }
  });
  if (!has_kind) reader.Fail();
  return request;
}

ForwardReply ReadReply(FrameReader& reader, Budget& budget) {
  ForwardReply reply;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      reply.id = reader.ReadVarint();
    } else if (field.type == kWireVarint && field.number == 2) {
      reply.outcome = ReadUint32(reader);
    } else if (field.type == kWireBytes && field.number == 3) {
      reply.body = reader.ReadBytes();
    } else if (field.type == kWireBytes && field.number == 4) {
      reply.message = reader.ReadString();
    } else if (field.type == kWireBytes && field.number == 5) {
      if (!Budget::Take(reader, &budget.elements)) return;
      if (!reply.descriptors.emplace_back().ParseFromString(reader.ReadString())) reader.Fail();
    } else if (field.type == kWireVarint && field.number == 6) {
      reply.leader_store = ReadId<StoreId>(reader);
    } else if (field.type == kWireVarint && field.number == 7) {
      reply.retry_after = ReadMicroseconds(reader);
    }
  });
  return reply;
}

lease::SupportRequest ReadSupportRequest(FrameReader& reader) {
  lease::SupportRequest request;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireVarint || field.number > 4) return;
    const uint64_t value = reader.ReadVarint();
    if (field.number == 1) request.epoch = Epoch(value);
    if (field.number == 2) request.round = Round(value);
    if (field.number == 3) request.echo = Nonce(value);
    // A length that would overflow stands for the longest lease, like zero.
    if (field.number == 4) request.length = std::chrono::microseconds(value >> 32 == 0 ? value : 0);
  });
  return request;
}

lease::SupportReply ReadSupportReply(FrameReader& reader) {
  lease::SupportReply reply;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireVarint || field.number > 5) return;
    const uint64_t value = reader.ReadVarint();
    if (field.number == 1) reply.epoch = Epoch(value);
    if (field.number == 2) reply.round = Round(value);
    if (field.number == 3) reply.supported = value != 0;
    if (field.number == 4) reply.lowest_accepted = Epoch(value);
    if (field.number == 5) reply.nonce = Nonce(value);
  });
  return reply;
}

lease::Vitals ReadVitals(FrameReader& reader) {
  lease::Vitals vitals;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireVarint || field.number - 1 >= std::size(lease::kVitalsFields)) return;
    vitals.*lease::kVitalsFields[field.number - 1] = reader.ReadVarint();
  });
  return vitals;
}

// Nothing if the message says something unknown.
std::optional<lease::LeaseMessage> ReadLeaseMessage(FrameReader& reader) {
  lease::LeaseMessage message;
  bool has_body = false;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireVarint && field.number == 1) {
      message.from = ReadId<StoreId>(reader);
    } else if (field.type == kWireVarint && field.number == 2) {
      message.to = ReadId<StoreId>(reader);
    } else if (field.type == kWireBytes && field.number == 3) {
      message.body = ReadSupportRequest(reader);
      has_body = true;
    } else if (field.type == kWireBytes && field.number == 4) {
      message.body = ReadSupportReply(reader);
      has_body = true;
    } else if (field.type == kWireBytes && field.number == 90) {
      message.stamp = ReadStamp(reader);
    } else if (field.type == kWireBytes && field.number == 100) {
      message.vitals = ReadVitals(reader);
    }
  });
  if (!has_body) return std::nullopt;
  return message;
}

absl::Status Malformed(absl::string_view what, size_t size) {
  return absl::InvalidArgumentError(absl::StrCat("a frame of ", what, " from another store (", size,
                                                 " bytes) is malformed or beyond a limit"));
}

}  // namespace

absl::StatusOr<Frame> DecodeFrame(const absl::Cord& bytes) {
  if (bytes.size() > kFrameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a frame of ", bytes.size(), " bytes from another store; the limit is ", kFrameBytesMax));
  }
  FrameReader reader(bytes);
  Budget budget;
  Frame frame;
  reader.ReadNested([&](Field field) {
    if (field.type != kWireBytes || field.number > 5) return;
    if (!Budget::Take(reader, &budget.elements)) return;
    if (field.number == 1) {
      frame.hello = ReadHello(reader);
    } else if (field.number == 2) {
      std::optional<Message> message = ReadMessage(reader, budget);
      if (message.has_value()) frame.messages.push_back(*std::move(message));
    } else if (field.number == 3) {
      frame.requests.push_back(ReadRequest(reader));
    } else if (field.number == 4) {
      frame.replies.push_back(ReadReply(reader, budget));
    } else {
      frame.pieces.push_back(ReadChunk(reader));
    }
  });
  if (!reader.ok()) return Malformed("messages", bytes.size());
  return frame;
}

absl::StatusOr<LeaseFrame> DecodeLeaseFrame(const absl::Cord& bytes) {
  FrameReader reader(bytes);
  size_t left = kLeaseMessagesMax;
  LeaseFrame frame;
  reader.ReadNested([&](Field field) {
    if (field.type == kWireBytes && field.number == 1) {
      frame.hello = ReadHello(reader);
    } else if (field.type == kWireBytes && field.number == 2) {
      if (!Budget::Take(reader, &left)) return;
      std::optional<lease::LeaseMessage> message = ReadLeaseMessage(reader);
      if (message.has_value()) frame.messages.push_back(*std::move(message));
    }
  });
  if (!reader.ok()) return Malformed("lease messages", bytes.size());
  return frame;
}

}  // namespace rasputin::consensus::wire
