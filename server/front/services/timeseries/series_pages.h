// Reads pages of series together with the samples that still wait in the journal [C-54].
//
// It reads the journal first, and gives its pieces to the ranges of their series. It keeps the
// pieces for later pages, so an object serves one call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PAGES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PAGES_H_

#include <cstdint>
#include <optional>
#include <string>

#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/timeseries/journal_access.h"

namespace rasputin::server {

// [C-24] A read begins again after a torn page, but is refused after this many attempts.
inline constexpr int kTornReadsMax = 8;
CallResult RefuseTornRead();

class SeriesPages {
 public:
  // See JournalAccess for `patient_until`.
  SeriesPages(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher,
              uint64_t collection, Instant patient_until = Instant::min())
      : options_(options),
        dispatcher_(dispatcher),
        collection_(collection),
        patient_until_(patient_until),
        journal_(options, scheduler, dispatcher, collection, patient_until) {}

  // Makes all reads show only what is stored in cells [C-56].
  void LeaveOutJournal() { reads_journal_ = false; }

  // Only one read may be under way. A page may have a resume key, and yet no row.
  Task<AnswerOr<storage::v1::TimeseriesPage>> Read(storage::v1::TimeseriesRead read,
                                                   Instant deadline);

 private:
  bool HasPiecesFor(const storage::v1::TimeseriesRead& read) const;
  void NoteEnd(const storage::v1::TimeseriesPage& page);
  // Lowers the read's end to where its pieces end.
  void AddPieces(storage::v1::TimeseriesRead* read);

  const FrontOptions* const options_;
  Dispatcher* const dispatcher_;
  const uint64_t collection_;
  const Instant patient_until_;
  JournalAccess journal_;
  bool reads_journal_ = true;
  std::optional<storage::v1::TimeseriesRead> asked_;  // The pieces are for this read.
  storage::v1::JournalPage fetched_;
  int next_piece_ = 0;         // The earlier ones lie before the start of `asked_`.
  std::string resume_key_;     // That of the last page.
  uint64_t series_floor_ = 0;  // This is for a page that begins there.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_PAGES_H_
