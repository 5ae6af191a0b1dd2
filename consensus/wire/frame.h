// What travels between stores, as plain values, and its encoding as the protobuf messages of
// api/rasputin/peer/v1/peer.proto.
//
// Encoded and decoded by hand, so that payloads are passed by reference and never copied when they
// are large. Not responsible for streams, versions or authentication (server/net/peer). Pure
// functions; thread-safe.
//
// Decoding takes anything: what is malformed or beyond a limit is an InvalidArgument error; unknown
// fields are skipped, and messages of an unknown kind dropped, as if they had been lost.

#ifndef RASPUTIN_CONSENSUS_WIRE_FRAME_H_
#define RASPUTIN_CONSENSUS_WIRE_FRAME_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "consensus/core/message.h"
#include "consensus/core/types.h"
#include "consensus/lease/message.h"
#include "consensus/wire/forward_request.h"
#include "consensus/wire/transfer.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::consensus::wire {

// Format of the frames, carried by Hello. Both have the same bytes, but programs that do not know
// cluster version 16 refuse the higher one.
inline constexpr uint32_t kFormat = 2;
inline constexpr uint32_t kFormatOfVersion15 = 1;
// Limits of one frame; a sender that has more splits (see EncodedBytes). One event of a keyspace
// may hold two values of 32 MiB.
inline constexpr size_t kFrameBytesMax = size_t{96} << 20;
inline constexpr size_t kFrameElementsMax = 131072;  // Messages, requests and replies together.
inline constexpr size_t kFrameEntriesMax = size_t{1} << 20;  // Log entries, over all messages.
inline constexpr size_t kLeaseMessagesMax = 4096;
// Byte strings up to this size are copied into the frame's flat parts, larger ones referenced.
inline constexpr size_t kCopiedBytesMax = 512;

// First on each stream; in each frame of a lease stream, for the clock.
struct Hello {
  ClusterId cluster;
  StoreId store;
  StoreId to_store;
  uint32_t format = kFormat;
  // The sender's wall clock, microseconds since the Unix epoch; 0: not said. Decoded as any number.
  uint64_t wall_us = 0;
  Duration lease_duration{};              // Sent in whole microseconds, rounded down.
  uint64_t clock_rate_error_max_ppb = 0;  // Parts per 10^9.
  std::string peer_address{};             // Valid UTF-8; empty: not said.
  uint32_t known_version = 0;             // The newest cluster version of the sender; 0 means 1.
};

struct ForwardRequestId {
  uint64_t client_id = 0;
  uint64_t sequence = 0;
  uint64_t acked_below = 0;
  uint64_t issued_at_ms = 0;
};

// The operation is numbered as in kv/format/operation.h. A newer store may send any number.
using ForwardRequest = BasicForwardRequest<uint32_t, ForwardRequestId>;

struct ForwardReply {
  uint64_t id = 0;
  uint32_t outcome = 0;  // Numbered as in range/types/request.h.
  absl::Cord body;
  std::string message;  // Valid UTF-8, or the generated parser refuses it (this one does not look).
  std::vector<type::v1::RangeDescriptor> descriptors;
  StoreId leader_store;
  Duration retry_after{};  // As ForwardRequest::time_left.
  std::string phases;      // See peer.v1.ForwardReply.
};

// A part of an encoded frame that holds one large element [H-28].
struct Piece {
  Cargo cargo = Cargo::kOtherMessage;
  uint64_t lane = 0;  // With `cargo` it names the element. For a message it is the id of the range.
  absl::Cord data;
  bool last = false;
};

// A decoded frame of PeerService.Replicate.
struct Frame {
  std::optional<Hello> hello;
  std::vector<Message> messages;
  std::vector<ForwardRequest> requests;
  std::vector<ForwardReply> replies;
  // A lane has at most one piece in a frame. It comes before the whole elements of that lane.
  std::vector<Piece> pieces;
};

// An encoded ReplicateRequest. Limits are the caller's business (see EncodedBytes).
absl::Cord EncodeFrame(absl::Span<const Message> messages,
                       absl::Span<const ForwardRequest> requests = {},
                       absl::Span<const ForwardReply> replies = {});
// The first frame of a stream of either kind.
absl::Cord EncodeHelloFrame(const Hello& hello);
absl::Cord EncodePieceFrame(const Piece& piece);
// What one element adds to a frame, in bytes.
size_t EncodedBytes(const Message& message);
size_t EncodedBytes(const ForwardRequest& request);
size_t EncodedBytes(const ForwardReply& reply);

// Payloads above kCopiedBytesMax refer to the memory of `bytes`.
absl::StatusOr<Frame> DecodeFrame(const absl::Cord& bytes);

// A decoded frame of PeerService.Leases.
struct LeaseFrame {
  std::optional<Hello> hello;
  std::vector<lease::LeaseMessage> messages;
};

// An encoded LeasesRequest.
absl::Cord EncodeLeaseFrame(absl::Span<const lease::LeaseMessage> messages);
// Returns a field of so many bytes, which all versions skip.
absl::Cord EncodeLeasePadding(size_t bytes);
absl::StatusOr<LeaseFrame> DecodeLeaseFrame(const absl::Cord& bytes);

}  // namespace rasputin::consensus::wire

#endif  // RASPUTIN_CONSENSUS_WIRE_FRAME_H_
