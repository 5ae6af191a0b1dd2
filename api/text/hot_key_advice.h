// Says what helps against a hot key, for the reasons of decisions and for the command line.
//
// The function is pure.

#ifndef RASPUTIN_API_TEXT_HOT_KEY_ADVICE_H_
#define RASPUTIN_API_TEXT_HOT_KEY_ADVICE_H_

namespace rasputin::api {

// Takes a rasputin.type.v1.HotKey, and returns a clause in the imperative.
template <typename HotKey>
const char* HotKeyAdvice(const HotKey& hot) {
  if (hot.has_partition()) return "spread its records over more partitions or streams";
  const bool is_written = hot.write_share() > 0.25;
  if (hot.is_item()) {
    return is_written ? "spread its writes over more names" : "cache it in the clients";
  }
  return is_written ? "spread its writes over more keys, and change a counter with adds"
                    : "cache it, read it with a staleness, or spread copies over more keys";
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_HOT_KEY_ADVICE_H_
