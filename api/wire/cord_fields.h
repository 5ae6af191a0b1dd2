// Reads protobuf's wire format from a Cord without copying.
//
// This code knows tags, varints and lengths, but no message types. Any input is safe: a reader
// stops at malformed bytes and reports them. A reader is not thread-safe and must not outlive its
// Cord.

#ifndef RASPUTIN_API_WIRE_CORD_FIELDS_H_
#define RASPUTIN_API_WIRE_CORD_FIELDS_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/wire/field_head.h"

namespace rasputin::api {

// A part of a Cord.
struct ByteSpan {
  uint64_t offset = 0;
  uint64_t size = 0;
};

// Gives access to parts of a Cord. It remembers the chunk that it used last, so that reading
// neighbouring parts is cheap. Even its const methods are therefore not thread-safe.
class CordBytes {
 public:
  explicit CordBytes(const absl::Cord& cord)
      : cord_(&cord), chunk_(cord.TryFlat().value_or(absl::string_view())) {}

  // Returns the bytes from `offset` to the end of their chunk. `offset` must lie within the Cord.
  absl::string_view ChunkAt(uint64_t offset) const {
    if (offset - chunk_offset_ >= chunk_.size()) FindChunk(offset);
    const uint64_t skipped = offset - chunk_offset_;
    return {chunk_.data() + skipped, chunk_.size() - skipped};
  }
  // Returns the bytes of `span`, copying them to `scratch` only if they lie in several chunks. The
  // result is valid as long as both the Cord and `scratch` are.
  absl::string_view View(ByteSpan span, std::string* scratch) const;
  void AppendTo(ByteSpan span, std::string* out) const;
  bool Equals(ByteSpan span, absl::string_view other) const;
  // Returns a Cord that shares the bytes of `span`.
  absl::Cord Sub(ByteSpan span) const { return cord_->Subcord(span.offset, span.size); }

 private:
  void FindChunk(uint64_t offset) const;

  const absl::Cord* cord_;
  mutable absl::string_view chunk_;
  mutable uint64_t chunk_offset_ = 0;  // Where `chunk_` begins in the Cord.
};

// Walks the fields of one message.
class CordFields {
 public:
  explicit CordFields(const absl::Cord& cord) : bytes_(cord), end_(cord.size()) {}

  // Moves to the next field. Returns false at the end or at malformed bytes; ok() tells which.
  bool Next() { return ok_ && next_ < end_ && ReadField(); }
  bool ok() const { return ok_; }
  uint64_t offset() const { return next_; }  // Locates the next field in the whole Cord.

  uint32_t field() const { return head_.field(); }
  WireType type() const { return head_.type(); }
  uint64_t number() const { return head_.number; }  // The value of a field that is not kBytes.
  ByteSpan span() const { return span_; }           // Locates a kBytes payload in the whole Cord.
  // Returns a reader for the message in the current kBytes field. Call it before the next Next().
  CordFields Message() const { return At(span_); }
  // Returns a reader for the message in `span`, which must not begin before the current field.
  CordFields At(ByteSpan span) const {
    CordFields inner = *this;
    inner.end_ = span.offset + span.size;
    inner.next_ = span.offset;
    return inner;
  }

 private:
  bool ReadField();

  CordBytes bytes_;
  uint64_t end_ = 0;   // Where the message ends.
  uint64_t next_ = 0;  // Where the field after the current one begins.
  bool ok_ = true;
  FieldHead head_;
  ByteSpan span_;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_WIRE_CORD_FIELDS_H_
