// Takes long values of base64 out of a request in JSON, and puts them into the parsed message.
//
// The parsers of JSON look at each character of a string several times, which would be most of the
// cost of a large put. So they get a text with short stand-ins, and Abseil decodes the values.
// Every string that is as long as a stand-in is taken out, so no other value can be mistaken for
// one. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NET_GATEWAY_LONG_VALUES_H_
#define RASPUTIN_SERVER_NET_GATEWAY_LONG_VALUES_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"

namespace rasputin::server {

class LongValues {
 public:
  static constexpr size_t kStandInCharacters = 1024;
  // The message is parsed before its entries are counted [T-114], so this much text may remain.
  static constexpr size_t kRestBytesMax = 32 << 10;

  // Returns the shortened text. Returns nullopt if there is no long string, if one is not plain
  // base64, if the text has an escape, or if too much else remains.
  std::optional<std::string> TakeFrom(absl::string_view json);
  // Returns false unless each value was that of a field of bytes. The message is then useless.
  bool PutInto(google::protobuf::Message* message);

 private:
  // Returns how many stand-ins it has replaced.
  size_t Replace(google::protobuf::Message* message);

  std::vector<std::string> values_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_GATEWAY_LONG_VALUES_H_
