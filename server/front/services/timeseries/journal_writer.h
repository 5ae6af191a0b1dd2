// Appends the samples of known series to the lanes of their collection's journal [C-52].
//
// Each lane has one command under way, and all samples that arrive meanwhile share the next. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_WRITER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_WRITER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "server/front/calls/items.h"
#include "server/front/services/timeseries/cell_source.h"
#include "server/front/services/timeseries/known_series.h"

namespace rasputin::server {

class JournalWriter : public FrontPart {
 public:
  JournalWriter(PartList* parts, const FrontOptions* options, StorePort* store,
                FrontCounters* counters, Dispatcher* dispatcher);

  // Tells a source which samples it may give without cells.
  JournalGate GateOf(const Items::Collection& collection) const;
  // Notes a series that its range has accepted.
  void Learn(const SeriesHash& hash);
  // Returns the samples that must bypass the journal. All others are durable then. The task must
  // not be cancelled, unless this part is too, because a command may still spell out its series.
  Task<AnswerOr<std::vector<KnownSample>>> Append(const Items::Collection* collection,
                                                  std::vector<KnownSample> samples,
                                                  CellSource* source, Instant deadline);

 private:
  struct Share;
  struct Lane;
  struct Journal;
  class Command;

  std::shared_ptr<Journal> JournalOf(const Items::Collection& collection);
  Task<> KeepSending(std::shared_ptr<Journal> journal, uint32_t number);
  uint32_t Seconds() const;

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Dispatcher* const dispatcher_;
  KnownSeries known_;
  std::map<uint64_t, std::shared_ptr<Journal>> journals_;  // By the id of the collection.
  uint32_t last_tag_ = 0;
  Instant next_sweep_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_JOURNAL_WRITER_H_
