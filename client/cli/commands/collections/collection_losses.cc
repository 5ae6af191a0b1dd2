// See collection_losses.h.

#include "client/cli/commands/collections/collection_losses.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/restores/closed_name.h"
#include "api/text/amounts.h"
#include "client/admin.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/log.h"
#include "client/timeseries.h"

namespace rasputin::client {
namespace {

using type::v1::CollectionOptions;

ClientOptions OptionsOfMeasuring(const Context& context) {
  ClientOptions options = context.options;
  options.ends_at = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  return options;
}

// A limit of 0 is none.
bool IsTighter(uint64_t before, uint64_t after) {
  return after != 0 && (before == 0 || after < before);
}

bool ShortensRetention(const CollectionOptions& before, const CollectionOptions& after) {
  return IsTighter(before.retention_ms(), after.retention_ms()) ||
         IsTighter(before.retention_bytes(), after.retention_bytes());
}

std::string KeptTimeText(uint64_t ms) { return ms == 0 ? "ever" : MillisecondsText(ms); }

// Describes each change that removes data. The cluster refuses levels of another shape.
std::vector<std::string> ShortenedLimits(const CollectionOptions& before,
                                         const CollectionOptions& after) {
  std::vector<std::string> changes;
  const auto add = [&](const std::string& what, uint64_t old_ms, const std::string& new_text) {
    changes.push_back(absl::StrCat(what, " for ", new_text, " instead of ", KeptTimeText(old_ms)));
  };
  if (IsTighter(before.retention_ms(), after.retention_ms())) {
    add(before.has_keyspace() ? "changes" : "records", before.retention_ms(),
        MillisecondsText(after.retention_ms()));
  }
  if (const uint64_t old = before.retention_bytes(); IsTighter(old, after.retention_bytes())) {
    changes.push_back(absl::StrCat(api::SizeText(static_cast<double>(after.retention_bytes())),
                                   " of each partition instead of ",
                                   old == 0 ? "all" : api::SizeText(static_cast<double>(old))));
  }
  for (int i = 0; i < before.levels_size() && before.levels_size() == after.levels_size(); ++i) {
    const type::v1::Level& old = before.levels(i);
    if (!IsTighter(old.keep_ms(), after.levels(i).keep_ms())) continue;
    add("cells of " + MillisecondsText(old.interval_ms()), old.keep_ms(),
        MillisecondsText(after.levels(i).keep_ms()));
  }
  if (after.history_retention_ms() < before.history_retention_ms()) {
    add("replaced and deleted values", before.history_retention_ms(),
        after.history_retention_ms() == 0 ? "no time"
                                          : MillisecondsText(after.history_retention_ms()));
  }
  return changes;
}

struct TrimmedRecords {
  uint64_t doomed = 0;
  uint64_t all = 0;
};

// The records of a partition are taken to have the same size.
absl::Status AddTrimmedOfStream(Log* logs, const log::v1::DescribeRequest& stream,
                                const CollectionOptions& after, TrimmedRecords* records) {
  const auto described = logs->Describe(stream);
  if (!described.ok()) return described.status();
  for (const log::v1::Partition& one : described->partitions()) {
    const uint64_t count = one.end_offset() - one.oldest_offset();
    uint64_t doomed = 0;
    if (after.retention_bytes() != 0 && one.size_bytes() > after.retention_bytes()) {
      doomed = count - static_cast<uint64_t>(static_cast<double>(count) *
                                             static_cast<double>(after.retention_bytes()) /
                                             static_cast<double>(one.size_bytes()));
    }
    if (count != 0 && after.retention_ms() != 0 && after.retention_ms() < Context::NowMs()) {
      log::v1::ReadRequest read;
      read.set_collection(stream.collection());
      read.set_stream(stream.stream());
      read.set_partition(one.partition());
      read.set_from_time_ms(Context::NowMs() - after.retention_ms());
      read.set_limit(1);
      const absl::Status status =
          logs->ReadPartition(read, [&](const log::v1::ReadResponse& first) {
            const uint64_t kept_from =
                std::clamp(first.next_offset(), one.oldest_offset(), one.end_offset());
            doomed = std::max(doomed, kept_from - one.oldest_offset());
            return false;
          });
      if (!status.ok()) return status;
    }
    records->doomed += doomed;
    records->all += count;
  }
  return absl::OkStatus();
}

absl::Status AddTrimmedOfLog(const ClientOptions& options, const std::string& name,
                             const CollectionOptions& after, TrimmedRecords* records) {
  Log logs(options);
  log::v1::ListRequest list;
  list.set_collection(name);
  log::v1::DescribeRequest stream;
  stream.set_collection(name);
  for (bool more = true; more;) {
    const auto page = logs.List(list);
    if (!page.ok()) return page.status();
    for (const std::string& one : page->streams()) {
      stream.set_stream(one);
      if (absl::Status added = AddTrimmedOfStream(&logs, stream, after, records); !added.ok())
        return added;
      list.set_after(one);
    }
    more = page->more();
  }
  return absl::OkStatus();
}

// Returns a clause on what goes, or "" if only the history is shortened.
absl::StatusOr<std::string> AmountOfUpdate(const ClientOptions& options,
                                           const type::v1::Collection& collection,
                                           const CollectionOptions& after) {
  if (collection.type() == type::v1::COLLECTION_TYPE_TIMESERIES) {
    timeseries::v1::ListMetricsRequest request;
    request.set_collection(collection.name());
    const auto listed = Timeseries(options).ListMetrics(request);
    if (!listed.ok()) return listed.status();
    return absl::StrCat(", which merges or deletes the older values of ",
                        listed->incomplete() ? "at least " : "", listed->series(), " series");
  }
  if (!ShortensRetention(collection.options(), after)) return "";
  if (collection.type() == type::v1::COLLECTION_TYPE_ETCD) {
    const auto state = backup::KeyspaceClient(options, collection.name()).Describe();
    if (!state.ok()) return state.status();
    return absl::StrCat(", which deletes up to ",
                        api::SizeText(static_cast<double>(state->old_bytes())), " of old values");
  }
  TrimmedRecords records;
  const absl::Status status = AddTrimmedOfLog(options, collection.name(), after, &records);
  if (!status.ok() && records.doomed == 0) return status;
  if (!status.ok()) return ", which trims at least " + Counted(records.doomed, "record") + " now";
  return absl::StrCat(", which trims about ", records.doomed, " of ",
                      Counted(records.all, "record"), " now");
}

// Returns a phrase such as "about 2 GiB in 10 ranges".
absl::StatusOr<std::string> SizeOfCollection(Admin* admin, const std::string& name) {
  const auto ranges = admin->ListRanges(name);
  if (!ranges.ok()) return ranges.status();
  uint64_t bytes = 0;
  absl::Status status;
  for (size_t i = 0; i < ranges->size() && status.ok(); ++i) {
    const auto report = admin->DescribeRange((*ranges)[i].range().range_id());
    status = report.status();
    // Only a leader measures its range.
    if (report.ok() && report->approximate_bytes() == 0 && !report->serving()) {
      status = absl::UnavailableError("a range has no leader, so its size is not known");
    }
    if (report.ok()) bytes += report->approximate_bytes();
  }
  // A range that is missing is no sign that the collection is.
  if (!status.ok() && bytes == 0) return absl::UnavailableError(status.message());
  return absl::StrCat(status.ok() ? "about " : "at least ",
                      api::SizeText(static_cast<double>(bytes)), " in ",
                      Counted(ranges->size(), "range"));
}

}  // namespace

bool UpdateDeletes(const CollectionOptions& before, const CollectionOptions& after) {
  return !ShortenedLimits(before, after).empty();
}

Loss LossOfUpdate(const Context& context, const type::v1::Collection& collection,
                  const CollectionOptions& after) {
  // A collection that a restore has closed answers no reads.
  const absl::StatusOr<std::string> amount =
      collection.closed_by() != 0 ? ""
                                  : AmountOfUpdate(OptionsOfMeasuring(context), collection, after);
  return {absl::StrCat("make collection ", collection.name(), " keep ",
                       absl::StrJoin(ShortenedLimits(collection.options(), after), " and "),
                       amount.value_or("")),
          amount.status()};
}

Loss LossOfDrop(const Context& context, const std::string& name) {
  Admin admin(OptionsOfMeasuring(context));
  const auto found = admin.GetCollection(name);
  const type::v1::Collection collection = found.ok() ? found->collection() : type::v1::Collection();
  const absl::StatusOr<std::string> size =
      SizeOfCollection(&admin, collection.has_loss() ? api::NameWithId(collection) : name);
  const std::string amount = size.ok() ? absl::StrCat(" (", *size, ")") : "";
  if (!collection.has_loss()) {
    return {absl::StrCat("remove collection ", name, " with all its data for good", amount),
            size.status()};
  }
  return {absl::StrCat("remove the damaged collection ", name, " for good, with all that has ",
                       "survived its loss", amount,
                       api::IsSetAside(collection)
                           ? ", after which it cannot be swapped back to try another backup"
                           : ", which `restore --lost` and `collection open` would keep"),
          size.status()};
}

Loss LossOfSwap(const Context& context, const std::vector<type::v1::Collection>& sides) {
  Admin admin(OptionsOfMeasuring(context));
  Loss loss;
  std::vector<std::string> moves;
  for (size_t i = 0; i < sides.size(); ++i) {
    const type::v1::Collection& incoming = sides[i ^ 1U];
    const absl::StatusOr<std::string> size = SizeOfCollection(&admin, api::ServedName(incoming));
    loss.uncounted.Update(size.status());
    moves.push_back(absl::StrCat(sides[i].name(), " hold what is now ", api::NameWithId(incoming),
                                 size.ok() ? absl::StrCat(" (", *size, ")") : "",
                                 incoming.has_loss() ? ", which is damaged and stays closed" : ""));
  }
  loss.what = absl::StrCat(
      "make ", absl::StrJoin(moves, ", and "),
      "; options go with the data and grants stay with the names, and subscribers, followers and "
      "snapshots of both sides fail with HISTORY_GONE",
      context.line.Has("revoke-leases") ? "; client leases with keys there end" : "");
  return loss;
}

}  // namespace rasputin::client
