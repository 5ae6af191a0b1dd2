// See request_stamp.h.

#include "client/internal/request_stamp.h"

#include <unistd.h>

#include <random>

namespace rasputin::client {

uint64_t RandomId() {
  uint64_t id = 0;
  if (getentropy(&id, sizeof(id)) != 0) {
    // A sandbox may forbid that call.
    std::random_device device("/dev/urandom");
    id = (uint64_t{device()} << 32) | device();
  }
  return id == 0 ? 1 : id;
}

}  // namespace rasputin::client
