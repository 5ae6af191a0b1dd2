// Tells the front end which messages of Pipeline came on the same stream.
//
// The completion of a message may implement this interface beside CallCompletion. A message whose
// completion does not is treated as a stream of its own. It is used inside the shard only.

#ifndef RASPUTIN_SERVER_PORTS_STREAM_MEMBER_H_
#define RASPUTIN_SERVER_PORTS_STREAM_MEMBER_H_

#include <cstdint>

#include "server/ports/ports.h"

namespace rasputin::server {

class StreamMember {
 public:
  // Returns a number that no other stream of this process has, or 0 if there is no stream.
  virtual uint64_t stream_number() const = 0;

 protected:
  ~StreamMember() = default;
};

inline uint64_t StreamNumberOf(const CallCompletion* completion) {
  const auto* member = dynamic_cast<const StreamMember*>(completion);
  return member == nullptr ? 0 : member->stream_number();
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_PORTS_STREAM_MEMBER_H_
