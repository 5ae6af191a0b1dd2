// See command.h. The header is {format, operation, flags, [checksum], generation, version, origin,
// origin sequence, [session], [early writes]}; see kv/README.md for the bytes.

#include "kv/format/command.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "api/wire/big_endian.h"
#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr uint8_t kFormat = 1;
// The layout is the same. No flag was left, and older programs must not apply such a command.
constexpr uint8_t kUnlimitedFormat = 2;
constexpr uint8_t kFingerprintedFormat = 3;
constexpr uint8_t kHasSession = 1;
constexpr uint8_t kHasEarlyWrites = 2;
constexpr uint8_t kIsEarly = 4;
constexpr uint8_t kIsBounded = 8;
constexpr uint8_t kIsFrugal = 16;
constexpr uint8_t kHasUnconfirmed = 32;
// It takes two bits, so that no single flipped bit switches the check off.
constexpr uint8_t kHasChecksum = 0xc0;
constexpr size_t kChecksumBegin = 3;
constexpr size_t kChecksumEnd = 7;
// A header has three single bytes (format, operation, flags), a checksum and at most 11 varints.
constexpr size_t kHeaderBytesMax = kChecksumEnd + 11 * 10;

uint8_t FormatOf(const Command& command) {
  CHECK(!command.unlimited || !command.fingerprinted) << "[H-26] no format has both marks";
  if (command.fingerprinted) return kFingerprintedFormat;
  return command.unlimited ? kUnlimitedFormat : kFormat;
}

// Returns the CRC-32C of what follows the checksum. It begins with the three bytes before that, as
// a number. `head` has the first bytes of the command, and `rest` the others from `skip` on.
uint32_t ChecksumOfCommand(absl::string_view head, const absl::Cord& rest, size_t skip) {
  auto crc = static_cast<uint32_t>(api::ReadBigEndian(head.substr(0, kChecksumBegin)));
  crc = api::Crc32c(head.substr(kChecksumEnd), crc);
  for (const absl::string_view chunk : rest.Chunks()) {
    crc = api::Crc32c(absl::ClippedSubstr(chunk, skip), crc);
    skip -= std::min(skip, chunk.size());
  }
  return crc;
}

}  // namespace

absl::Cord EncodeCommand(const Command& command) {
  CHECK(IsWrite(command.operation))
      << "operation " << static_cast<int>(command.operation) << " never belongs in a log";
  std::string header;
  header.reserve(kHeaderBytesMax);
  header.push_back(static_cast<char>(FormatOf(command)));
  header.push_back(static_cast<char>(command.operation));
  header.push_back(static_cast<char>(
      (command.session ? kHasSession : 0) | (command.early_writes_open != 0 ? kHasEarlyWrites : 0) |
      (command.early ? kIsEarly : 0) | (command.bounded ? kIsBounded : 0) |
      (command.unconfirmed_ms != 0 ? kHasUnconfirmed : 0) | (command.frugal ? kIsFrugal : 0) |
      (command.has_checksum ? kHasChecksum : 0)));
  if (command.has_checksum) header.resize(kChecksumEnd);
  AppendVarint(command.generation, &header);
  AppendVarint(command.version, &header);
  AppendVarint(command.origin, &header);
  AppendVarint(command.origin_sequence, &header);
  if (command.session) {
    AppendVarint(command.session->client_id, &header);
    AppendVarint(command.session->sequence, &header);
    AppendVarint(command.session->acked_below, &header);
    AppendVarint(command.session->issued_at_ms, &header);
  }
  if (command.early_writes_open != 0) {
    AppendVarint(command.early_writes, &header);
    AppendVarint(command.early_writes_open, &header);
  }
  if (command.unconfirmed_ms != 0) AppendVarint(command.unconfirmed_ms, &header);
  if (command.has_checksum) {
    const uint32_t crc = ChecksumOfCommand(header, command.body, 0);
    header.replace(kChecksumBegin, sizeof crc, api::BigEndian(crc, sizeof crc));
  }
  absl::Cord encoded(std::move(header));
  encoded.Append(command.body);
  return encoded;
}

Operation PeekOperation(const absl::Cord& encoded) {
  return encoded.size() < 2 ? Operation::kNone : static_cast<Operation>(encoded[1]);
}

bool IsDamagedCommand(const absl::Cord& encoded) {
  std::string scratch;
  const absl::string_view head =
      CordBytes(encoded).View({0, std::min(encoded.size(), kChecksumEnd)}, &scratch);
  if (head.size() < kChecksumBegin || (head[2] & kHasChecksum) == 0) return false;
  return head.size() < kChecksumEnd || api::ReadBigEndian(head.substr(kChecksumBegin)) !=
                                           ChecksumOfCommand(head, encoded, kChecksumEnd);
}

absl::StatusOr<Command> DecodeCommand(const absl::Cord& encoded) {
  if (IsDamagedCommand(encoded)) {
    return absl::DataLossError(
        "a command does not match its checksum: check the memory of this machine");
  }
  std::string scratch;
  absl::string_view in =
      CordBytes(encoded).View({0, std::min(encoded.size(), kHeaderBytesMax)}, &scratch);
  const size_t head_size = in.size();
  if (in.size() < 3) return absl::InvalidArgumentError("not a command: shorter than its header");
  const uint8_t format = static_cast<uint8_t>(in[0]);
  const uint8_t operation = static_cast<uint8_t>(in[1]);
  const uint8_t flags = static_cast<uint8_t>(in[2]);
  if (format < kFormat || format > kFingerprintedFormat) {
    return absl::InvalidArgumentError(absl::StrCat("a command has format ", format,
                                                   "; this program knows formats up to ",
                                                   kFingerprintedFormat, ": is it older?"));
  }
  if (!IsWrite(static_cast<Operation>(operation))) {
    return absl::InvalidArgumentError(absl::StrCat("a command has operation ", operation,
                                                   " and flags ", flags,
                                                   ", which this program does not know"));
  }
  Command command;
  command.has_checksum = (flags & kHasChecksum) != 0;
  in.remove_prefix(command.has_checksum ? kChecksumEnd : kChecksumBegin);
  command.operation = static_cast<Operation>(operation);
  bool ok = TakeVarint(&in, &command.generation) && TakeVarint(&in, &command.version) &&
            TakeVarint(&in, &command.origin) && TakeVarint(&in, &command.origin_sequence);
  if (ok && (flags & kHasSession) != 0) {
    RequestId& id = command.session.emplace();
    ok = TakeVarint(&in, &id.client_id) && TakeVarint(&in, &id.sequence) &&
         TakeVarint(&in, &id.acked_below) && TakeVarint(&in, &id.issued_at_ms);
  }
  if (ok && (flags & kHasEarlyWrites) != 0) {
    ok = TakeVarint(&in, &command.early_writes) && TakeVarint(&in, &command.early_writes_open);
  }
  if (ok && (flags & kHasUnconfirmed) != 0) ok = TakeVarint(&in, &command.unconfirmed_ms);
  command.early = (flags & kIsEarly) != 0;
  command.bounded = (flags & kIsBounded) != 0;
  command.frugal = (flags & kIsFrugal) != 0;
  command.unlimited = format == kUnlimitedFormat;
  command.fingerprinted = format == kFingerprintedFormat;
  if (!ok) return absl::InvalidArgumentError("not a command: its header is cut short");
  command.body = encoded.Subcord(head_size - in.size(), encoded.size());
  return command;
}

}  // namespace rasputin::kv
