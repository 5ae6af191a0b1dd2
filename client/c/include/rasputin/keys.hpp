// Defines the options and results of the calls for keys.
//
// They are plain values, whose fields are those of the C interface. An empty collection means
// `default`.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_HPP_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keys.h"
#include "range.hpp"

namespace rasputin {

// A key with its value, which is empty if only keys were asked for.
struct Entry {
  std::string key{};
  std::string value{};
  std::uint64_t version = 0;
  std::uint64_t expires = 0;
  std::uint64_t lease = 0;
  // Only a get and a watch set it.
  std::uint64_t read_version = 0;
};

// What a write, or an operation of a batch or a commit, has found and done. See rasputin_result.
struct Outcome {
  bool success = false;
  bool found = false;
  bool early = false;
  bool value_omitted = false;
  // It is missing if no value was found, and if the value is omitted [L-9].
  std::optional<std::string> value{};
  std::uint64_t version = 0;
  std::uint64_t previous_version = 0;
  std::uint64_t expires = 0;
  std::uint64_t lease = 0;
  std::int64_t sum = 0;
};

// The options of a get. See rasputin_get_options.
struct GetOptions {
  CallOptions call{};
  std::string collection{};
  std::uint64_t at = 0;
  Duration staleness{};
  std::uint64_t at_least_version = 0;
  bool read_index = false;
};

// The options of a set, a compare-and-set or a delete. See rasputin_write_options.
struct WriteOptions {
  CallOptions call{};
  std::string collection{};
  Duration expires_after{};
  std::optional<std::uint64_t> lease{};
  bool quorum = false;
  std::optional<std::string> idempotency_key{};
  bool keep_expiry = false;
};

// One operation of a batch or a commit. See rasputin_operation.
struct Operation {
  // These make the five kinds. A commit takes no compare-and-set, and a batch no add.
  static Operation Get(std::string_view key) { return {RASPUTIN_GET, std::string(key)}; }
  static Operation Set(std::string_view key, std::string_view value) {
    return {RASPUTIN_SET, std::string(key), std::string(value)};
  }
  static Operation CompareAndSet(std::string_view key, std::string_view value,
                                 Condition condition) {
    return {RASPUTIN_COMPARE_AND_SET, std::string(key), std::string(value), std::move(condition)};
  }
  static Operation Delete(std::string_view key) { return {RASPUTIN_DELETE, std::string(key)}; }
  static Operation Add(std::string_view key, std::int64_t amount) {
    Operation add{RASPUTIN_ADD, std::string(key)};
    add.amount = amount;
    return add;
  }

  rasputin_operation_kind kind = RASPUTIN_GET;
  std::string key{};
  std::string value{};
  Condition condition{};
  Duration expires_after{};
  // Only a commit takes these two.
  std::optional<std::uint64_t> lease{};
  std::string collection{};
  // Only an add takes it.
  std::int64_t amount = 0;
  // Only a set and a compare-and-set take it.
  bool keep_expiry = false;
};

// The options of a batch. See rasputin_batch_options.
struct BatchOptions {
  CallOptions call{};
  std::string collection{};
  bool read_index = false;
  bool quorum = false;
};

// The options of a scan. See rasputin_scan_options.
struct ScanOptions {
  CallOptions call{};
  std::string collection{};
  std::uint64_t limit = 0;
  std::uint32_t page_size = 0;
  bool keys_only = false;
  bool snapshot = false;
  bool read_index = false;
  std::uint64_t at = 0;
  Duration staleness{};
  std::uint64_t at_least_version = 0;
  bool reverse = false;
  bool each_page = false;
};

// The entries of a scan.
class ScanRange : public Range<Entry> {
 public:
  // Returns the version that the scan reads, once reading has begun.
  std::uint64_t version() const { return rasputin_scan_version(handle_.get()); }

 private:
  friend class Client;
  ScanRange(Range<Entry> entries, std::shared_ptr<rasputin_scan> handle)
      : Range(std::move(entries)), handle_(std::move(handle)) {}

  std::shared_ptr<rasputin_scan> handle_;
};

namespace detail {

inline rasputin_get_options ToC(const GetOptions& in) {
  return {ToC(in.call),        Text(in.collection), in.at, in.staleness.ms(),
          in.at_least_version, in.read_index,       {}};
}

inline rasputin_write_options ToC(const WriteOptions& in) {
  return {ToC(in.call),
          Text(in.collection),
          in.expires_after.ms(),
          ToC(in.lease),
          in.quorum,
          IdempotencyKey(in.idempotency_key),
          in.keep_expiry,
          {}};
}

inline rasputin_operation ToC(const Operation& in) {
  return {
      in.kind,       Bytes(in.key),       Bytes(in.value), ToC(in.condition), in.expires_after.ms(),
      ToC(in.lease), Text(in.collection), in.amount,       in.keep_expiry,    {}};
}

inline rasputin_batch_options ToC(const BatchOptions& in) {
  return {ToC(in.call), Text(in.collection), in.read_index, in.quorum, {}};
}

inline rasputin_scan_options ToC(const ScanOptions& in) {
  return {ToC(in.call), Text(in.collection), in.limit, in.page_size,      in.keys_only,
          in.snapshot,  in.read_index,       in.at,    in.staleness.ms(), in.at_least_version,
          in.reverse,   in.each_page,        {}};
}

inline Entry From(const rasputin_entry& in) {
  return {From(in.key), From(in.value), in.version, in.expires, in.lease};
}

inline std::optional<Entry> EntryOf(std::string_view key, const rasputin_result& in) {
  if (!in.found) return std::nullopt;
  return Entry{std::string(key), From(in.value), in.version, in.expires, in.lease, in.read_version};
}

inline Outcome From(const rasputin_result& in) {
  return {in.success,
          in.found,
          in.early,
          in.value_omitted,
          IfAvailable(in.value),
          in.version,
          in.previous_version,
          in.expires,
          in.lease,
          in.sum};
}

inline Result<Outcome> OutcomeOrError(const rasputin_result& in) {
  if (in.error != nullptr) return From(*in.error);
  return From(in);
}

inline std::vector<Result<Outcome>> From(const rasputin_batch_result& in) {
  return AllFrom(in.results, in.count, OutcomeOrError);
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_HPP_
