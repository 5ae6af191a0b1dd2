// Turns a header that nghttp2 cannot decode into several that it can, without moving a byte.
//
// nghttp2 ends the connection at a name or value of more than 64 KiB, and has no option against
// that. Such a call is refused for its size whatever it says. So the splitter shortens the text to
// between 16 and 33 KiB, and overwrites the rest with further headers. HPACK's table stays in step
// with the client's, because the shortened header empties it just as the whole one would (RFC 7541,
// 4.4). The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_FIELD_SPLITTER_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_FIELD_SPLITTER_H_

#include <cstddef>
#include <cstdint>

namespace rasputin::server {

class FieldSplitter {
 public:
  // This is the longest encoded name or value that nghttp2 takes.
  static constexpr size_t kTextBytesMax = 64 << 10;

  // Takes the next byte of one header block, and returns the byte that replaces it.
  uint8_t Pass(uint8_t byte);

 private:
  // Says what the next byte belongs to.
  enum class Part : uint8_t { kField, kIndex, kFirstLength, kLength, kText, kFiller };

  void BeginField(uint8_t byte);
  uint8_t PassLength(uint8_t byte);
  uint8_t NextFiller();
  Part NextPart() const;

  Part part_ = Part::kField;
  int texts_left_ = 0;  // This many of the field's name and value have not begun.
  bool huffman_ = false;
  int shift_ = 0;  // The weight of the length's next byte.
  size_t text_left_ = 0;
  size_t filler_left_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_FIELD_SPLITTER_H_
